/** The workers of a function: how many run, and which log entries report their crashes. Pure. */
import type { FunctionLog, FunctionStats, ProcessTypeStatus, Task } from '../../../client/index.ts';

type Version = Pick<Task, 'deployment' | 'settings'>;

export type WorkerGroup = Pick<ProcessTypeStatus, 'type' | 'wanted' | 'running' | 'outdated' | 'failing'>;

export const workerFacts = ({ wanted, running, outdated, failing }: Omit<WorkerGroup, 'type'>): string[] => [
  `${running} of ${wanted} running`,
  ...(failing > 0 ? [`${failing} in a crash loop`] : []),
  ...(outdated > 0 ? [`${outdated} of an earlier version`] : []),
];

export const describeWorkers = (group: Omit<WorkerGroup, 'type'>): string => workerFacts(group).join(', ');

/** This is `lacksWebProcess` for a version as the API reports it. An image has a command of its own. */
export const hasOnlyWorkers = ({ deployment, settings }: Version): boolean =>
  deployment?.handler?.runtime === 'http' &&
  deployment.image === undefined &&
  (settings?.serve ?? settings?.static ?? settings?.fetch) === undefined;

/** Counts the processes of each type. The master's counts take precedence, because only it knows of crash loops. */
export function workerGroups(
  { settings }: Pick<Task, 'settings'>,
  instances: readonly Pick<FunctionStats['instances'][number], 'process_type'>[],
  statuses: readonly WorkerGroup[] = [],
): readonly WorkerGroup[] {
  return Object.entries(settings?.scale ?? {}).map(([type, wanted]) => ({
    type,
    wanted,
    running: instances.filter(({ process_type }) => process_type === type).length,
    outdated: 0,
    failing: 0,
    ...statuses.find((each) => each.type === type),
  }));
}

/**
 * A node logs the end of a worker as `[TYPE ended: CAUSE]`, and as an error only if fsched did not stop it. Stored
 * entries have no other mark.
 */
export const isWorkerCrash = ({
  stream,
  request_id: type,
  text,
}: Pick<FunctionLog['entries'][number], 'stream' | 'request_id' | 'text'>): boolean =>
  stream === 'error' && text.startsWith(`[${type} ended: `);
