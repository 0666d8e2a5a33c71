/**
 * Finds the call in progress from which a process's request follows. The process does not say so: clients that we did
 * not write pass nothing on. With several calls in one process this is a guess, which never lengthens a chain beyond
 * that of one of them.
 */
import { LRUCache } from 'lru-cache';
import { readTraceParent, traceIdOf } from '../../../../protocols/schema/trace.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { Origin } from '../../../worker/process/instance-apis.ts';

/** A gateway's calls in progress in the processes that may call other functions. */
export class Origins {
  readonly #byInstance = new Map<string, Set<Origin>>();

  of(instance: string): Origin[] {
    return [...(this.#byInstance.get(instance) ?? [])];
  }

  begin(instance: string, origin: Origin): Cancel {
    const origins = this.#byInstance.get(instance) ?? new Set();
    this.#byInstance.set(instance, origins.add(origin));
    return () => {
      origins.delete(origin);
      if (origins.size === 0) this.#byInstance.delete(instance);
    };
  }
}

/** Requests at random times pass each round with a chance of at most a half. */
export const LOOP_ROUNDS = 32;
const MAX_WATCHED_TARGETS = 64;

interface Rounds {
  readonly count: number;
  /** The returning calls in progress that a request has followed. */
  readonly followed: ReadonlySet<string>;
}

/**
 * Finds a loop beside a long call, such as an event stream, which would be taken for the origin of every request. A
 * call is returning if its chain has passed this function before. In a loop, each request to a target follows a new
 * returning call. Independent requests also come while there is none, or while there are several. Requests at a fixed
 * rate can look like a loop, so this is a reason for a problem, and never for a refusal.
 */
export class LoopWatch {
  readonly #byTarget = new LRUCache<string, Rounds>({ max: MAX_WATCHED_TARGETS });

  /** Notes a request. Returns whether the rounds so far look like a loop. */
  note(target: string, returning: readonly Origin[]): boolean {
    const before = this.#byTarget.get(target);
    const [next, ...others] = returning.filter(({ id }) => !before?.followed.has(id));
    const followed = new Set(returning.map(({ id }) => id));
    for (const { id } of others) followed.delete(id);
    const count = next === undefined ? 0 : (before?.count ?? 0) + (others.length === 0 ? 1 : 0);
    this.#byTarget.set(target, { count, followed });
    return count >= LOOP_ROUNDS;
  }
}

/**
 * Prefers the calls of the request's own trace. In a loop, all calls but the last wait for a request of their own, so
 * the call that waits for the fewest comes next.
 * @param pendingOf the number of an origin's requests in progress
 */
export function chooseOrigin(
  origins: readonly Origin[],
  traceparent: unknown,
  pendingOf: (origin: Origin) => number,
): Origin | undefined {
  const own = readTraceParent(traceparent);
  const traced = origins.filter(
    (each) => own && each.traceparent && traceIdOf(each.traceparent) === traceIdOf(own),
  );
  const depthOf = ({ callers = [] }: Origin): number => callers.length;
  return (traced.length > 0 ? traced : origins).reduce<Origin | undefined>(
    (best, each) =>
      best && (pendingOf(best) - pendingOf(each) || depthOf(best) - depthOf(each)) <= 0 ? best : each,
    undefined,
  );
}
