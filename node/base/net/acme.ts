/** An ACME authority (RFC 8555), with the challenge `http-01`. Importing this module configures the library's client. */
import { createHash, X509Certificate } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { createSecureContext } from 'node:tls';
import acme from 'acme-client';
import { type Issued, MAX_CHAIN_LENGTH } from '../../../protocols/schema/certificate.ts';
import { orNull } from '../lib/or-null.ts';
import { pause } from '../lib/pause.ts';
import type { Clock } from '../lib/ports.ts';
import { type Account, type Authority, AuthorityError, type Order } from './authority.ts';
import { retryAfterMsOf } from './http-client.ts';

const REQUEST_TIMEOUT_MS = 30_000;
const MAX_RESPONSE_BYTES = 1024 ** 2;
const MAX_SKEW_MS = 60_000;
const POLL_MS = 1_000;
/** An order that takes longer is left for the next attempt. */
const PATIENCE_MS = 120_000;

/** A problem document (RFC 8555, section 6.7). */
interface Problem {
  readonly type?: string;
  readonly detail?: string;
}

// The library's interceptors would wait out a rate limit in memory, where a failover forgets it.
acme.axios.interceptors.request.clear();
acme.axios.interceptors.response.clear();
Object.assign(acme.axios.defaults, { timeout: REQUEST_TIMEOUT_MS, maxContentLength: MAX_RESPONSE_BYTES });
// The library passes on neither the type of a problem nor Retry-After.
acme.axios.interceptors.response.use((response) => {
  const retryAfterMs = retryAfterMsOf(response.headers as IncomingHttpHeaders) ?? 0;
  const body: Problem = typeof response.data === 'object' ? (response.data ?? {}) : {};
  Object.assign(body, { retryAfterMs });
  // The library repeats a request whose nonce was refused.
  if (response.status < 400 || body.type?.endsWith(':badNonce')) return response;
  const isAccountLost =
    body.type?.endsWith(':accountDoesNotExist') || /account.*\bdeactivated\b/i.test(body.detail ?? '');
  const isPassing = response.status === 429 || response.status >= 500;
  const error = new AuthorityError(
    isAccountLost ? 'ACCOUNT_LOST' : isPassing ? 'FAILED' : 'ORDER_LOST',
    `the authority responded with ${response.status}${body.detail ? `: ${body.detail}` : ''}`,
  );
  throw Object.assign(error, { retryAfterMs });
});

const clientOf = ({ directory, url, key }: Account): acme.Client =>
  new acme.Client({ directoryUrl: directory, accountUrl: url, accountKey: key });

async function reaching<T>(directory: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof AuthorityError) throw cause;
    const { message, code } = cause as NodeJS.ErrnoException;
    throw new AuthorityError('FAILED', `the master could not use ${directory}: ${message || code}`, {
      cause,
    });
  }
}

export const acmeAuthority = (clock: Clock): Authority => ({
  newKey: async () => String(await acme.crypto.createPrivateEcdsaKey()),
  register: (directory, key) =>
    reaching(directory, async () => {
      const client = new acme.Client({ directoryUrl: directory, accountKey: key });
      await client.createAccount({ termsOfServiceAgreed: true });
      const publicKey = JSON.stringify(acme.crypto.getJwk(key));
      return {
        url: client.getAccountUrl(),
        thumbprint: createHash('sha256').update(publicKey).digest('base64url'),
      };
    }),
  order: (account, name) =>
    reaching(account.directory, async () => {
      const { url } = await clientOf(account).createOrder({ identifiers: [{ type: 'dns', value: name }] });
      return url;
    }),
  complete: (account, order, signal) =>
    reaching(account.directory, () => complete(clientOf(account), order, clock, signal)),
});

async function complete(
  client: acme.Client,
  order: Order,
  clock: Clock,
  signal: AbortSignal,
): Promise<Issued> {
  const untilMs = clock.monotonicMs() + PATIENCE_MS;
  for (;;) {
    signal.throwIfAborted();
    const state = await client.getOrder({ url: order.url } as acme.Order);
    if (state.status === 'valid') return checkChain(await client.getCertificate(state), order, clock.nowMs());
    const replies = await advance(client, state, order);
    const retryAfterMs = Math.max(
      ...[state, ...replies].map((each) => Reflect.get(each, 'retryAfterMs') ?? 0),
    );
    if (clock.monotonicMs() + retryAfterMs >= untilMs)
      throw Object.assign(new AuthorityError('FAILED', 'the authority has not finished the order yet'), {
        retryAfterMs,
      });
    await pause(clock, Math.max(POLL_MS, retryAfterMs), signal);
  }
}

/** Does what an unfinished order waits for, and returns the authority's replies. */
async function advance(client: acme.Client, state: acme.Order, { name, key }: Order): Promise<object[]> {
  if (state.status === 'processing') return [];
  if (state.status === 'ready') {
    // The common name is left out, because it cannot have more than 64 characters.
    const [, request] = await acme.crypto.createCsr({ altNames: [name] }, key);
    return [await client.finalizeOrder(state, request)];
  }
  const authorizations = await client.getAuthorizations(state);
  const challenges = authorizations.flatMap(({ challenges }) => challenges);
  const refusal: Problem | undefined = challenges.find(({ error }) => error)?.error;
  if (state.status !== 'pending')
    throw new AuthorityError(
      'ORDER_LOST',
      refusal === undefined
        ? `the authority gave the order up: ${(state.error as Problem | undefined)?.detail ?? 'it has expired'}`
        : `the authority could not verify the name: ${refusal.detail}${adviceFor(refusal)}`,
    );
  if (authorizations.some(({ status }) => status !== 'pending')) return authorizations;
  const challenge = challenges.find(({ type }) => type === 'http-01');
  if (challenge === undefined)
    throw new AuthorityError('ORDER_LOST', 'the authority does not offer the challenge http-01');
  return challenge.status === 'pending' ? [await client.completeChallenge(challenge)] : authorizations;
}

const adviceFor = ({ type = '' }: Problem): string =>
  /:(?:dns|connection|unauthorized|incorrectResponse|tls)$/.test(type)
    ? '; all its DNS records (A and AAAA) must point to nodes with --https, whose port 80 must be open'
    : '';

/** A certificate that visitors could not use must not replace one that they can. */
function checkChain(chain: string, { name, key }: Order, nowMs: number): Issued {
  const parse = (): X509Certificate[] => {
    createSecureContext({ cert: chain, key });
    return chain.split(/(?=-----BEGIN)/).flatMap((part) => (part.trim() ? new X509Certificate(part) : []));
  };
  const [leaf] = (chain.length <= MAX_CHAIN_LENGTH && orNull(parse)) || [];
  if (!leaf?.checkHost(name))
    throw new AuthorityError('ORDER_LOST', 'the authority sent no intact certificate for this name and key');
  const issued = { chain, validFromMs: Date.parse(leaf.validFrom), validToMs: Date.parse(leaf.validTo) };
  if (nowMs >= issued.validFromMs - MAX_SKEW_MS && nowMs < issued.validToMs) return issued;
  throw new AuthorityError(
    nowMs < issued.validFromMs ? 'FAILED' : 'ORDER_LOST',
    `the authority sent a certificate for ${leaf.validFrom} to ${leaf.validTo}, which is not valid now: check the master's clock`,
  );
}
