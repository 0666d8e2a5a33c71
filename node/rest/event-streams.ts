/**
 * Events as server-sent events (HTML, section 9.2). A stream holds no more than the id that it has come to and what its
 * client has not taken yet: who reads too slowly is told what it missed, or ended by `pace.ts`, and resumes by that id.
 */
import type { ClusterEvent, EventFilter, EventId } from '../../protocols/schema/event.ts';
import { pause } from '../lib/pause.ts';
import type { Cancel, Clock } from '../lib/ports.ts';
import type { EventFeed, RestBackend } from './backend.ts';
import { ApiError } from './errors.ts';
import { toJson } from './json.ts';
import type { Principal } from './principal.ts';

/** Proxies give up connections that are silent for a minute, some for half of one. */
export const HEARTBEAT_MS = 15_000;
/** After each look so much time is left to others: where much happens, one write carries many events. */
const GATHER_MS = 50;
/** Browsers come back after so long when a stream breaks. */
const RETRY_MS = 1_000;
/** And after so long when there is nothing to come back for. */
const LATE_RETRY_MS = 60_000;

export interface EventStreamLimits {
  readonly maxEventStreams: number;
}

/** Of these places one caller gets a quarter at most. */
const SHARE = 4;

export class EventStreams {
  readonly #most: number;
  readonly #byCaller = new Map<string, number>();
  #open = 0;

  constructor({ maxEventStreams }: EventStreamLimits) {
    this.#most = maxEventStreams;
  }

  /** Returns what leaves the place again. @throws ApiError UNAVAILABLE */
  enter({ tokenId, who }: Principal): Cancel {
    const caller = tokenId ?? who;
    const own = this.#byCaller.get(caller) ?? 0;
    if (own >= Math.ceil(this.#most / SHARE)) throw tooMany(`${own} of them are yours`);
    if (this.#open >= this.#most) throw tooMany(`${this.#open} are open`);
    this.#open += 1;
    this.#byCaller.set(caller, own + 1);
    return () => {
      this.#open -= 1;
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
  readonly staleMs: RestBackend['staleMs'];
  /** Why there will be no more events here, though the node runs; null: there will be. */
  readonly whyOver: () => string | null;
  /** Whether the client may still be told; asked before each piece. */
  readonly mayStay: () => Promise<boolean>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Until `signal` aborts, the client may not stay, or nothing will happen here any more; `after` null: from now on. */
export async function* tellEvents(
  { after, filter }: { readonly after: EventId | null; readonly filter: EventFilter },
  { feed, staleMs, whyOver, mayStay, clock, signal }: EventStreamDependencies,
): AsyncGenerator<string> {
  let at = after ?? feed.last;
  yield `retry: ${RETRY_MS}\n${position(at)}`;
  let toldAtMs = clock.monotonicMs();
  while (!signal.aborted && (await mayStay())) {
    const { events, upTo } = feed.read(at, filter);
    at = upTo;
    const isQuiet = clock.monotonicMs() - toldAtMs >= HEARTBEAT_MS;
    if (isQuiet && at > feed.last && (staleMs() ?? HEARTBEAT_MS) < HEARTBEAT_MS) {
      // This node lacks nothing, and never came to that id: it is of another log, such as that before a restore.
      const asked = at;
      at = feed.last;
      yield frame({ type: 'events-missed', id: at, atMs: null, after: asked });
      toldAtMs = clock.monotonicMs();
    } else if (events.length > 0 || isQuiet) {
      yield events.length > 0 ? events.map(frame).join('') : `:\n${position(at)}`;
      toldAtMs = clock.monotonicMs();
    }
    const reason = at >= feed.last ? whyOver() : null;
    if (reason !== null) {
      yield `retry: ${LATE_RETRY_MS}\n${frame({ type: 'events-ended', id: at, atMs: null, reason })}`;
      return;
    }
    await pause(clock, GATHER_MS, signal);
    if (at >= feed.last) await news(feed, clock, toldAtMs + HEARTBEAT_MS - clock.monotonicMs(), signal);
  }
}

/** Without data no client is told anything, yet it knows from where to resume, whatever its filter left out. */
const position = (id: EventId): string => `id: ${id}\n\n`;

/** The type stands in the data, so that one listener hears all. */
const frame = (event: ClusterEvent): string => `id: ${event.id}\ndata: ${JSON.stringify(toJson(event))}\n\n`;

/** Resolves when there is something new, at the latest after `withinMs`. */
function news(feed: EventFeed, clock: Clock, withinMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      for (const cancel of cancels) cancel();
      signal.removeEventListener('abort', done);
      resolve();
    };
    const cancels = [feed.onNews(done), clock.after(Math.max(0, withinMs), done)];
    signal.addEventListener('abort', done);
    if (signal.aborted) done();
  });
}
