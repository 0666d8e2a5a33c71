/** Asks before a change after which a function would not find its data. */
import type { Deployment, DeployPlan, VolumePlanRequest } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import type { Headers } from './api-request.ts';
import { throughElections } from './upload.ts';

export type Losses = Pick<DeployPlan, 'lost_volumes' | 'ephemeral_files'>;

/** The request that follows reports a conflict or a missing function itself. */
const unlessRefused = (plan: () => Promise<Losses>): Promise<Losses> =>
  throughElections(plan).catch((error: unknown) => {
    const { code } = error as { readonly code?: unknown };
    if (code === 'NOT_FOUND' || code === 'CONFLICT') return {};
    throw error;
  });

export const fetchLostVolumes = (
  client: ApiClient,
  name: string,
  body: VolumePlanRequest,
  headers: Headers = {},
): Promise<Losses> =>
  unlessRefused(() => client.post('/functions/{name}/volume-plan', { path: { name }, body, headers }));

/** Finds the data that the newest version has written outside its volumes, and that any new version deletes. */
export const fetchEphemeral = (client: ApiClient, name: string, headers: Headers = {}): Promise<Losses> =>
  unlessRefused(() => client.get('/functions/{name}/ephemeral-files', { path: { name }, headers }));

/** Prints the warnings, and returns whether data that still exists would be lost. */
export function reportLosses(
  { lost_volumes: volumes = [], ephemeral_files: files = [] }: Losses,
  report: (line: string) => void,
): boolean {
  for (const each of volumes) report(`warning: ${each}`);
  for (const { message, remedy } of files)
    report(`warning: ${message}${remedy === null ? '' : `; ${remedy}`}`);
  return volumes.length > 0 || files.some(({ exists }) => exists);
}

const subjectOf = (warning: string): string | undefined => warning.split('; ', 1)[0];

/** Drops the warnings that were printed before the deploy, unless they now add a remedy or name other files. */
export const withoutReported = <T extends Pick<Deployment, 'warnings'>>(
  deployed: T,
  { lost_volumes: volumes = [], ephemeral_files: files = [] }: Losses,
): T => ({
  ...deployed,
  warnings: deployed.warnings.filter(
    (each) =>
      !volumes.includes(each) &&
      !files.some(({ message, remedy }) =>
        remedy === null ? message === each : subjectOf(message) === subjectOf(each),
      ),
  ),
});
