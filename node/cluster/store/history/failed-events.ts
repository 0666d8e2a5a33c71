/** Selects and counts failed events, among runs and in the rows of archive segments. Pure. */

import type { Segment } from '../../../../protocols/schema/archive.ts';
import { deletedName, isDeletedName } from '../../../../protocols/schema/deleted-name.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import { type QualifiedName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../state/state-store.ts';

/** Without a name, any function matches. */
export const isFailedEventOf = ({ spec, isFailedEvent }: Run, wanted?: QualifiedName): boolean =>
  isFailedEvent === true &&
  (wanted === undefined || (spec.functionName === wanted.name && tenantOf(spec) === wanted.tenant));

export const countFailedIn = ({ tenant, failedEvents = [] }: Segment, wanted?: QualifiedName): number =>
  sumOf(failedEvents, ({ functionName, count }) =>
    wanted === undefined || (functionName === wanted.name && tenant === wanted.tenant) ? count : 0,
  );

/** The deletion of a function renames its failed events only in a segment's row. This applies that to the runs. */
export function withNamesOf({ failedEvents = [] }: Segment, runs: readonly Run[]): readonly Run[] {
  const names = new Set(failedEvents.map(({ functionName }) => functionName));
  if (!names.values().some(isDeletedName)) return runs;
  return runs.map((run) => {
    const { functionName = '' } = run.spec;
    if (!run.isFailedEvent || names.has(functionName)) return run;
    return { ...run, spec: { ...run.spec, functionName: deletedName(functionName) } };
  });
}

/** Yields counts of failed events. A function can have several, which add up. */
export function* failedEventCounts(
  stateStore: Pick<StateStore, 'finishedRuns' | 'archive'>,
): Generator<QualifiedName & { readonly count: number }> {
  for (const { tenant, failedEvents = [] } of stateStore.archive.segments)
    for (const { functionName, count } of failedEvents) yield { tenant, name: functionName, count };
  for (const { spec, isFailedEvent } of stateStore.finishedRuns())
    if (isFailedEvent) yield { tenant: tenantOf(spec), name: spec.functionName ?? '', count: 1 };
}
