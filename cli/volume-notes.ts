/** Says what a command for nodes, backups or functions means for volumes. */
import { labelOf } from '../protocols/schema/volume-advice.ts';
import { type ApiClient, ApiFailure, NO_ROUTE } from './api-client.ts';
import { messageOf } from './exit-codes.ts';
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
  if (volumes.length > 0) note(describe(volumes.map(labelOf).join(', ')));
}

/** Null only if the node is known to have no volumes. */
export async function removalWarning(
  client: ApiClient,
  { id, name }: Readonly<Record<'id' | 'name', string>>,
): Promise<string | null> {
  try {
    const volumes = (await listVolumes(client)).filter((each) => each.node_id === id);
    if (volumes.length === 0) return null;
    return `${name} has the only copy of these volumes, so keep its data directory: ${volumes.map(labelOf).join(', ')}. Once it is removed, their functions are down until you adopt each on its machine, with the command that "fsched status" then shows`;
  } catch (error) {
    const isOlder = error instanceof ApiFailure && NO_ROUTE.test(error.message);
    return isOlder ? null : `${name} may have volumes, so keep its data directory: ${messageOf(error)}`;
  }
}
