/**
 * Exclusive cache ways for functions with a slowdown limit: one guarantee record on each LLC domain where the function
 * has a block of processes. A record exists only while its ways are predicted to meet the target for one call at a
 * time. The guarantee grows for concurrent calls as far as the domain allows. A new master starts from the records,
 * and learns the load again.
 */
import { supports } from '../../../protocols/schema/features.ts';
import {
  type FunctionUse,
  type Instance,
  isGuarantee,
  processesOf,
} from '../../../protocols/schema/instance.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Logger, Random } from '../../lib/ports.ts';
import { type DomainOffer, keyOf } from '../../scheduler/capacity/offers.ts';
import type { StateStore } from '../../state/state-store.ts';
import { predictedSize } from '../functions/input-size.ts';
import type { Demands } from '../runs/demands.ts';
import type { SchedulingLoop } from '../runs/scheduling-loop.ts';
import type { WayPlanner } from '../sizing/way-planner.ts';
import { CallEvidence, type CallEvidenceDependencies } from './guarantee-evidence.ts';
import { type Forecast, GuaranteePlan, PEAK_MS } from './guarantee-plan.ts';
import { exclusiveRoom, neededWays, RecentPeak } from './guarantee-sizing.ts';
import type { InstanceLedger } from './ledger.ts';

/** A function that has had no calls for this long loses its guaranteed cache ways if a run waits for those ways. */
export const IDLE_MS = 10_000;
/** A cache guarantee that was withdrawn is not created again for this long. */
export const WITHDRAWN_MS = 10_000;
/** A cache guarantee shrinks no sooner than this after its last change, or after an election. */
export const SHRINK_AFTER_MS = 5_000;
/** If a guarantee plan was not reviewed for this long, the plan's function has no processes left on the domain. */
const STALE_MS = 2_000;

export interface GuaranteesDependencies extends CallEvidenceDependencies {
  readonly stateStore: StateStore;
  readonly ledger: Pick<InstanceLedger, 'ofTask' | 'create' | 'update' | 'isChanging'>;
  readonly demands: Pick<Demands, 'isOverQuota'>;
  readonly domains: () => readonly DomainOffer[];
  readonly planner: Pick<WayPlanner, 'expected'>;
  readonly scheduler: Pick<SchedulingLoop, 'wayRoom' | 'awaitsWays'>;
  readonly term: () => number;
  readonly random: Random;
  readonly logger: Logger;
}

/** One function on one domain, in one review. */
interface Subject {
  readonly task: Task;
  readonly spec: RunSpec;
  readonly domain: DomainOffer;
  readonly processes: number;
  readonly record: Instance | undefined;
}

export class Guarantees {
  readonly #deps: GuaranteesDependencies;
  readonly #evidence: CallEvidence;
  /** The plans, by domain and then by task. */
  readonly #plans = new Map<string, Map<string, GuaranteePlan>>();
  /** The recent peak of the input size, by task. */
  readonly #sizes = new Map<string, RecentPeak>();
  #sweepAtMs = 0;

  constructor(dependencies: GuaranteesDependencies) {
    this.#deps = dependencies;
    this.#evidence = new CallEvidence(dependencies);
  }

  /**
   * Creates, resizes or withdraws a function's cache guarantees.
   * @param spec the function's typical call
   */
  review(task: Task, spec: RunSpec): void {
    const { ledger, domains } = this.#deps;
    const records = ledger.ofTask(task.id);
    const hasTarget = this.#targetOf(task) !== null;
    if (!hasTarget && !records.some(isGuarantee)) return;
    this.#sweep();
    if (spec.sizeGuess === undefined) this.#sawSize(task.id, spec.inputSize);
    for (const [key, own] of Map.groupBy(records, ({ assignment }) => keyOf(assignment))) {
      const record = own.find(isGuarantee);
      if (record !== undefined && (record.state === 'draining' || ledger.isChanging(record))) continue;
      const processes = own.reduce(
        (sum, each) => sum + (each.state === 'draining' ? 0 : processesOf(each)),
        0,
      );
      // Changing one guarantee record changes the free capacity, so the domains' offers are read again in each
      // iteration.
      const domain = domains().find((each) => keyOf(each) === key);
      if (!hasTarget || processes === 0 || domain?.isPartitioned === false) this.#drain(record);
      else if (domain !== undefined) this.#maintain({ task, spec, domain, processes, record });
    }
  }

  /**
   * The placement cost of a domain: 0 if the function has no slowdown target, or if its cache guarantee exists or fits
   * on the domain; else 1.
   */
  cost(task: Task, spec: RunSpec, domain: DomainOffer): number {
    if (this.#targetOf(task) === null || this.#recordOn(task, domain) !== undefined) return 0;
    const forecast = domain.isPartitioned === false ? null : this.#forecast(task, spec, domain);
    return forecast !== null && forecast.needed <= this.#availableWays(task, domain, 0) ? 0 : 1;
  }

  /**
   * How many processes may compute at once on the domain without missing the slowdown target. If no cache guarantee is
   * possible on the domain, this is the domain's number of CPUs.
   */
  coveredCpus(task: Task, spec: RunSpec, domain: DomainOffer): number {
    if (this.#targetOf(task) === null || domain.isPartitioned === false) return domain.cpus;
    const forecast = this.#forecast(task, spec, domain);
    if (forecast === null) return domain.cpus;
    const availableWays = this.#availableWays(
      task,
      domain,
      this.#recordOn(task, domain)?.assignment.ways ?? 0,
    );
    return Math.min(domain.cpus, Math.floor(availableWays / forecast.needed)) || domain.cpus;
  }

  observe(from: NodeId, uses: readonly FunctionUse[]): void {
    for (const use of uses) {
      const plan = this.#plans.get(keyOf({ node: from, domain: use.domain }))?.get(use.taskId);
      if (plan !== undefined) this.#learn(plan, use);
      this.#evidence.add(from, use, plan?.isSerial === true);
    }
    this.#evidence.commit();
  }

  #learn(plan: GuaranteePlan, use: FunctionUse): void {
    const { stateStore, clock } = this.#deps;
    const profiles = stateStore.profiles(use.taskId);
    const samples = use.samples.map((each) => ({
      ...each,
      inputSize: predictedSize(profiles, each.inputSize),
    }));
    for (const { inputSize } of samples) if (inputSize !== null) this.#sawSize(use.taskId, inputSize);
    plan.observe(use.cpus, samples, clock.monotonicMs());
  }

  #maintain(subject: Subject): void {
    const { logger, clock } = this.#deps;
    const { task, domain, record } = subject;
    const nowMs = clock.monotonicMs();
    const plan = this.#planOf(task.id, domain, nowMs);
    plan.unmetWays = 0;
    if (record === undefined && nowMs < plan.notBeforeMs) return;
    const wasShort = plan.isShort;
    const reason = this.#resize(subject, plan, nowMs);
    if (reason !== null && record !== undefined) {
      plan.notBeforeMs = nowMs + WITHDRAWN_MS;
      this.#drain(record);
    }
    const where = { function: task.name, node: domain.node, domain: domain.domain };
    if (reason !== null && reason !== plan.obstacle) logger.warn({ ...where, reason }, 'no cache guarantee');
    if (plan.isShort && !wasShort) logger.warn(where, 'cache guarantee too small for concurrent calls');
    plan.obstacle = reason;
  }

  /** Creates or resizes the guarantee record. Returns the reason if the function must have no record, or else null. */
  #resize(subject: Subject, plan: GuaranteePlan, nowMs: number): string | null {
    const { demands, scheduler } = this.#deps;
    const { task, spec, domain, processes, record } = subject;
    const forecast = this.#forecast(task, spec, domain);
    if (forecast === null) return 'it has no cache curve, or no partition is predicted to meet its target';
    if (demands.isOverQuota(task)) return 'its tenant is over its quota';
    if (nowMs - plan.calledAtMs >= IDLE_MS && scheduler.awaitsWays(domain))
      return 'it is idle, and a run waits for its ways';
    const held = record?.assignment.ways ?? 0;
    const wanted = plan.wantedWays(forecast, domain, processes, nowMs);
    const least = Math.min(wanted, forecast.needed);
    const availableWays = this.#availableWays(task, domain, held);
    if (availableWays < least) {
      if (least <= (scheduler.wayRoom(tenantOf(task))?.free ?? least)) plan.unmetWays = least;
      return 'too few ways or CLOSIDs are left';
    }
    // Cache ways beyond the need of one process are given to other functions that would otherwise get no guarantee.
    const most = Math.max(least, availableWays - this.#unmetOn(domain, availableWays - least, nowMs));
    const isSettling = nowMs - plan.changedAtMs < SHRINK_AFTER_MS;
    const ways = Math.min(most, isSettling ? Math.max(held, wanted) : wanted);
    plan.granted(ways, forecast, domain);
    if (ways !== held) {
      plan.changedAtMs = nowMs;
      this.#put(subject, forecast, ways);
    }
    return null;
  }

  #recordOn(task: Task, domain: DomainOffer): Instance | undefined {
    return this.#deps.ledger
      .ofTask(task.id)
      .find(
        (each) => isGuarantee(each) && each.state !== 'draining' && keyOf(each.assignment) === keyOf(domain),
      );
  }

  #drain(record: Instance | undefined): void {
    if (record !== undefined) void this.#deps.ledger.update(record, { state: 'draining' });
  }

  #put({ spec: typical, domain, record }: Subject, { inputSize }: Forecast, ways: number): void {
    const { ledger, term, clock, random } = this.#deps;
    const atMs = clock.nowMs();
    const { id, createdAtMs } = record?.spec ?? { id: random.id(), createdAtMs: atMs };
    const { needs: _needs, yields: _yields, sizeGuess: _guess, concurrency: _concurrency, ...call } = typical;
    const fields = {
      spec: { ...call, id, createdAtMs, inputSize, ways, sensitive: true, choice: null },
      assignment: { node: domain.node, domain: domain.domain, ways, cpus: 0, term: term(), attempt: 1, atMs },
      state: 'active',
      isAllocated: true,
      processes: 0,
    } as const;
    void (record === undefined ? ledger.create(fields) : ledger.update(record, fields));
  }

  #targetOf({ settings }: Task): number | null {
    return supports(this.#deps.stateStore.featureLevel, 'callGuarantees')
      ? (settings?.maxSlowdown ?? null)
      : null;
  }

  /**
   * Predicts the cache ways for the largest recent input size, or else for the largest benchmarked size. Returns null
   * if there is no curve that meets the slowdown target.
   */
  #forecast(task: Task, spec: RunSpec, domain: DomainOffer): Forecast | null {
    const { stateStore, planner, clock } = this.#deps;
    const profiles = stateStore.profiles(task.id);
    const sampled =
      this.#sizes.get(task.id)?.at(clock.monotonicMs()) ?? (spec.sizeGuess ? null : spec.inputSize);
    const inputSize =
      predictedSize(profiles, sampled) ?? Math.max(0, ...profiles.map((each) => each.inputSize));
    const curve = planner.expected(
      { taskId: task.id, command: spec.command, inputSize },
      domain,
    )?.predictedCurve;
    const maxSlowdown = this.#targetOf(task);
    if (curve === undefined || maxSlowdown === null) return null;
    const needed = neededWays(curve, domain, maxSlowdown);
    return needed === null ? null : { curve, inputSize, maxSlowdown, needed };
  }

  #availableWays(task: Task, domain: DomainOffer, held: number): number {
    const free = this.#deps.scheduler.wayRoom(tenantOf(task))?.free ?? Number.POSITIVE_INFINITY;
    return Math.min(exclusiveRoom(domain, held), held + free);
  }

  /**
   * Returns how many cache ways other functions wait for on the domain, counting only needs that `spare` ways could
   * meet.
   */
  #unmetOn(domain: DomainOffer, spare: number, nowMs: number): number {
    let unmet = 0;
    for (const { unmetWays, reviewedAtMs } of this.#plans.get(keyOf(domain))?.values() ?? [])
      if (nowMs - reviewedAtMs < STALE_MS && unmet + unmetWays <= spare) unmet += unmetWays;
    return unmet;
  }

  #planOf(taskId: string, domain: DomainOffer, nowMs: number): GuaranteePlan {
    const plans = this.#plans.get(keyOf(domain)) ?? new Map<string, GuaranteePlan>();
    const plan = plans.get(taskId) ?? new GuaranteePlan(nowMs);
    this.#plans.set(keyOf(domain), plans.set(taskId, plan));
    plan.reviewedAtMs = nowMs;
    return plan;
  }

  #sawSize(taskId: string, inputSize: number): void {
    const peak = this.#sizes.get(taskId) ?? new RecentPeak(PEAK_MS);
    this.#sizes.set(taskId, peak);
    peak.add(inputSize, this.#deps.clock.monotonicMs());
  }

  #sweep(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + PEAK_MS;
    for (const [taskId, peak] of this.#sizes) if (peak.at(nowMs) === null) this.#sizes.delete(taskId);
    for (const [key, plans] of this.#plans) {
      for (const [taskId, plan] of plans) if (nowMs - plan.reviewedAtMs > PEAK_MS) plans.delete(taskId);
      if (plans.size === 0) this.#plans.delete(key);
    }
  }
}
