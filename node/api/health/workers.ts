/** The workers of a function: how many run, and which log entries report their crashes. Pure. */
import type { FunctionLog, FunctionStats, Task } from '../../../client/index.ts';

type Version = Pick<Task, 'deployment' | 'settings'>;

export interface WorkerGroup {
  readonly type: string;
  readonly command: string | undefined;
  readonly scale: number;
  readonly running: number;
}

/** This is `lacksWebProcess` for a version as the API reports it. An image has a command of its own. */
export const hasOnlyWorkers = ({ deployment, settings }: Version): boolean =>
  deployment?.handler?.runtime === 'http' && deployment.image === undefined && settings?.serve === undefined;

/** Workers of older versions count as running, because a deploy starts a replacement only after they have exited. */
export function workerGroups(
  { settings }: Pick<Task, 'settings'>,
  instances: readonly Pick<FunctionStats['instances'][number], 'process_type'>[],
): readonly WorkerGroup[] {
  return Object.entries(settings?.scale ?? {}).map(([type, scale]) => ({
    type,
    command: settings?.processes?.[type],
    scale,
    running: instances.filter(({ process_type }) => process_type === type).length,
  }));
}

/** A node logs the end of a worker as `[TYPE ended: CAUSE]`, and as an error only if fsched did not stop it. */
export const isWorkerCrash = ({
  stream,
  request_id: type,
  text,
}: Pick<FunctionLog['entries'][number], 'stream' | 'request_id' | 'text'>): boolean =>
  stream === 'error' && text.startsWith(`[${type} ended: `);
