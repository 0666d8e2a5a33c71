/** Reads the event stream of a real daemon, starting at a position that the test chooses. */
import assert from 'node:assert/strict';
import { createParser } from 'eventsource-parser';
import type { Event } from '../../client/index.ts';
import type { DaemonProcess } from './daemon-process.ts';

/** Reads events until `isLast` matches, then disconnects and returns them. */
export async function follow(
  node: DaemonProcess,
  after: number,
  isLast: (event: Event) => boolean,
): Promise<readonly Event[]> {
  const hangUp = new AbortController();
  const headers = { 'last-event-id': String(after) };
  const { body } = await node.fetch('/events', { headers, signal: hangUp.signal });
  assert.ok(body);
  const events: Event[] = [];
  const parser = createParser({ onEvent: ({ data }) => events.push(JSON.parse(data)) });
  for await (const piece of body.pipeThrough(new TextDecoderStream())) {
    parser.feed(piece);
    const last = events.findIndex(isLast);
    if (last === -1) continue;
    hangUp.abort();
    return events.slice(0, last + 1);
  }
  throw new Error('the stream ended');
}
