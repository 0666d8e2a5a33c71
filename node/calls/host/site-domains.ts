/** The LLC domains on which one site may run its processes: their cache classes, and the choice among them. */
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { extraWaysFor } from '../../llc/classes/claim.ts';
import { SLEEP_POLL_MS, SleepingCalls } from '../../llc/classes/sleeping-calls.ts';
import type {
  CallSpan,
  ClassMember,
  ClassRequest,
  GuaranteeRoom,
  Occupant,
} from '../../llc/classes/types.ts';
import type { Partitions } from '../../llc/partitions/types.ts';
import type { LlcDomain } from '../../llc/types.ts';
import type { Workload } from '../../worker/workload.ts';
import {
  type CallProfile,
  cheapest,
  type DomainOption,
  type Measured,
  profileOf,
  Spreader,
} from './domain-choice.ts';
import type { DomainLoad, DomainLoads } from './domain-loads.ts';

export interface SiteDomainsDependencies {
  readonly partitions: Pick<Partitions, 'joinClass' | 'sharedWays'>;
  readonly loads: DomainLoads;
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
}

/** A call on a domain. The caller ends the span, and then calls `leave` once. */
export interface Stay {
  /** Counts the stay as this share of a call from now on. Do not call this after `leave`. */
  readonly weigh: (share: number) => void;
  readonly span: CallSpan | Promise<CallSpan>;
  readonly leave: Cancel;
}

/** The part of a handler process that shows whether its call sleeps. */
export interface CallingProcess {
  readonly resident: {
    readonly priority?: { isComputing(): boolean } | null | undefined;
    sample(): { readonly cpuMs: number } | null;
  } | null;
}

/** One function on one domain. It joins its cache class there on first use. */
export class SiteDomain implements DomainOption {
  readonly id: number;
  readonly cpuList: readonly number[];
  readonly cpus: number;
  readonly ways: number;
  readonly load: DomainLoad;
  readonly #partitions: SiteDomainsDependencies['partitions'];
  #workload: Workload;
  #member: ClassMember | null = null;

  constructor(
    workload: Workload,
    { id, cpus, ways }: LlcDomain,
    { partitions, loads }: SiteDomainsDependencies,
  ) {
    this.id = id;
    this.cpuList = cpus;
    this.cpus = Math.max(1, cpus.length);
    this.ways = ways;
    this.load = loads.of(id);
    this.#partitions = partitions;
    this.#workload = workload;
  }

  /** The workload from which processes start on this domain. */
  get workload(): Workload {
    return { ...this.#workload, domain: this.id };
  }

  get member(): ClassMember {
    this.#member ??= this.#partitions.joinClass(classRequest(this.workload));
    return this.#member;
  }

  get sharedWays(): number {
    return this.#partitions.sharedWays(this.id) ?? this.ways;
  }

  get room(): GuaranteeRoom | null {
    return this.#workload.policy.guaranteedWays === undefined ? null : this.member.room;
  }

  update(workload: Workload): void {
    this.#workload = workload;
    void this.#member?.update(classRequest(this.workload));
  }

  async close(): Promise<void> {
    await this.#member?.close();
  }
}

export class SiteDomains {
  readonly all: readonly SiteDomain[];
  /** The number of CPUs in all domains. */
  readonly cpus: number;
  readonly #deps: SiteDomainsDependencies;
  /** The domain of the latest call. */
  latest: SiteDomain;
  /** The most exclusive ways that the site's calls may have at once, on all domains together. */
  mostWays = Number.POSITIVE_INFINITY;
  readonly #occupants = new Map<object, Occupant & { calls: number }>();
  readonly #spreader = new Spreader();
  readonly #sleeping: SleepingCalls;
  /** The site's own part of the domains' loads. */
  readonly #own = { stays: 0, cpus: 0 };
  #workload: Workload;
  #measured: Measured = { cpuShare: null, callMs: 0, startMs: 0 };
  #profile: CallProfile;

  /** @param domains at least one. Ties go to the domain of `workload`, and then to the following ones. */
  constructor(workload: Workload, domains: readonly LlcDomain[], dependencies: SiteDomainsDependencies) {
    const home = Math.max(
      0,
      domains.findIndex(({ id }) => id === workload.domain),
    );
    this.all = [...domains.slice(home), ...domains.slice(0, home)].map(
      (each) => new SiteDomain(workload, each, dependencies),
    );
    this.cpus = domains.reduce((sum, { cpus }) => sum + cpus.length, 0);
    this.latest = this.all[0] as SiteDomain;
    this.#deps = dependencies;
    this.#sleeping = new SleepingCalls(dependencies.clock);
    this.#workload = workload;
    this.#profile = this.#profileOf(this.#measured);
  }

  at(id: number): SiteDomain {
    return this.all.find((each) => each.id === id) ?? (this.all[0] as SiteDomain);
  }

  update(workload: Workload): void {
    this.#workload = workload;
    for (const each of this.all) each.update(workload);
    this.measured(this.#measured);
  }

  /** It stays the same object until the next update, which the observer relies on. */
  get workload(): Workload {
    return this.#workload;
  }

  measured(estimate: Measured): void {
    this.#measured = estimate;
    this.#profile = this.#profileOf(estimate);
  }

  /**
   * The CPUs that the site may fill with processes: those that others leave free, but at least its fair share. While the
   * CPUs are full, another process serves no more calls, and loading it takes CPU time from those that wait.
   */
  get cpusLeft(): number {
    const othersCpus = this.all.reduce((sum, { load }) => sum + load.cpus, -this.#own.cpus);
    return Math.max(this.cpus - Math.max(0, othersCpus), this.cpus * this.#deps.loads.shareOf(this));
  }

  /** The best domain for a new process. */
  forStart(): SiteDomain {
    this.#deps.loads.refresh();
    return cheapest(this.all, this.#profile) as SiteDomain;
  }

  /**
   * Chooses the domain for a call. `spreadTo` is a domain that would serve later calls so much better that it should
   * get a process.
   * @param warm the domains with a process that can take the call; at least one
   */
  choose(warm: { has(id: number): boolean }): {
    readonly domain: SiteDomain;
    readonly spreadTo: SiteDomain | null;
  } {
    const { loads, clock } = this.#deps;
    loads.refresh();
    const domain = cheapest(
      this.all.filter(({ id }) => warm.has(id)),
      this.#profile,
    ) as SiteDomain;
    return { domain, spreadTo: this.#spreader.review(domain, this.all, this.#profile, clock.monotonicMs()) };
  }

  /**
   * Counts a call of `process` in the domain's load and in its cache class.
   * @param isLoading whether the process is loading its handler instead, which takes a whole CPU
   */
  enter(domain: SiteDomain, process: object, isLoading = false): Stay {
    const { guaranteedWays } = this.#workload.policy;
    let uncount = this.#count(domain, isLoading ? { ...this.#profile, cpus: 1 } : this.#profile);
    const leave = (): void => uncount();
    const weigh = (share: number): void => {
      uncount();
      uncount = this.#count(domain, { ...this.#profile, cpus: share * this.#profile.cpus, callMs: 0 });
    };
    if (!isLoading) this.latest = domain;
    if (guaranteedWays === undefined) return { span: domain.member.beginCall(), leave, weigh };
    const occupant = this.#occupants.get(process) ?? {
      mostWays: this.#allowed(guaranteedWays),
      extraWays: extraWaysFor(guaranteedWays, this.#workload.policy, this.#deps.loads.isSaturated(domain.id)),
      calls: 0,
    };
    this.#occupants.set(process, occupant);
    occupant.calls += 1;
    return {
      span: domain.member.beginCall(occupant),
      weigh,
      leave: () => {
        leave();
        if (--occupant.calls === 0) this.#occupants.delete(process);
      },
    };
  }

  /** Like `enter`, for a single call, which may return its guaranteed ways while it sleeps. */
  enterCall(domain: SiteDomain, process: CallingProcess): Stay {
    const stay = this.enter(domain, process);
    const occupant = this.#occupants.get(process);
    if (occupant === undefined || domain.room === null) return stay;
    const watch = (span: CallSpan): CallSpan =>
      this.#sleeping.watch(span, {
        member: domain.member,
        occupant,
        isComputing: () => process.resident?.priority?.isComputing() ?? true,
        cpuMs: () => process.resident?.sample()?.cpuMs ?? Number.NaN,
        squeezesOthers: () => 2 * domain.sharedWays < domain.ways && this.#deps.loads.isShared(domain.id),
        isSaturated: () => this.#deps.loads.isSaturated(domain.id),
      });
    return { ...stay, span: stay.span instanceof Promise ? stay.span.then(watch) : watch(stay.span) };
  }

  get hasGuaranteedWays(): boolean {
    return this.latest.room !== null;
  }

  get ways(): HostLoad['ways'] {
    if (!this.hasGuaranteedWays) return undefined;
    return {
      need: this.#profile.neededWays,
      used: sumOf(this.all, ({ ways, room }) => Math.max(0, Math.ceil(ways - (room?.freeWays ?? 0)))),
      all: sumOf(this.all, ({ ways }) => ways),
    };
  }

  /** Whether calls have guaranteed ways and wait long enough to return them. A lent process could not do that. */
  get sleepsOnWays(): boolean {
    const { cpus, callMs } = this.#profile;
    return (1 - cpus) * callMs >= 2 * SLEEP_POLL_MS && this.hasGuaranteedWays;
  }

  #count(domain: SiteDomain, weight: CallProfile): Cancel {
    const { loads } = this.#deps;
    const own = this.#own;
    const leave = loads.enter(domain.id, weight, weight.neededWays > 0);
    own.cpus += weight.cpus;
    if (own.stays++ === 0) loads.busySites.set(this, this.#workload);
    return () => {
      leave();
      own.cpus = --own.stays === 0 ? 0 : own.cpus - weight.cpus;
      if (own.stays === 0) loads.busySites.delete(this);
    };
  }

  /** The ways that the tenant's limit leaves for one more busy process. */
  #allowed(need: number): number {
    if (!Number.isFinite(this.mostWays)) return this.mostWays;
    const left = this.#occupants
      .values()
      .reduce((sum, { mostWays }) => sum - Math.min(need, mostWays), this.mostWays);
    return Math.max(0, Math.min(need, left));
  }

  async close(): Promise<void> {
    this.#sleeping.stop();
    await Promise.all(this.all.map((each) => each.close()));
  }

  #profileOf(measured: Measured): CallProfile {
    return profileOf(this.#workload.policy, this.latest.room !== null, measured);
  }
}

function classRequest({ taskId, domain, policy, job }: Workload): ClassRequest {
  const { tenant, guaranteedWays } = policy;
  const guarantee =
    guaranteedWays === undefined ? null : { tenant: tenant?.name ?? '', ways: guaranteedWays };
  // Workers stay out of the class of their function's calls.
  return { taskId: job.kind === 'worker' ? `${taskId}-workers` : taskId, domain, guarantee };
}
