/** The dependencies and helpers that the array intake, service and controller share. */
import type { ArraySpec } from '../../../protocols/schema/array.ts';
import { type Answer, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Logger, Random } from '../../base/lib/ports.ts';
import type { ArrayView } from '../../cluster/state/array-view.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import type { SubmitRequest } from '../requests.ts';
import type { RunService } from '../runs/run-service.ts';
import type { SchedulingLoop } from '../runs/scheduling-loop.ts';

export interface ArrayDependencies extends ServiceDependencies {
  readonly runs: Pick<RunService, 'submit' | 'validate'>;
  readonly scheduler: Pick<SchedulingLoop, 'queueRoom'>;
  readonly secretService: Pick<SecretService, 'seal' | 'open'>;
  readonly random: Random;
  readonly logger: Logger;
}

export const unknownArray = (id: string): Answer<never> =>
  notFound(`there is no array ${JSON.stringify(id)}, or it has expired; GET /arrays lists them`);

export function findArray({ arrays }: Pick<StateStore, 'arrays'>, id: string): Answer<ArrayView> {
  const array = arrays.get(id);
  return array === undefined ? unknownArray(id) : succeed(array);
}

export const arrayReference = (spec: {
  readonly functionName: string;
  readonly alias?: string | undefined;
}): string => (spec.alias === undefined ? spec.functionName : `${spec.functionName}@${spec.alias}`);

/** Builds the run submission for one array item, without the secrets. */
export const submissionOf = (
  { template, tenant, functionName, alias, taskId }: ArraySpec,
  parameters: string,
): SubmitRequest => ({
  ...template,
  tenant,
  functionName: arrayReference({ functionName, alias }),
  taskId,
  parameters,
  secrets: [],
  idempotencyKey: null,
});

export const isPastDeadline = ({ template }: ArraySpec, nowMs: number): boolean =>
  [template.startByMs, template.finishByMs].some((atMs) => atMs !== undefined && atMs <= nowMs);
