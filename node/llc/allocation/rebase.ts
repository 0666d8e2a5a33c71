/** Adapts the allocation when other programs take or release CLOSIDs and ways, or domains go offline or online. */
import { intersect } from '../masks.ts';
import { holdersOf } from './domain.ts';
import { place } from './place.ts';
import { spanMask } from './spans.ts';
import type { AllocationPlan, DomainState, PoolLimits, Step, WayState } from './types.ts';
import { reclaim } from './yielding.ts';

export interface Rebase extends AllocationPlan {
  /** The ids of the runs that lost their cache ways because the domain had no room left. */
  readonly lost: readonly string[];
}

/**
 * Moves partitions and pools off ways that other programs now hold. A run loses its ways if its partition fits nowhere
 * else even after best-effort work has yielded, or if its domain has gone offline. When a domain comes online, all
 * masks are rewritten, because the kernel has given every group all ways of that domain.
 * @param seen the machine's current state, as if this node had allocated nothing
 */
export function rebase(state: WayState, seen: WayState): Rebase {
  const steps: Step[] = [];
  const lost: string[] = [];
  const domains = seen.domains.map((now) => {
    const before = state.domains.find(({ id }) => id === now.id);
    if (before === undefined) return now;
    if (before.foreignMask === now.foreignMask) return before;
    const moved = shrinkToFit({ ...before, foreignMask: now.foreignMask }, state.limits);
    steps.push(...moved.steps);
    lost.push(...moved.lost);
    return moved.domain;
  });
  for (const offline of state.domains) {
    if (domains.some(({ id }) => id === offline.id)) continue;
    steps.push(...partitionSteps(offline).map((step) => ({ ...step, to: null })));
    lost.push(...holdersOf(offline));
  }
  const isNew = domains.some(({ id }) => state.domains.every((domain) => domain.id !== id));
  if (isNew) steps.push(...domains.flatMap(unchangedSteps));
  return { state: { ...state, closids: seen.closids, domains }, steps, lost };
}

function partitionSteps({ id: domain, partitions, yielded, reserve }: DomainState): Step[] {
  const all = [...partitions, ...yielded.map(({ id }) => ({ id, span: reserve }))];
  return all.map(({ id, span }) => ({ domain, holder: id, from: span, to: span }));
}

function unchangedSteps(domain: DomainState): Step[] {
  const { id, pool, members } = domain;
  const own = partitionSteps(domain);
  return members.length === 0 ? own : [...own, { domain: id, holder: null, from: pool, to: pool }];
}

function shrinkToFit(
  start: DomainState,
  limits: PoolLimits,
): { domain: DomainState; steps: readonly Step[]; lost: readonly string[] } {
  let domain = start;
  const steps: Step[] = [];
  const lost: string[] = [];
  for (;;) {
    const overrun = domain.partitions.filter(
      ({ span }) => intersect(spanMask(span), domain.foreignMask) !== 0,
    );
    const movePool = domain.pool !== null && intersect(spanMask(domain.pool), domain.foreignMask) !== 0;
    if (overrun.length === 0 && !movePool) return { domain, steps, lost };
    const mustMove = new Set(overrun.map(({ id }) => id));
    const found = place(domain, limits, { newcomer: null, mustMove, movePool });
    if (found !== null) return { domain: found.domain, steps: [...steps, ...found.steps], lost };
    const reclaimed = reclaim(domain, limits);
    if (reclaimed.steps.length > 0) {
      steps.push(...reclaimed.steps);
      domain = reclaimed.domain;
      continue;
    }
    const victim = overrun.toSorted((a, b) => b.span.count - a.span.count)[0];
    if (victim !== undefined) {
      lost.push(victim.id);
      steps.push({ domain: domain.id, holder: victim.id, from: victim.span, to: null });
      domain = { ...domain, partitions: domain.partitions.filter((each) => each !== victim) };
    } else {
      lost.push(...domain.members.map(({ id }) => id));
      steps.push({ domain: domain.id, holder: null, from: domain.pool, to: null });
      domain = { ...domain, pool: null, members: [] };
    }
  }
}
