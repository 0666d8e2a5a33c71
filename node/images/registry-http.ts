/**
 * Sends the GET requests of an image pull. A tenant chooses the registry, so every connection and redirect is checked
 * against the node's rules for outgoing connections.
 */
import { get as getHttp, type IncomingMessage } from 'node:http';
import { get as getHttps } from 'node:https';
import { isIP } from 'node:net';
import { unbracket } from '../net/addresses.ts';
import { forbidden, lookupBy } from '../net/http-post.ts';
import { endpointOf, type RegistryPolicy, registryRefusal } from '../net/registry-policy.ts';
import { ImageError } from './errors.ts';

export type RegistryNetwork = Pick<RegistryPolicy, 'rulesFor'>;

export interface RegistryRequest {
  readonly url: URL;
  readonly headers?: Readonly<Record<string, string>>;
  /** The Authorization header, which is sent only to the origin of `url`. */
  readonly authorization: string | null;
  readonly signal: AbortSignal;
}

export interface RegistryResponse {
  readonly status: number;
  /** The final URL, after redirects. */
  readonly url: URL;
  /** The caller must read or destroy this message. */
  readonly message: IncomingMessage;
}

const SILENCE_MS = 20_000;
const MAX_REDIRECTS = 5;
const REDIRECTS = [301, 302, 303, 307, 308];

/** Sends a GET request. Follows redirects, but never from HTTPS to HTTP. */
export async function get(request: RegistryRequest, network: RegistryNetwork): Promise<RegistryResponse> {
  let { url } = request;
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const authorization = url.origin === request.url.origin ? request.authorization : null;
    const message = await send({ ...request, url, authorization }, network);
    const { statusCode: status = 0, headers } = message;
    if (!REDIRECTS.includes(status) || headers.location === undefined) return { status, url, message };
    message.destroy();
    url = nextUrl(url, headers.location);
  }
  throw new ImageError('REFUSED', `${request.url.host} redirects more than ${MAX_REDIRECTS} times`);
}

/** Resolves a URL that a server has supplied. */
export function nextUrl(from: URL, location: string): URL {
  const url = URL.parse(location, from.href);
  if (url !== null && (url.protocol === 'https:' || url.protocol === from.protocol)) return url;
  throw new ImageError('REFUSED', `${from.host} refers to an address that is not HTTPS`);
}

async function send(request: RegistryRequest, network: RegistryNetwork): Promise<IncomingMessage> {
  const { url, headers, authorization, signal } = request;
  const rules = network.rulesFor(url);
  const host = unbracket(url.hostname);
  const refusal = (): ImageError => new ImageError('REFUSED', registryRefusal(endpointOf(url)));
  if (isIP(host) !== 0 && !rules.permitsOutside(host)) throw refusal();
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const outgoing = (url.protocol === 'https:' ? getHttps : getHttp)(url, {
    headers: { 'user-agent': 'fsched', ...headers, ...(authorization !== null && { authorization }) },
    lookup: lookupBy(rules),
    agent: false,
    timeout: SILENCE_MS,
    signal,
  });
  outgoing.on('timeout', () => outgoing.destroy(new Error(`no data for ${SILENCE_MS / 1000} s`)));
  outgoing.on('response', resolve);
  outgoing.on('error', (error) =>
    reject(error.message === forbidden(host) ? refusal() : unreachable(url, error)),
  );
  return promise;
}

/** Whether the error means that the server answered a TLS handshake with something other than TLS. */
export const lacksTls = ({ code }: NodeJS.ErrnoException): boolean => code === 'EPROTO';

export function unreachable(url: URL, cause: NodeJS.ErrnoException): ImageError {
  if (lacksTls(cause))
    return new ImageError(
      'REFUSED',
      `${url.host} does not speak TLS; to use it without, write http://${url.host}`,
      {
        cause,
      },
    );
  if (/CERT|SIGNATURE/.test(cause.code ?? ''))
    return new ImageError(
      'REFUSED',
      `the certificate of ${url.host} is not trusted (${cause.message}); NODE_EXTRA_CA_CERTS gives the nodes a private CA`,
      { cause },
    );
  const reason = cause.name === 'AbortError' ? 'it took too long' : cause.message || cause.code;
  return new ImageError('UNREACHABLE', `the registry at ${url.host} is unreachable: ${reason}`, { cause });
}

/** Yields the response body in chunks. Throws if the connection breaks or the body exceeds `maxBytes`. */
export async function* bodyOf({ url, message }: RegistryResponse, maxBytes: number): AsyncGenerator<Buffer> {
  let bytes = 0;
  try {
    for await (const chunk of message) {
      bytes += chunk.length;
      if (bytes > maxBytes) break;
      yield chunk;
    }
  } catch (error) {
    throw unreachable(url, error as Error);
  }
  if (bytes > maxBytes)
    throw new ImageError('CORRUPT', `${url.host} sent more than the expected ${maxBytes} bytes`);
}
