/**
 * Allocates the ways of the last-level cache (LLC). Each function is pure: it maps a state and a request to a new
 * state and the mask writes that produce that state. A fragmented domain is compacted rather than refusing a request,
 * unless no safe order of moves exists.
 */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { popCount } from '../masks.ts';
import { allocatableMask, unreservedWays } from './domain.ts';
import { type Placement, place, settle } from './place.ts';
import { poolCapacity, poolDemand } from './pool.ts';
import {
  type Allocation,
  DEFAULT_POOL_LIMITS,
  type DomainState,
  type Plan,
  type PoolLimits,
  type PoolMember,
  type Refusal,
  type WayRequest,
  type WayState,
} from './types.ts';
import { isOvercommitted, shrinkBestEffort } from './yielding.ts';

export function openWays(
  closids: number,
  domains: readonly DomainState[],
  limits: PoolLimits = DEFAULT_POOL_LIMITS,
): WayState {
  return { closids, limits, nextTicket: 1, domains };
}

/**
 * Returns how many more partitions the domain has CLOSIDs for. Each CLOSID has a mask in every domain, and one CLOSID
 * is reserved for the shared pool.
 */
export function partitionsLeft(state: WayState, domainId: number): number {
  return state.closids - 1 - (state.domains.find(({ id }) => id === domainId)?.partitions.length ?? 0);
}

/**
 * Makes all best-effort partitions of a domain share the unreserved cache ways. This is needed once additional runs
 * (guests) have joined those partitions.
 */
export function shareAll(state: WayState, domainId: number): Plan {
  const before = state.domains.find(({ id }) => id === domainId);
  if (before === undefined) return { state, steps: [] };
  const { domain, steps } = shrinkBestEffort(before);
  const wanted = popCount(allocatableMask(domain));
  const partitions = domain.partitions.map((each) =>
    each.wanted === undefined ? each : { ...each, wanted },
  );
  return { state: withDomain(state, { ...domain, partitions }), steps };
}

/** Transfers a cache partition, or a place in the shared pool, to another run. No mask changes. */
export function transfer(state: WayState, from: string, to: string): WayState {
  const rename = <T extends { readonly id: string }>(each: T): T =>
    each.id === from ? { ...each, id: to } : each;
  const domains = state.domains.map((domain) => ({
    ...domain,
    partitions: domain.partitions.map(rename),
    members: domain.members.map(rename),
  }));
  return { ...state, domains };
}

/**
 * Allocates a partition to a cache-sensitive run. Other runs join the shared pool. If no CLOSID is free, a
 * cache-sensitive run joins the pool too.
 */
export function allocate(state: WayState, request: WayRequest): Outcome<Allocation, Refusal> {
  const domain = state.domains.find(({ id }) => id === request.domain);
  if (domain === undefined) return refuse('UNKNOWN_DOMAIN', `there is no LLC domain ${request.domain}`);
  if (!Number.isInteger(request.ways) || request.ways < 1) {
    return refuse('BAD_WAYS', `${request.ways} is not a valid number of ways`);
  }
  if (state.domains.some((each) => holds(each, request.id))) {
    return refuse('DUPLICATE', `${request.id} holds ways already`);
  }
  const asked = normalizeRequest(domain, request);
  const allocated = isOvercommitted(domain, asked) ? null : allocateIn(state, domain, asked);
  if (allocated !== null && (allocated.ok || allocated.error.code !== 'NO_WAYS')) return allocated;
  const { domain: after, steps } = shrinkBestEffort(domain);
  if (allocated !== null && after === domain && asked.wanted === undefined) return allocated;
  const least = asked.wanted === undefined ? asked : { ...asked, ways: domain.minBits };
  const beside = allocateIn(withDomain(state, after), after, least);
  return beside.ok ? succeed({ ...beside.value, steps: [...steps, ...beside.value.steps] }) : beside;
}

/** Raises `ways` to the minimum mask length, and caps `wanted` at the domain's allocatable ways. */
function normalizeRequest(domain: DomainState, { wanted, ...request }: WayRequest): WayRequest {
  const ways = Math.max(request.ways, domain.minBits);
  return { ...request, ways, ...(wanted && { wanted: Math.min(wanted, popCount(allocatableMask(domain))) }) };
}

function allocateIn(state: WayState, domain: DomainState, request: WayRequest): Outcome<Allocation, Refusal> {
  if (request.sensitive && request.wait !== true && partitionsLeft(state, domain.id) > 0) {
    return allocatePartition(state, domain, request);
  }
  return joinPool(state, domain, request);
}

/**
 * Releases the cache ways of the run `id`, and resizes the shared pool for its remaining members. No other run's
 * partition is moved, and no pool member is given a partition.
 */
export function release(state: WayState, id: string): Plan {
  const domain = state.domains.find((each) => holds(each, id));
  if (domain === undefined) return { state, steps: [] };
  const partition = domain.partitions.find((each) => each.id === id);
  const left: DomainState = {
    ...domain,
    partitions: domain.partitions.filter((each) => each !== partition),
    members: domain.members.filter((member) => member.id !== id),
  };
  const gone = partition && { domain: domain.id, holder: id, from: partition.span, to: null };
  const fitted = settle(left, state.limits);
  const steps = [...(gone ? [gone] : []), ...(fitted?.steps ?? [])];
  return { state: withDomain(state, fitted?.domain ?? left), steps };
}

/**
 * Gives a partition to the run that has waited longest in the shared pool, skipping runs that are in `except` or do
 * not fit. Returns null if there is no such run.
 */
export function promote(state: WayState, except: ReadonlySet<string> = new Set()): Allocation | null {
  const waiting = state.domains
    .filter(({ id }) => partitionsLeft(state, id) > 0)
    .flatMap((domain) =>
      domain.members.filter((member) => member.waiting).map((member) => ({ domain, member })),
    )
    .sort((a, b) => a.member.ticket - b.member.ticket);
  for (const { domain, member } of waiting) {
    if (except.has(member.id)) continue;
    const after = { ...domain, members: domain.members.filter((other) => other !== member) };
    const found = place(after, state.limits, { newcomer: member });
    if (found !== null) return allocation(state, member.id, found);
  }
  return null;
}

/**
 * Returns the most cache ways that one more cache-sensitive run could get now. Without a free CLOSID the run would
 * wait in the pool, and the pool may be able to grow even if no partition fits. If a pool is impossible too, the run's
 * ways are counted but not enforced.
 */
export function largestAllocation(state: WayState, domainId: number): number {
  const domain = state.domains.find(({ id }) => id === domainId);
  if (domain === undefined) return 0;
  for (let ways = unreservedWays(domain, state.limits); ways >= domain.minBits; ways--) {
    if (place(domain, state.limits, { newcomer: { id: '', ways } }) !== null) return ways;
    if (allocate(state, { id: '', domain: domainId, ways, sensitive: true }).ok) return ways;
  }
  return 0;
}

function allocatePartition(
  state: WayState,
  domain: DomainState,
  newcomer: WayRequest,
): Outcome<Allocation, Refusal> {
  const { id, ways } = newcomer;
  const left = unreservedWays(domain, state.limits);
  if (ways > left)
    return refuse('NO_WAYS', `LLC domain ${domain.id} has ${Math.max(0, left)} ways left, not ${ways}`);
  const found = place(domain, state.limits, { newcomer });
  if (found !== null) return succeed(allocation(state, id, found));
  return refuse(
    'NO_WAYS',
    `the ${left} free ways of LLC domain ${domain.id} include no ${ways} contiguous ones`,
  );
}

function joinPool(state: WayState, domain: DomainState, request: WayRequest): Outcome<Allocation, Refusal> {
  if (state.closids < 1) return refuse('NO_CLOSID', 'other programs hold all classes of service');
  const { id, ways, wanted } = request;
  const member: PoolMember = {
    id,
    ways,
    waiting: request.sensitive,
    ticket: state.nextTicket,
    ...(wanted !== undefined && { wanted }),
  };
  const after = { ...domain, members: [...domain.members, member] };
  const insensitive = after.members.filter(({ waiting }) => !waiting).length;
  if (!member.waiting && insensitive > poolCapacity(state.limits)) {
    return refuse('POOL_FULL', `the pool of LLC domain ${domain.id} has ${insensitive - 1} members`);
  }
  const grown = poolDemand(after, state.limits) - poolDemand(domain, state.limits);
  if (grown > unreservedWays(domain, state.limits)) {
    return refuse('NO_WAYS', `LLC domain ${domain.id} has no ways left for its pool to grow by ${grown}`);
  }
  // Move partitions only if the shared pool would otherwise get no cache ways at all.
  const found = settle(after, state.limits) ?? place(after, state.limits, { newcomer: null });
  if (found === null) return refuse('NO_WAYS', `LLC domain ${domain.id} has no contiguous ways for a pool`);
  return succeed(allocation({ ...state, nextTicket: state.nextTicket + 1 }, id, found));
}

function holds(domain: DomainState, id: string): boolean {
  return domain.partitions.some((each) => each.id === id) || domain.members.some((each) => each.id === id);
}

function allocation(state: WayState, id: string, { domain, steps, span }: Placement): Allocation {
  return { state: withDomain(state, domain), steps, id, span };
}

export function withDomain(state: WayState, domain: DomainState): WayState {
  return { ...state, domains: state.domains.map((each) => (each.id === domain.id ? domain : each)) };
}

function refuse(code: Refusal['code'], message: string): Outcome<never, Refusal> {
  return fail({ code, message });
}
