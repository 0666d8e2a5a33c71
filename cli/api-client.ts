/**
 * The CLI's REST client. It uses `node:http`, because `fetch` loads more slowly and has a five-minute response timeout
 * that cannot be changed without a dependency. A run or its output can take longer than that.
 */

import { type IncomingMessage, request as requestHttp } from 'node:http';
import type { RequestOptions as HttpsRequestOptions } from 'node:https';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { parseExactly } from '../node/base/lib/exact-json.ts';
import { orNull } from '../node/base/lib/or-null.ts';
import { readSmallFileSync } from '../node/base/os/small-file.ts';
import { explainProxyError } from '../node/calls/http/proxy-errors.ts';
import { isCandidate } from '../protocols/schema/candidates.ts';
import {
  type AnyRequest,
  Encoded,
  encodeJson,
  type Method,
  type PathOf,
  type RequestArgs,
  type ResponseOf,
} from './api-request.ts';
import { inOwnWords } from './endpoint-hints.ts';
import { CliError, EXIT, type ExitCode } from './exit-codes.ts';

export const DEFAULT_API = 'http://127.0.0.1:8200';

export interface ApiOptions {
  /** Base URL of any node. @default http://127.0.0.1:8200 */
  readonly api: string;
  /** Returns the bearer token for the node at this URL, or null if there is none. */
  readonly token: (api: URL) => Promise<string | null>;
  /** A PEM file of trusted CA certificates. Null uses the default trust store. @default null */
  readonly caFile: string | null;
  /** The tenant to act as. If null, the token determines the tenant. @default null */
  readonly tenant: string | null;
  /** The trace context to send with each request, if any. */
  readonly traceparent: string | null;
  /** Setting this callback allows stale reads. It is called once, with the age of the first stale response. */
  readonly onStaleResponse?: (seconds: number) => void;
  /** Called once for each distinct `Fsched-Warning` header, which names the keys that a node ignored. */
  readonly onWarning?: (warning: string) => void;
  /** The response timeout. Null means no limit. @default null */
  readonly timeoutMs: number | null;
}

/** Maps an error response to an exit code. `code` is the API's error code, such as `NO_MASTER` or `NOT_FOUND`. */
function exitCodeOf(status: number, code: unknown): ExitCode {
  if (code === 'NO_MASTER' || status === 503) return EXIT.NO_MASTER;
  if (status === 404) return EXIT.NOT_FOUND;
  if (status === 408 || status === 504) return EXIT.TIMED_OUT;
  if (status === 422) return EXIT.FAILED;
  return status < 500 ? EXIT.REFUSED : EXIT.NODE_FAILED;
}

/**
 * The size limit of a response body. It exceeds any valid response, including run output, and stops a server that is
 * not an fsched node from sending forever.
 */
const MAX_ANSWER_BYTES = 256 * 1024 ** 2;
const MAX_REFUSAL_BYTES = 1024 ** 2;

/** Reads the body as text. Returns null if it exceeds `limit` bytes, and throws if the connection fails. */
async function readText(response: IncomingMessage, limit: number): Promise<string | null> {
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    size += piece.length;
    if (size > limit) return null;
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}

/** A rate-limited request was not executed, so it is safe to repeat after its Retry-After delay. */
const MAX_RATE_LIMIT_RETRIES = 3;
const LONGEST_WAIT_MS = 10_000;

function rateLimitWaitMs(response: IncomingMessage, failure: CliError): number | null {
  if (!(failure instanceof ApiFailure) || failure.code !== 'RATE_LIMITED') return null;
  const ms = Number(response.headers['retry-after']) * 1000;
  return ms >= 0 && ms <= LONGEST_WAIT_MS ? ms : null;
}

/** An error response from the API. */
export class ApiFailure extends CliError {
  /** The API's error code, such as `NO_MASTER` or `NOT_FOUND`. */
  readonly code: unknown;
  /** The function that made a project's deployment fail. */
  functionName: unknown;
  /** Why a deployment failed, such as `START_FAILED`. */
  readonly reason: unknown;
  constructor(status: number, code: unknown, message: string, functionName?: unknown, reason?: unknown) {
    super(exitCodeOf(status, code), message);
    this.code = code;
    this.functionName = functionName;
    this.reason = reason;
  }
}

/** Sends a request and returns the parsed response. Failures throw a `CliError` that tells the user what to do. */
type Requester<M extends Method> = <P extends PathOf<M>>(
  path: P,
  ...requestOptions: RequestArgs<M, P>
) => Promise<ResponseOf<M, P>>;

export class ApiClient {
  readonly get: Requester<'get'> = this.#requester('get');
  readonly put: Requester<'put'> = this.#requester('put');
  readonly post: Requester<'post'> = this.#requester('post');
  readonly patch: Requester<'patch'> = this.#requester('patch');
  readonly delete: Requester<'delete'> = this.#requester('delete');
  readonly #base: URL;
  readonly #token: (api: URL) => Promise<string | null>;
  readonly #ca: string | null;
  readonly #tenant: string | null;
  readonly #traceparent: string | null;
  readonly #timeoutMs: number | null;
  readonly #allowsOld: boolean;
  readonly #onWarning: ApiOptions['onWarning'];
  readonly #warnings = new Set<string>();
  #onOldAnswer: ((seconds: number) => void) | null;

  /** Throws a `CliError` for an invalid URL or CA file. */
  constructor(options: ApiOptions) {
    this.#base = parseBase(options.api);
    this.#token = options.token;
    this.#ca = options.caFile === null ? null : readCertificates(options.caFile);
    this.#tenant = options.tenant;
    this.#traceparent = options.traceparent;
    this.#timeoutMs = options.timeoutMs;
    this.#onWarning = options.onWarning;
    this.#onOldAnswer = options.onStaleResponse ?? null;
    this.#allowsOld = this.#onOldAnswer !== null;
  }

  /** The tenant chosen by flag, environment or cluster file. If null, the token determines the tenant. */
  get tenant(): string | null {
    return this.#tenant;
  }

  get url(): string {
    return this.#base.href.replace(/\/$/, '');
  }

  #requester<M extends Method>(method: M): Requester<M> {
    return async <P extends PathOf<M>>(path: P, ...requestOptions: RequestArgs<M, P>) => {
      const whole = await this.#text(await this.open(method, path, ...requestOptions));
      try {
        return parseExactly(whole) as ResponseOf<M, P>;
      } catch (cause) {
        throw noNode(this.url, 'the response is not JSON', cause);
      }
    };
  }

  /** Like `get`, but returns the body as text. */
  async text<P extends PathOf<'get'>>(path: P, ...requestOptions: RequestArgs<'get', P>): Promise<string> {
    return this.#text(await this.open('get', path, ...requestOptions));
  }

  async #text(response: IncomingMessage): Promise<string> {
    const whole = await readText(response, MAX_ANSWER_BYTES).catch((cause: unknown) => {
      throw this.explain(cause);
    });
    if (whole === null) throw noNode(this.url, `the response exceeds ${MAX_ANSWER_BYTES} bytes`);
    return whole;
  }

  /** Sends a request and returns the successful response with its body unread. */
  async open<M extends Method, P extends PathOf<M>>(
    method: M,
    path: P,
    ...[requestOptions]: RequestArgs<M, P>
  ): Promise<IncomingMessage> {
    for (let waits = 0; ; waits += 1) {
      const response = await this.#send(method, path, requestOptions);
      const status = response.statusCode ?? 0;
      this.#report(response.headers['fsched-warning']);
      if (
        (status >= 200 && status < 300) ||
        (requestOptions as AnyRequest | undefined)?.accepts?.includes(status)
      ) {
        this.#lookAtAge(Number(response.headers.age ?? 0));
        return response;
      }
      const failure = await this.#refusal(response, status);
      const waitMs = waits < MAX_RATE_LIMIT_RETRIES ? rateLimitWaitMs(response, failure) : null;
      if (waitMs === null) throw failure;
      await delay(waitMs);
    }
  }

  #report(warning: unknown): void {
    if (typeof warning !== 'string' || this.#warnings.has(warning)) return;
    this.#warnings.add(warning);
    this.#onWarning?.(warning);
  }

  #lookAtAge(seconds: number): void {
    if (!(seconds > 0)) return;
    this.#onOldAnswer?.(seconds);
    this.#onOldAnswer = null;
  }

  async #refusal(response: IncomingMessage, status: number): Promise<CliError> {
    const body = (await readText(response, MAX_REFUSAL_BYTES).catch(() => null)) ?? '';
    // If the response still has a socket, the rejected upload is still being sent. Abort that upload.
    (response.socket as Socket | null)?.destroy();
    return toFailure(status, body, this.url);
  }

  async #send(method: Method, path: string, requestOptions: AnyRequest = {}): Promise<IncomingMessage> {
    const { path: names = {}, query = {}, body, headers, signal } = requestOptions;
    const token = await this.#token(this.#base);
    const filled = path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(names[name] ?? ''));
    const url = new URL(this.url + filled);
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) url.searchParams.set(name, String(value));
    }
    const limit = this.#timeoutMs === null ? [] : [AbortSignal.timeout(this.#timeoutMs)];
    const ended = AbortSignal.any(signal ? [...limit, signal] : limit);
    const sent = body === undefined || body instanceof Encoded ? body : encodeJson(JSON.stringify(body));
    const options: HttpsRequestOptions = {
      method: method.toUpperCase(),
      ...(this.#ca !== null && { ca: this.#ca }),
      headers: {
        accept: 'application/json, */*;q=0.5',
        ...(this.#allowsOld && { 'cache-control': 'max-stale' }),
        ...(token !== null && { authorization: `Bearer ${token}` }),
        ...(this.#tenant !== null && { 'fsched-tenant': this.#tenant }),
        ...(this.#traceparent !== null && { traceparent: this.#traceparent }),
        ...(sent !== undefined && { 'content-type': sent.type }),
        ...(sent?.size !== undefined && { 'content-length': sent.size }),
        ...headers,
      },
      signal: ended,
    };
    // TLS is slow to load and most commands talk to a local node, so import it on demand.
    const open = url.protocol === 'https:' ? (await import('node:https')).request : requestHttp;
    return new Promise((resolve, reject) => {
      const outgoing = open(url, options, (response) => {
        // Pass on the abort reason, because Node would otherwise report that the server closed the connection.
        ended.addEventListener('abort', () => response.destroy(ended.reason));
        resolve(response);
      });
      outgoing.on('error', (error) => reject(this.explain(error)));
      if (sent === undefined || Buffer.isBuffer(sent.content)) return void outgoing.end(sent?.content);
      const content = Readable.fromWeb(sent.content.stream());
      content.on('error', (error) => outgoing.destroy(error)).pipe(outgoing);
    });
  }

  /** Converts a connection error to a message for the user. */
  explain(cause: unknown): CliError {
    const { name, code, message }: NodeJS.ErrnoException =
      cause instanceof Error ? cause : new Error(String(cause));
    if (name === 'NotReadableError')
      return new CliError(EXIT.USAGE, 'the file changed during the upload; upload it again', { cause });
    if (name === 'AbortError' || name === 'TimeoutError') {
      const late = `${this.url} did not respond within ${this.#timeoutMs} ms; try again, or raise --timeout`;
      return new CliError(EXIT.TIMED_OUT, late, { cause });
    }
    const untrusted = explainTls(code ?? '', message, this.#base);
    if (untrusted !== null) return new CliError(EXIT.UNREACHABLE, untrusted, { cause });
    // Hint at HTTPS, because an HTTPS server resets connections that do not start with a TLS handshake.
    const hint =
      code === 'ECONNRESET' && this.#base.protocol === 'http:'
        ? '; it may need https://, or this may be the mesh port'
        : '';
    return new CliError(
      EXIT.UNREACHABLE,
      `cannot reach a node at ${this.url} (${code ?? message}${hint}); start one with "fsched start", or select another with --api URL`,
      { cause },
    );
  }
}

const noNode = (url: string, why: string, cause?: unknown) =>
  new CliError(
    EXIT.UNREACHABLE,
    `the server at ${url} is not an fsched node (${why}); select a node with --api URL`,
    { cause },
  );

function parseBase(api: string): URL {
  const candidate = /^[a-z]+:\/\//i.test(api) ? api : `http://${api}`;
  if (!URL.canParse(candidate) || !['http:', 'https:'].includes(new URL(candidate).protocol)) {
    throw new CliError(
      EXIT.USAGE,
      `--api: expected a URL such as ${DEFAULT_API}, not ${JSON.stringify(api)}`,
    );
  }
  const url = new URL(candidate);
  url.search = '';
  url.hash = '';
  return url;
}

/** Explains a certificate or TLS protocol error. Null for any other error. */
function explainTls(code: string, message: string, { href, hostname }: URL): string | null {
  const url = href.replace(/\/$/, '');
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return `the certificate of ${url} has expired: renew it, or correct this machine's clock`;
    case 'CERT_NOT_YET_VALID':
      return `the certificate of ${url} is not valid yet: check this machine's clock`;
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return `the certificate of ${url} does not match the host name ${hostname}: use one of its names in --api (${message})`;
    case 'DEPTH_ZERO_SELF_SIGNED_CERT':
    case 'SELF_SIGNED_CERT_IN_CHAIN':
    case 'UNABLE_TO_VERIFY_LEAF_SIGNATURE':
    case 'UNABLE_TO_GET_ISSUER_CERT':
    case 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY':
    case 'CERT_SIGNATURE_FAILURE':
    case 'CERT_UNTRUSTED':
      return `the certificate of ${url} is not trusted (${code}): pass its CA certificate with --ca-file FILE`;
    case 'EPROTO':
      return `TLS handshake with ${url} failed (${message.split('\n')[0]}): check whether the URL should use http://`;
    default:
      return null;
  }
}

function readCertificates(path: string): string {
  let text: string;
  try {
    text = readSmallFileSync(path);
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, '--ca-file: cannot read the certificates', cause);
  }
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text;
  throw new CliError(EXIT.USAGE, `--ca-file: no PEM certificate in ${path}`);
}

const TOKEN_HINT =
  '; fsched reads its token from --api-token-file, FSCHED_API_TOKEN, "fsched login" or FSCHED_DATA_DIR';

function toFailure(status: number, body: string, url: string): CliError {
  const parsed: unknown = orNull(() => JSON.parse(body));
  const {
    message,
    code,
    function_name: functionName,
    reason,
    candidates,
  } = (parsed ?? {}) as Record<string, unknown>;
  const ofProxy = typeof code === 'string' ? null : explainProxyError(status, url);
  if (ofProxy !== null) return new CliError(status === 413 ? EXIT.REFUSED : EXIT.UNREACHABLE, ofProxy);
  if (status === 308 && url.startsWith('http:'))
    return new CliError(EXIT.UNREACHABLE, `${url} redirects: use ${url.replace('http:', 'https:')}`);
  if (typeof message !== 'string') return noNode(url, `HTTP ${status}`);
  const hint = code === 'UNAUTHORIZED' ? TOKEN_HINT : '';
  const failure = new ApiFailure(
    status,
    code,
    message.replace(/^.*/, inOwnWords) + hint,
    functionName,
    reason,
  );
  if (Array.isArray(candidates)) failure.candidates = candidates.filter(isCandidate);
  return failure;
}

/** Resolves with null for NOT_FOUND, which is also the answer of a release without that route. */
export const ifFound = <T>(request: Promise<T>): Promise<T | null> =>
  request.catch((error: unknown) =>
    error instanceof ApiFailure && error.code === 'NOT_FOUND' ? null : Promise.reject(error),
  );
