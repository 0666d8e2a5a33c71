/**
 * Works out the runtime revision of the versions that were stored without one, when the cluster reaches feature level
 * 5. Release 0.2.0 stored its versions exactly as earlier releases did, and did not record when the cluster reached
 * level 4. A version therefore gets revision 1 only on evidence, and revision 2 otherwise. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { hasFeature } from './levels.ts';

/** When release 0.2.0 was made: 2026-12-26T08:43:41Z. No earlier release has feature level 4. */
export const LEVEL_4_RELEASED_AT_MS = 1_798_274_621_000;

export interface Evidence {
  /** The feature level that the cluster leaves. */
  readonly featureLevel: number;
  readonly foundedLevel: number | undefined;
  /** When the last task below level 4 was created, if that is known. */
  readonly earlyUntilMs: number | undefined;
}

/** The number of tasks that were stored below level 4. They come first, because tasks are in the order of the log. */
function countEarly(tasks: readonly Task[], { featureLevel, foundedLevel, earlyUntilMs }: Evidence): number {
  if (!hasFeature(featureLevel, 'runtimeVersions')) return tasks.length;
  if (foundedLevel !== undefined) return 0;
  // Stop at the first later date, so that one master with a slow clock cannot backdate the tasks before its own.
  const later = tasks.findIndex(
    ({ createdAtMs }) => createdAtMs > Math.max(earlyUntilMs ?? 0, LEVEL_4_RELEASED_AT_MS),
  );
  return later < 0 ? tasks.length : later;
}

const codeOf = (task: Task): string => [tenantOf(task), task.name, task.sha256].join('\n');
const startOf = ({ deployment, entry }: Task): unknown => [deployment?.handler, entry];

/**
 * Returns the deployed versions that record no revision, each with its revision. An update or a rollback of an early
 * version has the same code and handler, and gets revision 1 too.
 * @param tasks all tasks, oldest first
 */
export function withRevisions(tasks: readonly Task[], evidence: Evidence): Task[] {
  const early = Map.groupBy(tasks.slice(0, countEarly(tasks, evidence)), codeOf);
  return tasks.flatMap((task) => {
    const { deployment } = task;
    if (deployment === undefined || deployment.revision !== undefined) return [];
    const isEarly = early.get(codeOf(task))?.some((each) => isDeepStrictEqual(startOf(each), startOf(task)));
    return { ...task, deployment: { ...deployment, revision: isEarly ? 1 : 2 } };
  });
}
