/**
 * Finds the call in progress from which a process's request follows. The process does not say so: clients that we did
 * not write pass nothing on. With several calls in one process this is a guess, which never lengthens a chain beyond
 * that of one of them.
 */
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
