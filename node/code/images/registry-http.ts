/**
 * Sends the GET requests of an image pull. A tenant chooses the registry, so every connection and redirect is checked
 * against the pull's permit.
 */
import type { IncomingMessage } from 'node:http';
import { type HttpRoute, sendRequest } from '../../base/net/http-client.ts';
import { type CurrentPermit, ForbiddenHost, judgeBy } from '../../base/net/permit.ts';
import { ImageError } from './errors.ts';
import type { ConnectByProxy } from './registry-proxy.ts';

export interface RegistryNetwork {
  readonly permit: CurrentPermit;
  readonly connectByProxy: ConnectByProxy;
}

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
  const { url, authorization, signal } = request;
  const headers = {
    'user-agent': 'fsched',
    ...request.headers,
    ...(authorization !== null && { authorization }),
  };
  const via = (await openProxy(request, network)) ?? judgeBy(await network.permit());
  return sendRequest(url, { headers, signal, idleMs: SILENCE_MS }, via).catch((error: Error) => {
    if (error instanceof ForbiddenHost) throw new ImageError('REFUSED', error.message);
    throw unreachable(url, error);
  });
}

async function openProxy(
  { url, signal }: RegistryRequest,
  network: RegistryNetwork,
): Promise<HttpRoute | null> {
  const failed = new AbortController();
  const timer = setTimeout(() => failed.abort(), SILENCE_MS);
  try {
    return await network.connectByProxy(url, AbortSignal.any([signal, failed.signal]));
  } catch (error) {
    // This closes the connection to the proxy.
    failed.abort();
    if (error instanceof ForbiddenHost) throw new ImageError('REFUSED', error.message);
    const { code, message } = unreachable(url, error as Error);
    throw new ImageError(code, `${message} (through the node's proxy)`);
  } finally {
    clearTimeout(timer);
  }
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
    // The iterator drops what had arrived before the connection broke, which a resumed download would request again.
    const rest: Buffer | null = message.read(message.readableLength);
    if (rest !== null && bytes + rest.length <= maxBytes) yield rest;
    throw unreachable(url, error as Error);
  }
  if (bytes > maxBytes)
    throw new ImageError('CORRUPT', `${url.host} sent more than the expected ${maxBytes} bytes`);
}
