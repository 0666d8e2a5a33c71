/**
 * Allocates the ways of the last-level cache (LLC). Each function is pure: it maps a state and a request to a new
 * state and the mask writes that produce that state. A fragmented domain is compacted rather than refusing a request,
 * unless no safe order of moves exists.
 */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { popCount } from '../masks.ts';
import { allocatableMask, holdersOf, nominalSpan, unreservedWays } from './domain.ts';
import { place, type SpanPlacement, settle } from './place.ts';
import { hasMemberYielded, poolCapacity, poolDemand } from './pool.ts';
import {
  type Allocation,
  type AllocationPlan,
  DEFAULT_POOL_LIMITS,
  type DomainState,
  type PoolLimits,
  type PoolMember,
  type Refusal,
  type WayRequest,
  type WayState,
  type YieldedPartition,
} from './types.ts';
import { isOvercommitted, reclaim } from './yielding.ts';

export function openWays(
  closids: number,
  domains: readonly DomainState[],
  limits: PoolLimits = DEFAULT_POOL_LIMITS,
): WayState {
  return { closids, limits, nextArrival: 1, domains };
}

/** The CLOSIDs for partitions. One is reserved for the shared pool, unless that would leave none. */
export const partitionClosids = ({ closids }: WayState): number => (closids > 1 ? closids - 1 : closids);

/** Returns how many more partitions the domain has CLOSIDs for. Each CLOSID has a mask in every domain. */
export function partitionsLeft(state: WayState, domainId: number): number {
  const domain = state.domains.find(({ id }) => id === domainId);
  return (
    partitionClosids(state) - (domain === undefined ? 0 : domain.partitions.length + domain.yielded.length)
  );
}

/**
 * Makes all best-effort partitions of a domain share the unreserved cache ways. This is needed once additional runs
 * (guests) have joined those partitions.
 */
export function shareAll(state: WayState, domainId: number): AllocationPlan {
  const before = state.domains.find(({ id }) => id === domainId);
  if (before === undefined) return { state, steps: [] };
  const { domain, steps } = reclaim(before, state.limits);
  const wanted = popCount(allocatableMask(domain));
  const yielded = domain.yielded.map(({ id }) => ({ id, wanted }));
  return { state: withDomain(state, { ...domain, yielded }), steps };
}

/** Transfers a cache partition to another run. No mask changes. */
export function transfer(state: WayState, from: string, to: string): WayState {
  const rename = <T extends { readonly id: string }>(each: T): T =>
    each.id === from ? { ...each, id: to } : each;
  const domains = state.domains.map((domain) => ({
    ...domain,
    partitions: domain.partitions.map(rename),
    yielded: domain.yielded.map(rename),
  }));
  return { ...state, domains };
}

/**
 * Allocates a partition to a cache-sensitive run. Other runs join the shared pool. If no CLOSID is free, a
 * cache-sensitive run joins the pool too. If the free ways do not suffice, all best-effort work of the domain yields.
 */
export function allocate(state: WayState, request: WayRequest): Outcome<Allocation, Refusal> {
  const domain = state.domains.find(({ id }) => id === request.domain);
  if (domain === undefined) return refuse('UNKNOWN_DOMAIN', `there is no LLC domain ${request.domain}`);
  if (!Number.isInteger(request.ways) || request.ways < 1) {
    return refuse('BAD_WAYS', `${request.ways} is not a valid number of ways`);
  }
  if (state.domains.some((each) => holdersOf(each).includes(request.id))) {
    return refuse('DUPLICATE', `${request.id} holds ways already`);
  }
  const asked = normalizeRequest(domain, request);
  const allocated = isOvercommitted(domain, asked) ? null : allocateIn(state, domain, asked);
  if (allocated !== null && (allocated.ok || allocated.error.code !== 'NO_WAYS')) return allocated;
  const { domain: after, steps } = reclaim(domain, state.limits);
  const { id, wanted } = asked;
  const beside =
    wanted !== undefined && getsPartition(state, asked)
      ? succeed(addYielded(state, after, { id, wanted }))
      : allocateIn(state, after, asked, true);
  return beside.ok ? succeed({ ...beside.value, steps: [...steps, ...beside.value.steps] }) : beside;
}

/** Raises `ways` to the minimum mask length, and caps `wanted` at the domain's allocatable ways. */
function normalizeRequest(domain: DomainState, { wanted, ...request }: WayRequest): WayRequest {
  const ways = Math.max(request.ways, domain.minBits);
  return { ...request, ways, ...(wanted && { wanted: Math.min(wanted, popCount(allocatableMask(domain))) }) };
}

const getsPartition = (state: WayState, { sensitive, wait, domain }: WayRequest): boolean =>
  sensitive && wait !== true && partitionsLeft(state, domain) > 0;

function allocateIn(
  state: WayState,
  domain: DomainState,
  request: WayRequest,
  isScarce = domain.yielded.length > 0,
): Outcome<Allocation, Refusal> {
  return getsPartition(state, request)
    ? allocatePartition(state, domain, request)
    : joinPool(state, domain, request, isScarce);
}

function addYielded(state: WayState, domain: DomainState, newcomer: YieldedPartition): Allocation {
  const { id, reserve, yielded } = domain;
  return allocation(state, newcomer.id, {
    domain: { ...domain, yielded: [...yielded, newcomer] },
    steps: [{ domain: id, holder: newcomer.id, from: null, to: reserve }],
    span: reserve,
  });
}

/**
 * Releases the cache ways of the run `id`, and resizes the shared pool for its remaining members. No other run's
 * partition is moved, and no pool member is given a partition.
 */
export function release(state: WayState, id: string): AllocationPlan {
  const domain = state.domains.find((each) => holdersOf(each).includes(id));
  if (domain === undefined) return { state, steps: [] };
  const from = nominalSpan(domain, id);
  const left: DomainState = {
    ...domain,
    partitions: domain.partitions.filter((each) => each.id !== id),
    yielded: domain.yielded.filter((each) => each.id !== id),
    members: domain.members.filter((member) => member.id !== id),
  };
  const gone = from && { domain: domain.id, holder: id, from, to: null };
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
    .sort((a, b) => a.member.arrival - b.member.arrival);
  for (const { domain, member } of waiting) {
    if (except.has(member.id)) continue;
    // The ways of a member that has yielded may belong to other runs by now.
    if (hasMemberYielded(domain, member) && member.ways > unreservedWays(domain, state.limits)) continue;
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

/**
 * Adds a member to the pool. The pool yields while ways are scarce or it has too many members. Otherwise it gets ways
 * of its own, also if it had yielded before.
 */
function joinPool(
  state: WayState,
  domain: DomainState,
  { id, ways, wanted, sensitive }: WayRequest,
  isScarce: boolean,
): Outcome<Allocation, Refusal> {
  const { closids, limits, nextArrival } = state;
  if (closids === partitionClosids(state))
    return refuse('NO_CLOSID', 'other programs leave no class of service (CLOSID) for the shared pool');
  const member: PoolMember = {
    id,
    ways,
    waiting: sensitive,
    arrival: nextArrival,
    ...(wanted !== undefined && { wanted }),
  };
  const members = [...domain.members, member];
  const hasPoolYielded = isScarce || members.filter(({ waiting }) => !waiting).length > poolCapacity(limits);
  const after = { ...domain, members, hasPoolYielded };
  const grown = poolDemand(after, limits) - poolDemand(domain, limits);
  if (grown > Math.max(0, unreservedWays(domain, limits))) {
    return refuse('NO_WAYS', `LLC domain ${domain.id} has no ways left for its pool to grow by ${grown}`);
  }
  // Move partitions only if the shared pool would otherwise get no cache ways at all.
  const found = settle(after, limits) ?? place(after, limits, { newcomer: null });
  if (found === null) return refuse('NO_WAYS', `LLC domain ${domain.id} has no contiguous ways for a pool`);
  // The pool's group may be new, and the kernel gives a new group all unused ways. It needs a write even without ways.
  const isUnwritten = domain.members.length === 0 && found.domain.pool === null;
  const steps = isUnwritten ? [{ domain: domain.id, holder: null, from: null, to: null }] : found.steps;
  return succeed(allocation({ ...state, nextArrival: nextArrival + 1 }, id, { ...found, steps }));
}

function allocation(state: WayState, id: string, { domain, steps, span }: SpanPlacement): Allocation {
  return { state: withDomain(state, domain), steps, id, span };
}

export function withDomain(state: WayState, domain: DomainState): WayState {
  return { ...state, domains: state.domains.map((each) => (each.id === domain.id ? domain : each)) };
}

function refuse(code: Refusal['code'], message: string): Outcome<never, Refusal> {
  return fail({ code, message });
}
