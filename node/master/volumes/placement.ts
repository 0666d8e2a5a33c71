/** Chooses the node of a volume, and checks that its tenant may have it. Pure. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { isWithin, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { MAX_VOLUMES_PER_TENANT, type Volume } from '../../../protocols/schema/volume.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { overQuota, type StorageState } from '../access/storage-quota.ts';

export type Host = Pick<CapacityNotice, 'node' | 'name' | 'sandboxLacks' | 'spareDiskBytes'>;
export type Wanted = Pick<Volume, 'tenant' | 'name' | 'sizeBytes'>;

/**
 * Returns the host with the most room. A volume of the same name is replaced, so it does not count.
 * @param beside the volumes that are being created together with it, on the node that it needs too
 */
export function placeVolume(
  wanted: Wanted,
  hosts: readonly Host[],
  state: StorageState,
  beside: readonly Volume[] = [],
): Answer<Host> {
  const { tenant, name, sizeBytes } = wanted;
  const replaced = [wanted, ...beside].flatMap((each) => state.volumes.named(each) ?? []);
  const own = state.volumes
    .all()
    .filter(
      (each) =>
        each.state !== 'deleted' && !replaced.includes(each) && isWithin(each.tenant, topTenantOf(tenant)),
    );
  if (own.length >= MAX_VOLUMES_PER_TENANT)
    return conflict(
      `tenant ${topTenantOf(tenant)} has ${MAX_VOLUMES_PER_TENANT} volumes, the limit; save one with "fsched volume export", and delete it`,
    );
  const excess = overQuota(state, tenant, (level) => ({
    volumeBytes:
      sizeBytes -
      sumOf(replaced, (each) => each.sizeBytes) +
      sumOf(own, (each) => (each.state === 'creating' && isWithin(each.tenant, level) ? each.sizeBytes : 0)),
  }));
  if (excess !== null)
    return fail({
      code: 'TOO_LARGE',
      message: `the volume ${name} of ${formatBytes(sizeBytes)} does not fit: ${excess}`,
    });
  // Among several tenants, each leaves as much of a disk free as it has.
  const roomOn = ({ node, spareDiskBytes = 0 }: Host): number =>
    state.tenants.areSeveral
      ? (spareDiskBytes - sumOf(own, (each) => (each.node === node ? each.sizeBytes : 0))) / 2
      : spareDiskBytes;
  const [best] = hosts
    .filter((each) => !each.sandboxLacks?.writableLayer && beside.every(({ node }) => node === each.node))
    .sort((a, b) => roomOn(b) - roomOn(a));
  if (best !== undefined && roomOn(best) >= sizeBytes) return succeed(best);
  const [first] = hosts;
  const cause = best
    ? `it has ${formatBytes(sizeBytes)}, and ${best.name} has room for ${formatBytes(Math.max(0, roomOn(best)))}; give a smaller size, or a node more disk space`
    : first
      ? `on ${first.name}, ${first.sandboxLacks?.writableLayer}`
      : 'it needs a node that is up, is not drained, can run its function, and has its other volumes';
  return conflict(`no node can hold the volume ${name}: ${cause}`);
}
