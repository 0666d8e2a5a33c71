/** Says what a command for nodes, backups or functions means for volumes. */
import type { ApiClient } from './api-client.ts';
import { note } from './output.ts';

export type ListedVolume = Awaited<ReturnType<typeof listVolumes>>[number];

export const listVolumes = async (client: ApiClient) => (await client.get('/volumes')).volumes;

/** Prints a note if any volume matches. An older cluster has neither the route nor volumes. */
export async function noteVolumes(
  client: ApiClient,
  matches: (volume: ListedVolume) => boolean,
  describe: (names: string) => string,
): Promise<void> {
  const volumes = (await listVolumes(client).catch(() => [])).filter(matches);
  const names = volumes.map(({ name, tenant }) => (tenant === 'default' ? name : `${name} of ${tenant}`));
  if (names.length > 0) note(describe(names.join(', ')));
}
