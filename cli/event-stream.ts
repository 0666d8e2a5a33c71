/** Follows the events of a cluster at one node, for as long as it takes: a break costs none, for it goes on by the last id. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Event, Paths } from '../client/index.ts';
import { backOff } from '../node/lib/back-off.ts';
import { NoEventsError, readEventPieces } from '../node/present/sse-reader.ts';
import type { ApiClient } from './api-client.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

const PAUSE = { firstMs: 100, longestMs: 2_000 };
/** A node says something every 15 s, if only that nothing happens. */
const SILENT_MS = 45_000;
/** What a node that is restarted, or has no room, is back from. */
const MENDS: ReadonlySet<number> = new Set([EXIT.UNREACHABLE, EXIT.NO_MASTER]);

/** Until `signal` aborts; `tell` hears of breaks. Throws `CliError` where the node can't be asked at all, or refuses. */
export async function* followEvents(
  client: ApiClient,
  query: Paths['/events']['get']['parameters']['query'],
  signal: AbortSignal,
  tell: (clause: string) => void = note,
): AsyncGenerator<Event> {
  let lastId: string | null = null;
  /** Streams that ended, or never began, since the last event. */
  let breaks = 0;
  let state: 'new' | 'connected' | 'broken' = 'new';
  while (!signal.aborted) {
    try {
      const headers: Record<string, string> = lastId === null ? {} : { 'last-event-id': lastId };
      const response = await client.open('get', '/events', { query, headers, signal });
      if (response.headers['content-type'] !== 'text/event-stream') {
        response.destroy();
        throw noEvents(client);
      }
      response.setTimeout(SILENT_MS, () => response.destroy(new Error('the event stream stalled')));
      if (state === 'broken') tell(`reconnected to ${client.url}`);
      state = 'connected';
      for await (const { id, data } of readEventPieces(response)) {
        lastId = id ?? lastId;
        if (data === null) continue;
        breaks = 0;
        yield data;
        if (data.type === 'events-ended') throw isOver(client, data.id);
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (cause instanceof NoEventsError) throw noEvents(client);
      const failure = cause instanceof CliError ? cause : client.explain(cause);
      if (state === 'new' || !MENDS.has(failure.exitCode)) throw failure;
      if (state === 'connected') tell(`${failure.message}; reconnecting, and resuming from the last event`);
      state = 'broken';
    }
    await delay(backOff(PAUSE, breaks++), null, { signal }).catch(() => null);
  }
}

const isOver = ({ url }: ApiClient, lastId: number): CliError =>
  new CliError(
    EXIT.REFUSED,
    `${url} ended the event stream; resume at a member with --api URL --after ${lastId}`,
  );

const noEvents = ({ url }: ApiClient): CliError =>
  new CliError(
    EXIT.NODE_FAILED,
    `the server at ${url} did not send an event stream; select a node with --api URL`,
  );
