/** Asks before a new version loses data, as the command line does. */
import type { DeployPlan, Task, VolumePlanRequest } from '../../../client/index.ts';
import { bodyOf, fsched } from './api.ts';
import { headersFor } from './function-names.ts';

/** Throws unless the user accepts the consequences. */
export function requireConsent(consequences: readonly string[]): void {
  if (consequences.length > 0 && !confirm([...consequences, 'Continue anyway?'].join('\n\n')))
    throw new Error('Nothing was changed');
}

export const lossesIn = ({
  lost_volumes: volumes = [],
  ephemeral_files: files = [],
}: Pick<DeployPlan, 'lost_volumes' | 'ephemeral_files'>): string[] => [
  ...volumes,
  ...files.flatMap(({ exists, message }) => (exists ? message : [])),
];

/** Returns what an update or a rollback would lose. */
export async function fetchLosses(task: Task, body: VolumePlanRequest): Promise<string[]> {
  const request = { params: { path: { name: task.name } }, headers: headersFor(task) };
  const volumes = await bodyOf(fsched.POST('/functions/{name}/volume-plan', { ...request, body }));
  const files = await bodyOf(fsched.GET('/functions/{name}/ephemeral-files', request));
  return lossesIn({ ...volumes, ...files });
}
