/** Divides CPUs among tenants by hierarchical weighted max-min fairness. Pure. */

export interface Claim {
  /**
   * The claim's position in the tenant hierarchy, from the outermost level to the claim itself. Claims compete at the
   * first level where their names differ.
   */
  readonly path: readonly { readonly name: string; readonly weight: number }[];
  /** The CPUs that the claim could use. The value may be infinite. */
  readonly wantedCpus: number;
}

/**
 * Divides `cpus` among the claims. No claim gets more than it wants, and the surplus goes to the other claims. If one
 * name appears with several weights, the last weight applies.
 */
export function divideCpus<C extends Claim>(cpus: number, claims: readonly C[], depth = 0): Map<C, number> {
  const [first] = claims;
  if (first !== undefined && depth === first.path.length) return new Map([[first, cpus]]);
  const groups = [...Map.groupBy(claims, ({ path }) => path[depth]?.name).values()]
    .map((members) => ({
      members,
      weight: members.at(-1)?.path[depth]?.weight ?? 1,
      wanted: Math.min(
        cpus,
        members.reduce((sum, { wantedCpus }) => sum + wantedCpus, 0),
      ),
    }))
    .sort((a, b) => a.wanted / a.weight - b.wanted / b.weight);
  const shares = new Map<C, number>();
  let left = cpus;
  let weights = groups.reduce((sum, { weight }) => sum + weight, 0);
  for (const { members, weight, wanted } of groups) {
    const share = Math.min(wanted, (left * weight) / weights);
    left -= share;
    weights -= weight;
    for (const [claim, part] of divideCpus(share, members, depth + 1)) shares.set(claim, part);
  }
  return shares;
}
