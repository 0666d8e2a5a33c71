/**
 * Divides limits among process types. Tenants share a limit by weight, as do the sub-tenants and the functions of a
 * tenant, so more process types earn no larger share. Pure.
 */
import { roundCpus } from '../../../cluster/state/cpus.ts';
import type { Path } from '../../../worker/handlers/fair-share.ts';

export interface WorkerLimit {
  readonly name: string;
  readonly capacity: number;
  /** How much of it one worker takes. */
  readonly each: number;
  /** How much of it must remain. Workers never end by themselves, and calls, builds and release commands need room. */
  readonly spare: number;
}

export interface Claim {
  /** Its tenants from the outermost, its function and its process type. */
  readonly path: Path;
  readonly count: number;
  /** The cost of one worker when shares are compared. */
  readonly size: number;
  /** Whether it has workers already. It then wins a tie. */
  readonly isIncumbent: boolean;
  readonly limits: readonly WorkerLimit[];
}

export interface Share {
  count: number;
  /** The name of the limit that keeps the count below the claim. */
  limit: string | null;
}

/** Lists a claim once for each worker, by weighted fair queueing. Every branch gets one worker before any gets two. */
function turnsOf<C extends Claim>(claims: readonly C[], depth: number): C[] {
  const branches = Map.groupBy(claims, ({ path }) => path[depth]?.name);
  if (branches.has(undefined)) return claims.flatMap((claim) => Array<C>(claim.count).fill(claim));
  const turns = [...branches.values()].flatMap((own) => {
    let held = 0;
    return turnsOf(own, depth + 1).map((claim, at) => {
      held += claim.size;
      return { claim, turn: at === 0 ? 0 : held / (claim.path[depth]?.weight ?? 1) };
    });
  });
  return turns
    .sort((a, b) => a.turn - b.turn || Number(b.claim.isIncumbent) - Number(a.claim.isIncumbent))
    .map(({ claim }) => claim);
}

/** Returns the share of each claim, in the order of their first turns. */
export function shareOut<C extends Claim>(claims: readonly C[]): Map<C, Share> {
  const shares = new Map<C, Share>();
  const used = new Map<string, number>();
  for (const claim of [...turnsOf(claims, 0), ...claims]) {
    const share = shares.get(claim) ?? { count: 0, limit: null };
    shares.set(claim, share);
    if (share.count === claim.count) continue;
    const isFull = ({ name, capacity, each, spare }: WorkerLimit): boolean =>
      roundCpus((used.get(name) ?? 0) + each + spare) > capacity;
    share.limit ??= claim.limits.find(isFull)?.name ?? null;
    if (share.limit !== null) continue;
    for (const { name, each } of claim.limits) used.set(name, (used.get(name) ?? 0) + each);
    share.count += 1;
  }
  return shares;
}
