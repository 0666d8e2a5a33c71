/** The HTTP client for URLs that API callers supply: webhooks, signing keys and image registries. */

import { once } from 'node:events';
import { type IncomingHttpHeaders, type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Socket } from 'node:net';
import { readJson } from '../../../protocols/input/text.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { endpointOf } from './endpoints.ts';
import { ForbiddenHost, judgeBy, type Permit } from './permit.ts';
import { type AddressRule, lookupFor } from './permitted-lookup.ts';
import { isNonPublic } from './tenant-rules.ts';

/** A connection for one HTTP request, with the request target and the headers to send on that connection. */
export interface HttpRoute {
  readonly socket: Socket;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

interface HttpRequest {
  readonly headers: Readonly<Record<string, string>>;
  /** A request with a body is a POST, and any other is a GET. */
  readonly body?: string;
  readonly signal: AbortSignal;
  /** The request fails after this long without data. @default no limit */
  readonly idleMs?: number;
}

/**
 * Sends one request, either to an address that the rules permit or over a route that is already open. It follows no
 * redirects. The caller must read or destroy the response.
 * @throws ForbiddenHost, or the error of the connection
 */
export async function sendRequest(
  url: URL,
  { headers, body, signal, idleMs = 0 }: HttpRequest,
  via: AddressRule | HttpRoute,
): Promise<IncomingMessage> {
  const options = { method: body === undefined ? 'GET' : 'POST', headers, signal };
  const request =
    'socket' in via
      ? requestHttp({
          ...options,
          path: via.path,
          headers: { ...headers, ...via.headers, host: url.host },
          createConnection: () => via.socket,
        }).setTimeout(idleMs)
      : (url.protocol === 'https:' ? requestHttps : requestHttp)(url, {
          ...options,
          lookup: lookupFor(endpointOf(url), via),
          // Do not reuse connections, because the name may now resolve to another address.
          agent: false,
          timeout: idleMs,
        });
  request.on('timeout', () => request.destroy(new Error(`no data for ${idleMs / 1000} s`)));
  // After the response has begun, its stream reports the errors.
  request.on('error', () => {});
  const [response] = await once(request.end(body), 'response', { signal });
  return response;
}

const reasonOf = (error: unknown, signal: AbortSignal, timeoutMs: number): string =>
  signal.aborted ? `it did not respond within ${timeoutMs} ms` : (error as Error).message;

export interface PostFailure {
  /** A clause that says why the endpoint did not accept the posted event. */
  readonly message: string;
  /** The HTTP status. Absent if there was no response. */
  readonly status?: number;
  readonly retryAfterMs?: number | null;
}

/**
 * Returns a function that sends a POST request within the permit. That function never rejects. Its `tenant` is the one
 * whose share the lookup uses.
 */
export const postBy =
  ({ timeoutMs }: { readonly timeoutMs: number }, permit: Permit) =>
  async (
    url: string,
    headers: HttpRequest['headers'],
    body: string,
    tenant: string | null = null,
  ): Promise<Outcome<void, PostFailure>> => {
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const response = await sendRequest(
        new URL(url),
        { headers, body, signal },
        judgeBy({ ...permit, tenant }),
      );
      response.destroy();
      const status = response.statusCode ?? 0;
      if (status >= 200 && status < 300) return succeed(undefined);
      const retryAfterMs = retryAfterMsOf(response.headers);
      return fail({ message: `it answered ${status}`, status, retryAfterMs });
    } catch (error) {
      return fail({ message: reasonOf(error, signal, timeoutMs) });
    }
  };

/**
 * Returns the Retry-After delay in ms. The header holds seconds or a date (RFC 9110, section 10.2.3). A date is
 * compared with the endpoint's own clock, from the Date header.
 */
export function retryAfterMsOf({ 'retry-after': value = '', date = '' }: IncomingHttpHeaders): number | null {
  if (/^\d+(\.\d+)?$/.test(value)) return Number(value) * 1000;
  const delayMs = Date.parse(value) - (Date.parse(date) || Date.now());
  return delayMs >= 0 ? delayMs : null;
}

export type GetJson = (url: string, permit: Permit) => Promise<Outcome<unknown, string>>;

interface GetLimits {
  /** The limit for a whole request, including its response body. */
  readonly timeoutMs: number;
  readonly maxBytes: number;
}

/**
 * Returns a function that fetches a document and never rejects. It follows no redirects. Plain HTTP can be forged in
 * transit, so it is only for the networks that the operator has named.
 */
export const getJsonBy =
  ({ timeoutMs, maxBytes }: GetLimits): GetJson =>
  async (text, permit) => {
    const url = URL.parse(text);
    if (url === null || !/^https?:$/.test(url.protocol)) return fail('it is not an HTTP URL');
    const isSecure = url.protocol === 'https:';
    const judge = judgeBy(permit);
    const rule: AddressRule = {
      tenant: judge.tenant,
      mayResolve: judge.mayResolve,
      permits: (endpoint, address) =>
        isSecure ? judge.permits(endpoint, address) : judge.trusts(endpoint, address),
      refusalOf(endpoint, addresses) {
        const refusal = judge.refusalOf(endpoint, addresses);
        const hasRemedy = permit.rules.length > 0 && addresses.every(isNonPublic);
        return isSecure || hasRemedy || refusal.mustStayClosed
          ? refusal
          : new ForbiddenHost(`use HTTPS, or list ${endpoint.host} in --allow-dial`);
      },
    };
    const headers = { accept: 'application/json, application/jwk-set+json', 'user-agent': 'fsched' };
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const response = await sendRequest(url, { headers, signal }, rule);
      return await readDocument(response, maxBytes).finally(() => response.destroy());
    } catch (error) {
      return fail(reasonOf(error, signal, timeoutMs));
    }
  };

async function readDocument(response: IncomingMessage, maxBytes: number): Promise<Outcome<unknown, string>> {
  if (response.statusCode !== 200) return fail(`it responded with ${response.statusCode}`);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) return fail(`it is larger than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  const json = readJson(Buffer.concat(chunks));
  return json.ok ? succeed(json.value.value) : fail(`it ${json.error}`);
}
