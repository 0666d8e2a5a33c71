/** Plans that change the position of partitions that stay allocated. Pure. */
import { without } from '../masks.ts';
import { withDomain } from './allocator.ts';
import { allocatableMask } from './domain.ts';
import { positions } from './place.ts';
import { placesIn, type Span, spanMask } from './spans.ts';
import { type Holder, orderMoves } from './transition.ts';
import type { AllocationPlan, DomainState, WayState } from './types.ts';

/**
 * Packs the exclusive partitions at the end farthest from the reserve (the cache ways that are never allocated), so
 * that all other ways adjoin the reserve and fit into one mask. Returns null if no order of safe moves reaches that
 * layout.
 */
export function compact(state: WayState, domain: DomainState): AllocationPlan | null {
  const distance = ({ start }: Span): number => Math.abs(start - domain.reserve.start);
  const isExclusive = (holder: Holder): boolean =>
    domain.partitions.some(({ id, wanted }) => id === holder && wanted === undefined);
  const holders = [...positions(domain.partitions, domain.pool)].sort(
    ([a, here], [b, there]) =>
      Number(isExclusive(b)) - Number(isExclusive(a)) || distance(there) - distance(here),
  );
  const packed = new Map<Holder, Span>();
  let free = allocatableMask(domain);
  for (const [holder, { count }] of holders) {
    const [span] = placesIn(free, count).sort((a, b) => distance(b) - distance(a));
    if (span === undefined) return null;
    packed.set(holder, span);
    free = without(free, spanMask(span));
  }
  const partitions = domain.partitions
    .map((each) => ({ ...each, span: packed.get(each.id) ?? each.span }))
    .sort((a, b) => a.span.start - b.span.start);
  const after = { ...domain, partitions, pool: packed.get(null) ?? null };
  const direct = planTo(state, after);
  if (direct !== null) return direct;
  // A full domain has no room to swap two minimal masks, so best-effort partitions temporarily move to the cache ways
  // that are reserved for the rest of the machine.
  const { id, reserve, minBits } = domain;
  const aside = holders.filter(([holder]) => !isExclusive(holder));
  const exclusive = new Map(holders.filter(([holder]) => isExclusive(holder)));
  const moves = orderMoves(exclusive, packed, allocatableMask(domain), minBits);
  if (moves === null) return null;
  const steps = [
    ...aside.map(([holder, from]) => ({ holder, from, to: reserve })),
    ...moves,
    ...aside.map(([holder]) => ({ holder, from: reserve, to: packed.get(holder) ?? reserve })),
  ];
  return { state: withDomain(state, after), steps: steps.map((step) => ({ domain: id, ...step })) };
}

function planTo(state: WayState, after: DomainState): AllocationPlan | null {
  const before = state.domains.find(({ id }) => id === after.id) ?? after;
  const from = positions(before.partitions, before.pool);
  const moves = orderMoves(
    from,
    positions(after.partitions, after.pool),
    allocatableMask(after),
    after.minBits,
  );
  return (
    moves && { state: withDomain(state, after), steps: moves.map((move) => ({ domain: after.id, ...move })) }
  );
}
