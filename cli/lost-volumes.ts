/** Warns of a change after which a function would not find the data in its volumes, before it is made. */
import type { VolumePlanRequest } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import type { Headers } from './api-request.ts';
import { throughElections } from './upload.ts';

/** An older cluster lacks the route. The request that follows reports a conflict or a missing function itself. */
export const fetchLostVolumes = (
  client: ApiClient,
  name: string,
  body: VolumePlanRequest,
  headers: Headers = {},
): Promise<readonly string[]> =>
  throughElections(() =>
    client.post('/functions/{name}/volume-plan', { path: { name }, body, headers }),
  ).then(
    (plan) => plan.lost_volumes,
    (error: unknown) => {
      const { code } = error as { readonly code?: unknown };
      if (code === 'NOT_FOUND' || code === 'CONFLICT') return [];
      throw error;
    },
  );

/** Prints the warnings, and returns whether there are any. */
export function reportLostVolumes(lost: readonly string[], report: (line: string) => void): boolean {
  for (const each of lost) report(`warning: ${each}`);
  return lost.length > 0;
}
