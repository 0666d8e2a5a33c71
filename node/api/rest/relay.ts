/** One attempt to forward a request to the master: HTTP/1.1 over a byte stream, with bodies streamed both ways. */
import {
  request as httpRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type ServerResponse,
} from 'node:http';
import type { Duplex, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { bodyLengthOf } from '../../base/net/hop-by-hop.ts';
import {
  CLAIM_HEADER,
  CLIENT_ADDRESS_HEADER,
  endToEndHeaders,
  NOT_MASTER_HEADER,
} from '../../calls/http/http-headers.ts';

const MAX_REFUSAL_BYTES = 64 * 1024;

export interface RelayJob {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The request body, or null if there is none. If the body is a stream, this attempt consumes it. */
  readonly body: Buffer | Readable | null;
  /** These override the client's headers. */
  readonly extraHeaders: OutgoingHttpHeaders;
  /** The Authorization header to send. Null if this node vouches for the caller. */
  readonly authorization: string | null;
  readonly servedBy: string;
  /**
   * Whether the master's 400, 404 or 405 response means that the master lacks the route or does not know a key in the
   * request.
   */
  readonly lacksRoute: (status: number, body: string) => boolean;
  /** Called before the first byte is sent to the client. After that, the request cannot be retried. */
  readonly onAnswer: () => void;
}

/**
 * - `answered`: the client got the whole response, or a broken connection if the master was lost partway.
 * - `lost`: the master was lost, and nothing was sent to the client.
 * - `not-master`: the target is not the master, and nothing was sent to the client.
 * - `no-route`: the master runs an older release, and nothing was sent to the client.
 * - `gone`: the client disconnected.
 */
export type RelayOutcome = 'answered' | 'lost' | 'not-master' | 'no-route' | 'gone';

/** Forwards one request over `stream` and relays the response. Always destroys `stream` afterwards. */
export async function relay(stream: Duplex, job: RelayJob): Promise<RelayOutcome> {
  try {
    return await exchange(stream, job);
  } finally {
    stream.destroy();
  }
}

function exchange(stream: Duplex, job: RelayJob): Promise<RelayOutcome> {
  const { request, response, body } = job;
  // Node's HTTP client would wait forever on a stream that is already destroyed.
  if (stream.destroyed) return Promise.resolve('lost');
  return new Promise((resolve) => {
    let answering = false;
    const upstream = httpRequest({
      createConnection: () => stream,
      method: request.method,
      path: request.url,
      headers: upstreamHeaders(job),
      setHost: false,
    });
    const finish = (outcome: RelayOutcome) => {
      response.off('close', onClientClose);
      if (isStream(body)) body.unpipe(upstream);
      upstream.destroy();
      resolve(outcome);
    };
    const onClientClose = () => finish(answering ? 'answered' : 'gone');
    response.once('close', onClientClose);
    // Once the response has begun, write errors are harmless: the master has just stopped reading the body.
    upstream.on('error', () => {
      if (!answering) finish('lost');
    });
    stream.on('error', () => {});
    upstream.once('response', async (answer) => {
      answering = true;
      answer.on('error', () => {});
      // A streamed body cannot be resent, so in that case the client receives the "not the master" response.
      if (answer.headers[NOT_MASTER_HEADER] !== undefined && !isStream(body)) return finish('not-master');
      const { statusCode: status = 502 } = answer;
      let refusal: Buffer | null = null;
      if (
        (status === 400 || status === 404 || status === 405) &&
        Number(answer.headers['content-length']) <= MAX_REFUSAL_BYTES
      ) {
        refusal = await buffer(answer).catch(() => null);
        if (refusal === null) return finish('lost');
        if (job.lacksRoute(status, refusal.toString())) return finish('no-route');
      }
      job.onAnswer();
      const headers = endToEndHeaders(answer, [NOT_MASTER_HEADER]);
      try {
        response.writeHead(status, { ...headers, 'fsched-served-by': job.servedBy });
      } catch {
        // The status may be invalid, such as 099. An exception in this listener would be unhandled.
        return void response.destroy();
      }
      if (refusal !== null) return void response.end(refusal);
      response.flushHeaders();
      answer.pipe(response);
      // A truncated response must not look complete.
      answer.once('close', () => {
        if (!answer.complete) response.destroy();
      });
    });
    if (isStream(body)) {
      // The master may respond before the first byte of the body arrives.
      upstream.flushHeaders();
      body.pipe(upstream);
    } else upstream.end(body ?? undefined);
  });
}

const isStream = (body: RelayJob['body']): body is Readable => body !== null && !Buffer.isBuffer(body);

function upstreamHeaders(job: RelayJob): OutgoingHttpHeaders {
  const headers = {
    // This node has already handled `expect`, and a client must not name its own address or function.
    ...endToEndHeaders(job.request, [
      'authorization',
      'expect',
      'content-length',
      CLIENT_ADDRESS_HEADER,
      CLAIM_HEADER,
    ]),
    ...(job.request.headers.host !== undefined && { host: job.request.headers.host }),
    // Set Authorization separately. Otherwise a caller could have that header stripped by listing it in `Connection`,
    // and the request would then run with this node's identity.
    ...(job.authorization !== null && { authorization: job.authorization }),
    ...job.extraHeaders,
  };
  const length = isStream(job.body) ? bodyLengthOf(job.request.headers) : job.body?.length;
  if (length === 'chunks') return { ...headers, 'transfer-encoding': 'chunked' };
  return typeof length === 'number' ? { ...headers, 'content-length': length } : headers;
}
