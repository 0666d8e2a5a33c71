/** Divides CPUs among tenants by hierarchical weighted max-min fairness. Pure. */
import { DEFAULT_TENANT, lineageOf } from '../../../../protocols/schema/tenant.ts';
import type { PriorityPolicy } from './types.ts';

/** The weight of work with a slowdown target beside the other work of its tenant. */
export const TARGET_WEIGHT = 8;

export interface Claim {
  /**
   * The claim's position in the tenant hierarchy, from the outermost level to the claim itself. Claims compete at the
   * first level where their names differ.
   */
  readonly path: readonly { readonly name: string; readonly weight: number }[];
  /** The CPUs that the claim could use. The value may be infinite. */
  readonly wantedCpus: number;
}

export const tenantNameOf = ({ tenant }: PriorityPolicy): string => tenant?.name ?? DEFAULT_TENANT;

/** The tenant and its ancestors with their weights, outermost first. */
export const tenantPath = (policy: PriorityPolicy): Claim['path'] =>
  lineageOf(tenantNameOf(policy)).map((name, index) => ({
    name,
    weight: policy.tenant?.weights[index] ?? 1,
  }));

/** The path of a part of a tenant's own work. That work has weight 1 beside its sub-tenants, as in the queue. */
export function claimPath(policy: PriorityPolicy, part: string, hasTarget: boolean): Claim['path'] {
  return [
    ...tenantPath(policy),
    { name: '', weight: 1 },
    { name: part, weight: hasTarget ? TARGET_WEIGHT : 1 },
  ];
}

/**
 * Returns the CPUs that each claim may use. What a claim does not want of them is also offered to the claims that want
 * more. If one name appears with several weights, the last weight applies.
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
    const share = (left * weight) / weights;
    left -= Math.min(wanted, share);
    weights -= weight;
    for (const [claim, part] of divideCpus(share, members, depth + 1)) shares.set(claim, part);
  }
  return shares;
}
