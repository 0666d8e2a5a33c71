/** Writes a `Response` to Node's response. It never changes the object, which a handler may return again. */
import type { ServerResponse } from 'node:http';
import { isResponse } from '../javascript/results.ts';

/** A body that is complete at once gets a length, unless more than this precedes its last chunk. */
const MAX_HELD_BYTES = 64 * 1024;

export const NULL_BODY_STATUSES: readonly unknown[] = [204, 205, 304];

/** Copies an instance of a library's own class, such as GraphQL Yoga's. */
function standardResponse({ body, headers, status, statusText }: Response): Response {
  const cookies = headers.getSetCookie?.().map((cookie): [string, string] => ['set-cookie', cookie]);
  const others = [...headers].filter(([name]) => name !== 'set-cookie' || cookies === undefined);
  return new Response(body && !NULL_BODY_STATUSES.includes(status) ? ReadableStream.from(body) : null, {
    headers: [...others, ...(cookies ?? [])],
    status,
    statusText,
  });
}

export function responseOf(returned: unknown): Response {
  if (!isResponse(returned))
    throw new TypeError(
      `the handler must return a Response, but it returned ${returned === null ? null : typeof returned}`,
    );
  if (returned.bodyUsed)
    throw new TypeError('the body of the Response has been read: make a new Response for each request');
  return returned instanceof Response ? returned : standardResponse(returned);
}

/** @param length that of the whole body, if it is known */
function writeHead(outgoing: ServerResponse, response: Response, length?: number): void {
  const { status, statusText, headers, url } = response;
  // As in workerd, the body decides. A handler that edits a fetched body copies the old length with the other headers.
  const given = outgoing.req.method === 'HEAD' || url !== '' ? headers.get('content-length') : null;
  const fields: string[] = [];
  for (const [name, value] of headers)
    if (name !== 'content-length' && name !== 'transfer-encoding') fields.push(name, value);
  const known = given ?? (NULL_BODY_STATUSES.includes(status) ? undefined : length);
  if (known !== undefined) fields.push('content-length', String(known));
  outgoing.writeHead(status, statusText, fields);
}

const drained = (outgoing: ServerResponse): Promise<void> =>
  new Promise((resolve) => {
    const done = (): void => {
      outgoing.off('drain', done).off('close', done);
      resolve();
    };
    outgoing.on('drain', done).on('close', done);
  });

export async function sendResponse(outgoing: ServerResponse, returned: unknown): Promise<void> {
  const response = responseOf(returned);
  const reader = response.body?.getReader();
  const cancel = (): void => void reader?.cancel().catch(() => {});
  const isOver = (): boolean => outgoing.writableEnded || outgoing.destroyed;
  const held: Buffer[] = [];
  let heldBytes = 0;
  const beginStream = (): void => {
    if (outgoing.headersSent) return;
    writeHead(outgoing, response);
    if (outgoing.req.method === 'HEAD') outgoing.end();
    else if (heldBytes === 0) outgoing.flushHeaders();
    else outgoing.write(Buffer.concat(held.splice(0)));
  };
  // The client of an event stream needs the head before the first event.
  const nextTurn = setImmediate(beginStream);
  outgoing.on('close', cancel);
  try {
    while (reader !== undefined && !isOver()) {
      const { done, value } = await reader.read();
      if (done) break;
      // The stream's source may fill the same buffer again, for another visitor, before the socket has sent it.
      const chunk = Buffer.from(value);
      if (!outgoing.headersSent && heldBytes < MAX_HELD_BYTES) {
        held.push(chunk);
        heldBytes += chunk.length;
        continue;
      }
      beginStream();
      if (!isOver() && !outgoing.write(chunk)) await drained(outgoing);
    }
  } finally {
    clearImmediate(nextTurn);
  }
  outgoing.off('close', cancel);
  if (isOver()) return cancel();
  if (!outgoing.headersSent) writeHead(outgoing, response, heldBytes);
  outgoing.end(held.length > 1 ? Buffer.concat(held) : held[0]);
}
