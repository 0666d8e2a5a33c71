/**
 * Keeps the page up to date. Each cluster event triggers a reload of the affected data. Values without events, such as
 * cache occupancy, are polled, but only while the page is visible.
 */
import { batch } from '@preact/signals';
import type { Event } from '../../../client/index.ts';
import { backOff } from '../../base/lib/back-off.ts';
import {
  ApiFailure,
  bodyOf,
  clusterNow,
  countSilentPoll,
  fsched,
  messageOf,
  NOT_RESPONDING,
  signOut,
  useToken,
} from './api.ts';
import { withEvent } from './event-order.ts';
import { readEventPieces } from './shared/sse-reader.ts';
import { caller, cluster, events, isPaused, link, now, runs, tasks, tenants, totalRuns } from './state.ts';

const POLL_MS = 2_000;
const TICK_MS = 1_000;
const PAUSE = { firstMs: 250, longestMs: 4_000 };
/** A node sends a heartbeat every 15 s, so a connection that is silent for this long is dead. */
const IDLE_TIMEOUT_MS = 45_000;
/** A node that has no master holds requests for 10 s, so only a longer silence shows that it has stopped. */
const SILENCE_MS = { doubtful: 6_000, lost: 14_000 };
/** The event stream starts this many Raft log entries in the past. */
const EARLIER_ENTRIES = 400;
const MAX_EVENTS = 300;
const MAX_RUNS = 400;
const MAX_TASKS = 1_000;

const MIN_REFRESH_MS = 1_000;

/** Throttles a refresh: it runs immediately on the first request, and then at most once per second. */
class Refresher {
  readonly #refresh: () => Promise<void>;
  readonly #onFailure: (error: unknown) => void;
  #state: 'idle' | 'asking' | 'asked-again' = 'idle';

  constructor(refresh: () => Promise<void>, onFailure: (error: unknown) => void) {
    this.#refresh = refresh;
    this.#onFailure = onFailure;
  }

  ask(): void {
    if (this.#state === 'idle') void this.#begin();
    else this.#state = 'asked-again';
  }

  async #begin(): Promise<void> {
    this.#state = 'asking';
    await this.#refresh().catch(this.#onFailure);
    await new Promise((resolve) => setTimeout(resolve, MIN_REFRESH_MS));
    const again = this.#state !== 'asking';
    this.#state = 'idle';
    if (again) this.ask();
  }
}

const refreshers = {
  cluster: new Refresher(async () => {
    const asked = fsched.GET('/cluster');
    cluster.value = await bodyOf(asked);
    const ageSeconds = Number((await asked).response.headers.get('age'));
    link.value = ageSeconds === 0 ? { state: 'live' } : { state: 'old', ageSeconds };
  }, onFailure),
  runs: new Refresher(async () => {
    const value = await bodyOf(fsched.GET('/runs', { params: { query: { limit: MAX_RUNS } } }));
    batch(() => {
      runs.value = value.runs;
      totalRuns.value = value.total;
    });
  }, onFailure),
  tasks: new Refresher(async () => {
    tasks.value = (await bodyOf(fsched.GET('/tasks', { params: { query: { limit: MAX_TASKS } } }))).tasks;
  }, onFailure),
  tenants: new Refresher(async () => {
    tenants.value = (await bodyOf(fsched.GET('/tenants'))).tenants;
  }, onFailure),
};

const refreshAll = (): void => {
  for (const refresher of Object.values(refreshers)) refresher.ask();
};

function onFailure(error: unknown): void {
  const code = error instanceof ApiFailure ? error.code : 'BROKEN_OFF';
  if (code === 'UNAUTHORIZED') signOut('expired');
  else if (code !== 'RATE_LIMITED') link.value = { state: 'lost', message: messageOf(error) };
}

/** A frozen node keeps its connections open, so no request to it fails. */
function noteSilence(silentMs: number): void {
  if (silentMs >= SILENCE_MS.lost) link.value = { state: 'lost', message: NOT_RESPONDING };
  else if (silentMs >= SILENCE_MS.doubtful && link.value.state === 'live')
    link.value = { state: 'connecting' };
}

/**
 * Signs in with the token, or without one if it is null.
 * @throws ApiFailure if the sign-in is rejected
 */
export async function signIn(token: string | null): Promise<void> {
  useToken(token);
  try {
    caller.value = await bodyOf(fsched.GET('/whoami'));
  } catch (error) {
    if (error instanceof ApiFailure && error.code === 'UNAUTHORIZED') useToken(null);
    throw error;
  }
  refreshAll();
}

/** Starts the timers and the event stream, which run until the page is closed. */
export function startLive(): void {
  setInterval(() => {
    if (!document.hidden && !isPaused.value) now.value = clusterNow();
  }, TICK_MS);
  setInterval(() => {
    if (!isSeen()) return;
    noteSilence(countSilentPoll() * POLL_MS);
    refreshers.cluster.ask();
  }, POLL_MS);
  document.addEventListener('visibilitychange', () => {
    if (!isSeen()) return;
    events.value = received;
    refreshAll();
  });
  isPaused.subscribe((held) => {
    if (held || !caller.value) return;
    events.value = received;
    refreshAll();
  });
  void follow();
}

async function follow(): Promise<never> {
  let lastId: string | null = null;
  for (let breaks = 0; ;) {
    if (caller.value) {
      try {
        for await (const { id, data } of piecesAfter(lastId)) {
          breaks = 0;
          lastId = id ?? lastId;
          if (data !== null) onEvent(data);
        }
      } catch (error) {
        // Other errors are not shown here, because the next refresh gets the same errors and reports them.
        if (error instanceof ApiFailure && error.code === 'UNAUTHORIZED') signOut('expired');
      }
      if (isSeen()) refreshAll();
    }
    const pauseMs = backOff(PAUSE, breaks++);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

async function* piecesAfter(lastId: string | null): ReturnType<typeof readEventPieces> {
  const silence = new AbortController();
  const earliest = async () => (await bodyOf(fsched.GET('/cluster'))).commit_index - EARLIER_ENTRIES;
  const after = lastId === null ? Math.max(0, await earliest()) : Number(lastId);
  const { signal } = silence;
  const body = await bodyOf(
    fsched.GET('/events', { params: { query: { after } }, signal, parseAs: 'stream' }),
  );
  if (body === null) return;
  let timer = 0;
  async function* chunks(stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
    const reader = stream.getReader();
    for (;;) {
      clearTimeout(timer);
      timer = window.setTimeout(() => silence.abort(), IDLE_TIMEOUT_MS);
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  }
  try {
    yield* readEventPieces(chunks(body));
  } finally {
    clearTimeout(timer);
    silence.abort();
  }
}

/** The events received so far, newest first. */
let received: readonly Event[] = [];

/**
 * Whether a signed-in user is watching the page. Updates are skipped while this is false, and everything is reloaded
 * once the page is visible and unpaused again.
 */
const isSeen = (): boolean => !document.hidden && !isPaused.value && Boolean(caller.value);

function onEvent(event: Event): void {
  received = withEvent(received, event).slice(0, MAX_EVENTS);
  if (!isSeen()) return;
  events.value = received;
  const [entity] = event.type.split('-');
  if (entity === 'run') refreshers.runs.ask();
  else if (entity === 'task') refreshers.tasks.ask();
  else refreshAll();
  if (event.type === 'run-placed' || event.type === 'run-ended') refreshers.cluster.ask();
}
