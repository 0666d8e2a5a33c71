/**
 * Decides which live work is sampled, and when. Deterministic, given a clock, randomness and a sampler.
 *
 * Work marks its series as active. Each round starts a sample for the most deserving series that is due: in one of its
 * processes, or in the next run if its runs are too short to meet a round. A sample of an idle process waits for work.
 * A sample can span calls of several input sizes, and is reported for the largest of them.
 */
import { sampleOfBriefProgram } from '../../../predictor/observed/sampling.ts';
import { bytesOf, MIN_SAMPLES, summarize } from '../../../predictor/observed/summary.ts';
import {
  type Footprint,
  type FootprintSample,
  type ReportedSample,
  seriesKey,
} from '../../../protocols/schema/observation.ts';
import type { ProgramUsage } from '../../../protocols/schema/run.ts';
import { DEFAULT_TENANT, topTenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Random } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { ManagedProcess } from '../isolation/priority/managed-process.ts';
import type { PriorityPolicy } from '../isolation/priority/types.ts';
import type { Workload } from '../workload.ts';
import { CallSizes } from './call-sizes.ts';
import { BUDGETS, SampleBudget } from './sample-budget.ts';
import { Series } from './series.ts';
import { describesFunction, subjectOf } from './subject.ts';
import type { CountCacheUse, ObservedProcess, PendingSample, Sampler } from './types.ts';

export const ROUND_MS = 250;
/** A sample ends this long after its series first had work. */
export const SAMPLE_MS = { learning: 1000, routine: 5000 };
export const MAX_SERIES = 8192;
/** Later work wakes the sampler this seldom, so that a high call rate sends it few messages. */
const WAKE_GROWTH = 1.5;
/** A sample is paid for when it ends, but this much at its start, so that not all series start at once. */
const ADVANCE_MS = 3;
/** The share of the budget that a sample must leave for more urgent ones. */
const RESERVE = { routine: 0, target: 0.1, first: 0.3, learning: 0.5 };

export interface Program {
  /** Returns the process whose descendants include all of the program. */
  readonly root: () => number;
  readonly priority: Pick<ManagedProcess, 'work' | 'busyCpus' | 'follow'>;
  /** Whether the process exists for a single run, so that its totals describe that run. */
  readonly isOneRun: boolean;
}

export interface WatchedProgram extends ObservedProcess {
  end(usage?: ProgramUsage): void;
}

export interface ObserverDependencies {
  readonly isEnabled: () => boolean;
  readonly sampler: Sampler;
  readonly countCacheUse?: CountCacheUse | undefined;
  readonly report: (sample: ReportedSample) => void;
  /** Returns the workload's policy, corrected by what this node has observed of it. */
  readonly correct: (workload: Workload, footprint: Footprint) => PriorityPolicy;
  readonly clock: Clock;
  readonly random: Pick<Random, 'next'>;
}

/** A process, with its latest work. */
interface Member extends Program {
  readonly workload: Workload;
  readonly inputSize: number;
  readonly group: Group;
  readonly life: { readonly sizes: CallSizes; wasSampled: boolean; usage?: ProgramUsage | undefined };
}

/** A series and its processes. */
interface Group {
  readonly series: Series;
  readonly tenant: string;
  readonly members: Set<Member>;
  latest: Member | null;
  hasTarget: boolean;
  /** The duration of its last process, within which the sample of the next one starts. */
  lifetimeMs: number;
  /** The budget that pays for its latest sample. */
  budget: SampleBudget;
  sampling: OpenSample | 'next-run' | null;
}

interface OpenSample {
  readonly member: Member;
  readonly pending: PendingSample;
  workedAtMs: number | null;
  wakeAtMs: number;
}

const reserveFor = ({ series, hasTarget }: Group): number => {
  if (!series.isLearning) return RESERVE.routine;
  return hasTarget ? RESERVE.target : series.samples.length < MIN_SAMPLES ? RESERVE.first : RESERVE.learning;
};

const hasWork = ({ priority }: Member): boolean => priority.work !== null;

const openSampleOf = ({ group: { sampling }, life }: Member): OpenSample | null =>
  sampling !== 'next-run' && sampling?.member.life === life ? sampling : null;

/** A series is finished before another is begun, because too few samples predict nothing. Busy ones matter most. */
const urgencyOf = ({ series: { samples }, latest }: Group): number =>
  samples.length < MIN_SAMPLES ? 2 * samples.length + Number(latest !== null && hasWork(latest)) : 0;

function mostDeserving(due: readonly Group[], budget: SampleBudget): Group | undefined {
  const firsts = [...Map.groupBy(due, ({ tenant }) => tenant).values()].map((own) =>
    own.reduce((a, b) => ((reserveFor(a) - reserveFor(b) || urgencyOf(b) - urgencyOf(a)) <= 0 ? a : b)),
  );
  return firsts
    .filter((group) => budget.allows(group.tenant, reserveFor(group)))
    .sort((a, b) => budget.spentMs(a.tenant) - budget.spentMs(b.tenant))[0];
}

export class Observer {
  readonly #deps: ObserverDependencies;
  readonly #budgets: Readonly<Record<keyof typeof BUDGETS, SampleBudget>>;
  readonly #active = new Set<Group>();
  readonly #groups = new TenantLru<string, Group>(MAX_SERIES, (group) => this.#active.delete(group));
  #competitors = 1;
  #timer: Cancel | null = null;
  #isStopped = false;

  constructor(dependencies: ObserverDependencies) {
    this.#deps = dependencies;
    const { clock } = dependencies;
    this.#budgets = {
      learning: new SampleBudget(BUDGETS.learning, clock),
      routine: new SampleBudget(BUDGETS.routine, clock),
    };
  }

  watch(program: Program): WatchedProgram {
    const { clock } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    const life: Member['life'] = { sizes: new CallSizes(clock), wasSampled: false };
    let member: Member | null = null;
    let hasEnded = false;
    return {
      noteWork: (workload, given, isLent = false) => {
        const { job } = workload;
        // A sample would falsify a benchmark, and a profiler the sample.
        if (hasEnded || this.#isStopped || job.kind === 'benchmark' || job.kind === 'compile') return;
        life.sizes.note(given, isLent);
        // A process stays in its series during a sample, or else calls of mixed sizes would cut every sample short.
        const isPinned = member?.workload.job.kind === job.kind && openSampleOf(member) !== null;
        const inputSize =
          (isPinned ? null : given) ?? ('inputSize' in job ? job.inputSize : (member?.inputSize ?? 0));
        if (member?.workload !== workload || member.inputSize !== inputSize) {
          const group = this.#groupOf(workload, inputSize);
          if (member !== null) this.#leave(member, member.group !== group);
          member = { ...program, workload, inputSize, group, life };
          group.members.add(member);
          group.hasTarget = workload.policy.maxSlowdown !== undefined;
        }
        this.#onWork(member);
      },
      end: (usage) => {
        hasEnded = true;
        life.usage = usage;
        if (member === null) return;
        member.group.lifetimeMs = program.isOneRun ? clock.monotonicMs() - startedAtMs : 0;
        this.#leave(member, true);
      },
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.();
  }

  #groupOf(workload: Workload, inputSize: number): Group {
    const key = `${workload.taskId} ${seriesKey(subjectOf(workload, inputSize))}`;
    const tenant = topTenantOf(workload.policy.tenant?.name ?? DEFAULT_TENANT);
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    const group: Group = {
      series: new Series(),
      tenant,
      members: new Set(),
      latest: null,
      hasTarget: false,
      lifetimeMs: 0,
      budget: this.#budgets.learning,
      sampling: null,
    };
    this.#groups.set(tenant, key, group);
    return group;
  }

  #leave(member: Member, endsSample: boolean): void {
    const { group } = member;
    group.members.delete(member);
    if (group.latest === member) group.latest = null;
    if (endsSample) openSampleOf(member)?.pending.finish();
  }

  #onWork(member: Member): void {
    const { clock, random, isEnabled } = this.#deps;
    const { group } = member;
    const { sampling } = group;
    group.latest = member;
    this.#active.add(group);
    this.#timer ??= clock.after(ROUND_MS, () => this.#round());
    if (sampling === 'next-run') {
      if (isEnabled()) void this.#sample(member, random.next() * Math.min(ROUND_MS, group.lifetimeMs));
    } else if (sampling !== null) {
      const nowMs = clock.monotonicMs();
      sampling.workedAtMs ??= nowMs;
      if (sampling.member.life !== member.life || nowMs < sampling.wakeAtMs) return;
      sampling.wakeAtMs = sampling.workedAtMs + 1 + WAKE_GROWTH * (nowMs - sampling.workedAtMs);
      sampling.pending.wake();
    }
  }

  #round(): void {
    const { clock, random } = this.#deps;
    const { learning, routine } = this.#budgets;
    const nowMs = clock.monotonicMs();
    const due = [...this.#active].filter((group) => this.#review(group, nowMs));
    this.#competitors = Math.max(1, new Set(due.map(({ tenant }) => tenant)).size);
    const learner = mostDeserving(
      due.filter(({ series }) => series.isLearning),
      learning,
    );
    const next = learner ?? mostDeserving(due, routine);
    if (next !== undefined) {
      next.budget = learner ? learning : routine;
      const working = [...next.members].filter(hasWork);
      const member = working[Math.floor(random.next() * working.length)] ?? next.latest;
      // Among equals, the series that has waited longest goes first.
      this.#active.delete(next);
      if (member === null) next.sampling = 'next-run';
      else void this.#sample(member, 0);
    }
    this.#timer = this.#active.size === 0 ? null : clock.after(ROUND_MS, () => this.#round());
  }

  /** Ends a sample whose time is up, and forgets an idle series. Returns whether the series wants a sample. */
  #review(group: Group, nowMs: number): boolean {
    const { sampling, series, members, latest } = group;
    if (sampling === null) {
      if (this.#deps.isEnabled() && series.isDue(nowMs, latest?.priority.busyCpus ?? 0)) return true;
      if (!members.values().some(hasWork)) this.#active.delete(group);
    } else if (sampling === 'next-run' || sampling.workedAtMs === null) this.#active.delete(group);
    else if (nowMs - sampling.workedAtMs >= SAMPLE_MS[series.isLearning ? 'learning' : 'routine'])
      sampling.pending.finish();
    return false;
  }

  async #sample(member: Member, delayMs: number): Promise<void> {
    const { sampler, countCacheUse, clock, random } = this.#deps;
    const { group, life, priority } = member;
    const pid = member.root();
    const expectedBytes = bytesOf(group.series.samples.at(-1) ?? { readings: [] });
    const pending = sampler.start({ pid, delayMs, expectedBytes, wasSampled: life.wasSampled });
    const endCount = delayMs === 0 ? countCacheUse?.(pid) : undefined;
    const isWorking = hasWork(member) || group.sampling === 'next-run';
    group.sampling = { member, pending, workedAtMs: isWorking ? clock.monotonicMs() : null, wakeAtMs: 0 };
    const endSizes = 'inputSize' in member.workload.job ? null : life.sizes.begin(isWorking);
    life.wasSampled = true;
    this.#active.add(group);
    group.budget.charge(group.tenant, ADVANCE_MS, this.#competitors);

    const { sample: taken, cpuMs, costMs } = await pending.result;
    const counted = await endCount?.(cpuMs);
    const sample = taken === null ? briefSample(member) : { ...taken, ...(counted && { counted }) };
    group.sampling = null;
    group.budget.charge(group.tenant, Math.max(0, costMs - ADVANCE_MS), this.#competitors);
    const moment = { nowMs: clock.monotonicMs(), busyCpus: priority.busyCpus, draw: random.next() };
    // A failed sample, or that of a single run, says nothing about how much work there is.
    const isQuiet = taken !== null && !member.isOneRun && !group.hasTarget && cpuMs < costMs;
    group.series.add(sample, moment, isQuiet);
    const inputSize = endSizes === null ? member.inputSize : await endSizes();
    if (sample !== null && !this.#isStopped) this.#publish({ ...member, inputSize }, sample);
  }

  #publish({ workload, inputSize, group }: Member, sample: FootprintSample): void {
    const { report, correct } = this.#deps;
    if (describesFunction(workload)) report({ ...subjectOf(workload, inputSize), sample });
    // A run never gets another dispatch, so its own node must tell how heavy it is.
    const runs = [...group.members].filter((each) => 'runId' in each.workload.job && hasWork(each));
    const footprint = runs.length === 0 ? null : summarize(group.series.samples);
    if (footprint !== null) for (const run of runs) run.priority.follow(correct(run.workload, footprint));
  }
}

const briefSample = ({ isOneRun, life: { usage } }: Member): FootprintSample | null =>
  isOneRun && usage ? sampleOfBriefProgram((usage.userNs + usage.systemNs) / 1e6, usage.minorFaults) : null;
