/** Hands out the ways that no lease owns: to best-effort runs that have yielded, to partitions and to direct calls. */
import { compact } from '../allocation/rearrange.ts';
import { type Span, sameSpan } from '../allocation/spans.ts';
import { isPoolSharing } from '../allocation/yielding.ts';
import { isAbsent } from '../groups/survey.ts';
import type { HeldLease } from './held-lease.ts';
import type { Mount } from './mount.ts';
import { spareOf, whyShared } from './spare-of.ts';

/** Gives best-effort work that has yielded its share of the unowned ways now, not in the next maintenance round. */
export async function shareLeftovers(mount: Mount, id: number): Promise<void> {
  const domain = mount.state.domains.find((each) => each.id === id);
  if (domain === undefined) return;
  if (domain.yielded.length > 0 || isPoolSharing(domain) || mount.ownGroups.widePools.has(id))
    await distributeSpare(mount, id);
}

/**
 * Moves partitions if direct calls would otherwise have only the reserve (the cache ways that are never allocated).
 * Partitions are not moved in any other case here, because a moved partition loses its warm cache lines.
 */
export async function unconfine(mount: Mount, id: number): Promise<void> {
  const domain = mount.state.domains.find((each) => each.id === id);
  const plan = domain !== undefined && mount.unowned.isConfined(domain) ? compact(mount.state, domain) : null;
  if (plan?.state.domains.some((each) => each.id === id && !mount.unowned.isConfined(each)))
    await mount.applyPlan(plan.state, plan.steps);
}

export async function distributeSpare(mount: Mount, id: number): Promise<void> {
  const domain = mount.state.domains.find((each) => each.id === id);
  if (domain === undefined) return;
  const leases = mount.leases.filter((lease) => lease.domain === id);
  const { spans, beside, pool } = spareOf(
    domain,
    mount.state.limits,
    leases,
    mount.unowned.demandOf(id).hasCalls,
  );
  const changed = leases.filter((lease) => !sameSpan(lease.wide, spans.get(lease.id) ?? null));
  // Narrow all masks before widening any, because two leases may swap spans.
  if (changed.length > 0) await mount.ownGroups.widenPool(mount.state, id, null);
  for (const lease of changed) await mount.setWide(lease, null);
  await mount.fit((each) =>
    each.id === id ? mount.unowned.ownedSpare(id, leases, (lease) => spans.get(lease.id), pool) : 0,
  );
  for (const lease of changed) await widen(mount, lease, spans.get(lease.id) ?? null);
  await mount.ownGroups.widenPool(mount.state, id, pool);
  mount.updateMasks();
  for (const lease of leases)
    lease.share(whyShared(lease, beside.get(lease.id) ?? 0) ?? mount.unowned.whyShared(lease));
}

/**
 * Widens a lease's partition into adjacent free cache ways. If the kernel refuses, there is no retry, because the
 * run still has its allocated ways.
 */
async function widen(mount: Mount, lease: HeldLease, wide: Span | null): Promise<void> {
  try {
    await mount.setWide(lease, wide);
  } catch (error) {
    if (isAbsent(error)) throw error;
    lease.mayWiden = false;
    mount.parts.logger.warn({ err: error, group: lease.group }, 'a run gets no spare ways');
  }
}

export async function redistribute(mount: Mount, id: number): Promise<void> {
  await unconfine(mount, id);
  await distributeSpare(mount, id);
}
