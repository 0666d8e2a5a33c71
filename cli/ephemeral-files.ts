/** Warns of the data that a new version would delete, before it does. */
import type { Deployment, DeployPlan } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import { type Losses, lossesIn } from './losses.ts';

type EphemeralWarnings = NonNullable<DeployPlan['ephemeral_files']>;

/** The warnings that are printed before a change. */
export type Reported = Pick<DeployPlan, 'ephemeral_files'> & Losses;

const TIMEOUT_MS = 5_000;

/** Never rejects. An older cluster lacks the route, and the request that follows reports any other failure. */
export const fetchEphemeral = (client: ApiClient, name: string): Promise<EphemeralWarnings> =>
  client
    .get('/functions/{name}/ephemeral-files', { path: { name }, signal: AbortSignal.timeout(TIMEOUT_MS) })
    .then((answer) => answer.ephemeral_files ?? [])
    .catch(() => []);

/** Prints the warnings, and returns whether any of the data still exists. */
export function reportEphemeral(warnings: EphemeralWarnings, report: (line: string) => void): boolean {
  for (const { message, remedy } of warnings)
    report(`warning: ${message}${remedy === null ? '' : `; ${remedy}`}`);
  return warnings.some(({ exists }) => exists);
}

const subjectOf = (warning: string) => warning.split('; ', 1)[0];

/** Drops the warnings that were printed before the deploy, unless they now add a remedy or name other files. */
export const withoutReported = <T extends Pick<Deployment, 'warnings'>>(
  deployed: T,
  { ephemeral_files: reported = [], ...losses }: Reported,
): T => ({
  ...deployed,
  warnings: deployed.warnings.filter(
    (each) =>
      !lossesIn(losses).includes(each) &&
      !reported.some(({ message, remedy }) =>
        remedy === null ? message === each : subjectOf(message) === subjectOf(each),
      ),
  ),
});
