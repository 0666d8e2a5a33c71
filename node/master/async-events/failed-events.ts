/**
 * Replays and discards failed events. A replay first commits the new run, and then takes the old one off the list. Its
 * idempotency key names the old run, so a replay that is repeated after a failover in between creates no second run.
 */
import pMap from 'p-map';
import { type Answer, type ApiFailure, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { countFailedIn, isFailedEventOf } from '../../cluster/store/history/failed-events.ts';
import { asUnavailable } from '../../cluster/store/history/lookup.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import type { ArchiveWriter } from '../archive/writer.ts';
import { replayKeyOf, replayOf } from '../runs/event-spec.ts';
import type { EventStore } from '../runs/event-store.ts';
import { resolveTenantKey } from '../runs/idempotency-keys.ts';
import type { RunService } from '../runs/run-service.ts';

/** The submissions that share a commit. Each may hold a large event in memory. */
const CONCURRENCY = 32;
/** A request for all events of a function returns after this time, so that proxies do not time it out. */
const BUDGET_MS = 15_000;
const BATCH_SIZE = 500;

export interface FailedEventDependencies {
  readonly stateStore: Pick<StateStore, 'finishedRuns' | 'archive'>;
  readonly history: Pick<RunHistory, 'withKeys' | 'segments'>;
  readonly writer: Pick<ArchiveWriter, 'removeFailedEvents'>;
  readonly runs: Pick<RunService, 'submit'>;
  readonly events: Pick<EventStore, 'read'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export type Action =
  { readonly type: 'discard' } | { readonly type: 'replay'; readonly to?: string | undefined };

/** For a replay, the value is the id of the new run. */
export type Handled = { readonly runId: string } & Answer<string | null>;

export interface Sweep {
  readonly handled: readonly Handled[];
  /** The events that this request did not reach. */
  readonly remaining: number;
  /** Why it stopped early, unless its time ran out. */
  readonly obstacle: ApiFailure | null;
}

/** A failure that the next event would meet too, until some time has passed. */
const isObstacle = (each: Handled): each is Extract<Handled, { ok: false }> =>
  !each.ok && (each.error.retryAfterSeconds !== undefined || each.error.code === 'NO_MASTER');

export const noFailedEvent = ({ spec, state }: Run): ApiFailure => ({
  code: 'NOT_FOUND',
  message: `run ${spec.id} is no failed event: ${
    spec.asyncEvent === undefined || spec.rivalOf !== undefined
      ? 'only submissions, schedules and asynchronous calls retain their events'
      : ['failed', 'timed_out', 'lost'].includes(state)
        ? 'it was replayed or discarded'
        : `its state is ${state}`
  }`,
});

export class FailedEventService {
  readonly #deps: FailedEventDependencies;

  constructor(dependencies: FailedEventDependencies) {
    this.#deps = dependencies;
  }

  /** The value is null if the run has no event. */
  async eventOf(run: Run): Promise<Answer<string | null>> {
    return run.isFailedEvent ? this.#deps.events.read(run.spec) : fail(noFailedEvent(run));
  }

  /** Returns an outcome for each run, in their order. */
  async handle(runs: readonly Run[], action: Action): Promise<Answer<readonly Handled[]>> {
    const handled = await pMap(
      runs,
      async (run): Promise<Handled> => ({
        runId: run.spec.id,
        ...(action.type === 'replay' ? await this.#replay(run, action.to) : discardable(run)),
      }),
      { concurrency: CONCURRENCY },
    );
    const done = runs.filter((run, at) => run.isFailedEvent && handled[at]?.ok);
    const removed = await this.#deps.writer.removeFailedEvents(done.map(({ spec }) => spec.id));
    return removed.ok ? succeed(handled) : removed;
  }

  /** Handles the events that failed up to a time, oldest first. Replays that fail again lie after that time. */
  handleAll(name: QualifiedName, untilMs: number, action: Action): Promise<Answer<Sweep>> {
    return this.#sweep(name, untilMs, action).catch(asUnavailable);
  }

  async #sweep(name: QualifiedName, untilMs: number, action: Action): Promise<Answer<Sweep>> {
    const { stateStore, history, clock } = this.#deps;
    const endMs = clock.monotonicMs() + BUDGET_MS;
    const isDue = (run: Run): boolean => isFailedEventOf(run, name) && (run.finishedAtMs ?? 0) <= untilMs;
    const recent = [...stateStore.finishedRuns()].filter(isDue);
    const groups = stateStore.archive.segments
      .filter((segment) => segment.minFinishedAtMs <= untilMs && countFailedIn(segment, name) > 0)
      .map((segment) => ({
        count: countFailedIn(segment, name),
        read: async () => (await history.segments.read(segment)).filter(isDue),
      }));
    while (recent.length > 0) {
      const runs = recent.splice(0, BATCH_SIZE);
      groups.push({ count: runs.length, read: async () => runs });
    }
    const handled: Handled[] = [];
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      const batch = await this.handle(await group.read(), action);
      if (!batch.ok) return batch;
      const delayed = batch.value.filter(isObstacle);
      handled.push(...batch.value.filter((each) => !isObstacle(each)));
      if (delayed.length === 0 && clock.monotonicMs() < endMs) continue;
      const remaining = groups.reduce((sum, { count }) => sum + count, delayed.length);
      return succeed({ handled, remaining, obstacle: delayed[0]?.error ?? null });
    }
    return succeed({ handled, remaining: 0, obstacle: null });
  }

  async #replay(run: Run, to: string | undefined): Promise<Answer<string>> {
    const { history, events, runs } = this.#deps;
    const earlier = await resolveTenantKey(history, replayKeyOf(run.spec.id), tenantOf(run.spec));
    if (!earlier.ok) return earlier;
    if (earlier.value.run) return succeed(earlier.value.run.spec.id);
    if (!run.isFailedEvent) return fail(noFailedEvent(run));
    const request = replayOf(run, to);
    if (!request.ok) return request;
    const event = await events.read(run.spec);
    if (!event.ok) return event;
    const submitted = await runs.submit({ ...request.value, parameters: event.value });
    if (submitted.ok) return succeed(submitted.value.spec.id);
    const { functionName } = request.value;
    if (submitted.error.code !== 'NOT_FOUND' || !functionName?.includes('@')) return submitted;
    return notFound(`there is no ${functionName}; replay it to another alias or version`);
  }
}

const discardable = (run: Run): Answer<null> =>
  run.isFailedEvent ? succeed(null) : fail(noFailedEvent(run));
