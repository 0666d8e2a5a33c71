/**
 * Streams cluster events as server-sent events (HTML, section 9.2). A stream stores only its current event id and its
 * unsent bytes. A slow client gets an `events-missed` event, or is disconnected by `pace.ts` and resumes by id.
 */
import type { ClusterEvent, EventFilter, EventId } from '../../../protocols/schema/event.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import { ApiError } from '../../calls/http/errors.ts';
import type { Principal } from '../../calls/http/principal.ts';
import type { EventFeed } from '../service/events/event-log.ts';
import { toJson } from './json.ts';

/** Proxies close connections that are idle for 60 s, and some after 30 s. */
export const HEARTBEAT_MS = 15_000;
/** The pause between reads of the event feed. Pausing yields the event loop and batches many events into one write. */
const GATHER_MS = 50;
/** The reconnection delay that browsers use after a stream breaks. */
const RETRY_MS = 1_000;
/** The reconnection delay after this node has announced that it will send no more events. */
const LATE_RETRY_MS = 60_000;

export interface EventStreamLimits {
  readonly maxEventStreams: number;
}

/** One caller may open at most a quarter of `maxEventStreams`. */
const SHARE = 4;

export class EventStreams {
  readonly #maxStreams: number;
  readonly #byCaller = new Map<string, number>();
  readonly #pool: TenantPool;

  constructor({ maxEventStreams }: EventStreamLimits) {
    this.#maxStreams = maxEventStreams;
    this.#pool = new TenantPool(maxEventStreams);
  }

  /** Takes a stream slot and returns the function that releases it. @throws ApiError UNAVAILABLE */
  enter({ tokenId, who, tenant }: Principal): Cancel {
    const owner = tenant ?? DEFAULT_TENANT;
    const caller = tokenId ?? who;
    const own = this.#byCaller.get(caller) ?? 0;
    if (own >= Math.ceil(this.#maxStreams / SHARE)) throw tooMany(`${own} of them are yours`);
    if (this.#pool.remaining(owner) <= 0) throw tooMany("your tenant's share is used up");
    this.#pool.add(owner, 1);
    this.#byCaller.set(caller, own + 1);
    return () => {
      this.#pool.add(owner, -1);
      const left = (this.#byCaller.get(caller) ?? 1) - 1;
      if (left === 0) this.#byCaller.delete(caller);
      else this.#byCaller.set(caller, left);
    };
  }
}

const tooMany = (why: string): ApiError =>
  new ApiError(
    'UNAVAILABLE',
    `too many event streams on this node (${why}): close some, or use another node`,
    { 'retry-after': '5' },
  );

export interface EventStreamDependencies {
  readonly feed: EventFeed;
  /** See `LocalNode.staleMs`. */
  readonly staleMs: () => number | null;
  /** Why this running node will produce no more events. Null in normal operation. */
  readonly endReason: () => string | null;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Yields events until `signal` aborts or the feed ends. If `after` is null, only new events are sent. */
export async function* streamEvents(
  { after, filter }: { readonly after: EventId | null; readonly filter: EventFilter },
  { feed, staleMs, endReason, clock, signal }: EventStreamDependencies,
): AsyncGenerator<string> {
  let at = after ?? feed.last;
  yield `retry: ${RETRY_MS}\n${position(at)}`;
  let sentAtMs = clock.monotonicMs();
  while (!signal.aborted) {
    const { events, upTo } = feed.read(at, filter);
    at = upTo;
    const isQuiet = clock.monotonicMs() - sentAtMs >= HEARTBEAT_MS;
    if (isQuiet && at > feed.last && (staleMs() ?? HEARTBEAT_MS) < HEARTBEAT_MS) {
      // This node is up to date, but its event ids have not reached the id that the client requested. That id must be
      // from another log, such as the log before a restore.
      const asked = at;
      at = feed.last;
      yield frame({ type: 'events-missed', id: at, atMs: null, after: asked });
      sentAtMs = clock.monotonicMs();
    } else if (events.length > 0 || isQuiet) {
      yield events.length > 0 ? events.map(frame).join('') : `:\n${position(at)}`;
      sentAtMs = clock.monotonicMs();
    }
    const reason = at >= feed.last ? endReason() : null;
    if (reason !== null) {
      yield `retry: ${LATE_RETRY_MS}\n${frame({ type: 'events-ended', id: at, atMs: null, reason })}`;
      return;
    }
    await pause(clock, GATHER_MS, signal);
    if (at >= feed.last)
      await waitForEvents(feed, clock, sentAtMs + HEARTBEAT_MS - clock.monotonicMs(), signal);
  }
}

/**
 * Returns a server-sent event frame that has only an id. The frame raises no event in the client, but moves the
 * client's resume position past filtered events.
 */
const position = (id: EventId): string => `id: ${id}\n\n`;

/**
 * Encodes an event. The event type is in the data and not in an `event:` field, so that one `message` listener
 * receives all events.
 */
const frame = (event: ClusterEvent): string => `id: ${event.id}\ndata: ${JSON.stringify(toJson(event))}\n\n`;

/** Resolves when the feed has new events, or after `withinMs`. */
function waitForEvents(feed: EventFeed, clock: Clock, withinMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      for (const cancel of cancels) cancel();
      signal.removeEventListener('abort', done);
      resolve();
    };
    const cancels = [feed.onEvents(done), clock.after(Math.max(0, withinMs), done)];
    signal.addEventListener('abort', done);
    if (signal.aborted) done();
  });
}
