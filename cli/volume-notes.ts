/** Says what a command for nodes, backups or functions means for volumes. */

import { DEFAULT_TENANT } from '../protocols/schema/tenant.ts';
import { labelOf } from '../protocols/schema/volume-advice.ts';
import type { ApiClient } from './api-client.ts';
import { confirm } from './confirm.ts';
import { messageOf } from './exit-codes.ts';
import { note } from './output.ts';

export type ListedVolume = Awaited<ReturnType<typeof listVolumes>>[number];

export const listVolumes = async (client: ApiClient) => (await client.get('/volumes')).volumes;

export const tenantOfClient = async (client: ApiClient): Promise<string> =>
  client.tenant ?? (await client.get('/whoami')).tenant ?? DEFAULT_TENANT;

/** Prints a note if any volume matches. */
export async function noteVolumes(
  client: ApiClient,
  matches: (volume: ListedVolume) => boolean,
  describe: (names: string) => string,
): Promise<void> {
  const volumes = (await listVolumes(client).catch(() => [])).filter(matches);
  if (volumes.length > 0) note(describe(volumes.map(labelOf).join(', ')));
}

/** Advice to replace a volume may be followed after its node has returned, or twice. */
export async function confirmReplacement(
  client: ApiClient,
  name: string,
  { force, yes }: { readonly force?: true; readonly yes?: true },
): Promise<void> {
  if (!force || yes) return;
  const tenant = await tenantOfClient(client);
  const { status } =
    (await listVolumes(client)).find((each) => each.name === name && each.tenant === tenant) ?? {};
  if (status !== 'ready' && status !== 'full' && status !== 'node-drained' && status !== 'went-back') return;
  await confirm(
    `The volume ${name} is intact, and may have newer files, so export it first. Replace them all?`,
    'nothing was changed',
  );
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
    return `${name} may have volumes, so keep its data directory: ${messageOf(error)}`;
  }
}
