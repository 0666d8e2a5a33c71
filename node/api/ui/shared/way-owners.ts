/** Determines the owner of each way of a last-level cache, for drawing. Pure. */
import type { Domain } from '../../../../client/index.ts';
import type { Hold } from '../../../../protocols/schema/capacity.ts';

export type WayOwner =
  | { readonly kind: 'free' | 'reserve' | 'foreign' | 'pool' }
  /** `hold` is `counted` if the run has a number of cache ways but no mask that says which ways. */
  | { readonly kind: 'run'; readonly runId: string; readonly hold: Hold };

/** Returns the owner of each cache way in order, starting at way 0. */
export function wayOwners({ ways, masks, runs }: Pick<Domain, 'ways' | 'masks' | 'runs'>): WayOwner[] {
  const owners = Array.from({ length: ways }, (): WayOwner => ({ kind: 'free' }));
  const fill = (mask: number, owner: WayOwner): void => {
    for (let way = 0; way < ways; way++) if (hasWay(mask, way)) owners[way] = owner;
  };
  /** Assigns the lowest free cache ways to an owner that has a way count but no mask. */
  const count = (wanted: number, owner: WayOwner): void => {
    let left = wanted;
    for (let way = 0; way < ways && left > 0; way++) {
      if (owners[way]?.kind !== 'free') continue;
      owners[way] = owner;
      left--;
    }
  };
  fill(masks.foreign, { kind: 'foreign' });
  fill(masks.reserve, { kind: 'reserve' });
  fill(masks.pool, { kind: 'pool' });
  for (const { run_id: runId, hold, mask } of runs)
    if (hold === 'partition' && mask !== null) fill(mask, { kind: 'run', runId, hold });
  for (const { run_id: runId, hold, mask, ways: wanted } of runs)
    if (hold === 'counted' || (hold === 'partition' && mask === null))
      count(wanted, { kind: 'run', runId, hold });
  return owners;
}

/** Whether a mask includes a cache way. Masks have only 32 bits. */
export const hasWay = (mask: number, way: number): boolean => way < 32 && ((mask >>> way) & 1) === 1;
