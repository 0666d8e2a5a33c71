/**
 * Simulates direct calls and batch runs against one policy in virtual time. Under every policy, calls have CPU
 * priority over runs, calls with a target go first, and the tasks of one priority take turns on the cores of their
 * domain.
 */
import { SIBLING_SLOWDOWN } from '../../../node/worker/isolation/priority/own-cores.ts';
import { settled } from '../../support/fake-clock.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import type { Call, CalledFunction, Traffic } from './call-scenarios.ts';
import { occupancyAcross } from './contention.ts';
import { MemoryCosts } from './memory-costs.ts';
import type { Program } from './programs.ts';
import { type Job, type Server, socketOf } from './scenarios.ts';
import { Siblings } from './siblings.ts';
import type { Policy } from './simulate.ts';

/** Where a call or a run executes. */
export interface Seat {
  readonly domain: number;
  /** The bit mask of the cache ways that the call or run can currently fill. */
  readonly mask: number;
  readonly isPaused?: boolean;
}

/** What the kernel shows of a call's process. */
export interface Usage {
  isComputing: boolean;
  cpuMs: number;
}

export interface CallSeat extends Seat {
  /** The CPU time that a cold start adds to the call. */
  readonly startMs?: number;
  /** Ends the call. Returns whether the call's response would report guaranteed cache ways. */
  end(): boolean;
}

/** What a policy has spent, and what it has declined. */
export interface PolicyCounts {
  readonly maskWrites: number;
  readonly processes: number;
  /** The functions whose slowdown target was refused as unreachable. Their calls still count as guaranteed ones. */
  readonly refused: ReadonlySet<CalledFunction>;
}

export interface CallPolicy extends Pick<Policy, 'submit' | 'finish'> {
  /** The runs that have started. Those that were returned before may be left out. */
  runs(): Iterable<readonly [Job, Seat]>;
  /** Called when a call arrives. */
  queue?(call: Call): void;
  /**
   * Starts the call and returns where it executes. Returns null if the call must wait; it is then offered again later.
   */
  start(call: Call, computing: readonly number[], usage: Readonly<Usage>): Promise<CallSeat | null>;
  counts?(): PolicyCounts;
}

export type CallPolicyFactory = (
  server: Server,
  clock: VirtualClock,
  traffic: Traffic,
) => Promise<CallPolicy>;

export interface FinishedCall {
  readonly call: Call;
  /**
   * The time from arrival to response without the handler's own I/O, divided by that time on an idle machine. It
   * includes waiting for a process and for a core.
   */
  readonly slowdown: number;
  readonly isLabelled: boolean;
}

export interface CallTrial extends PolicyCounts {
  readonly calls: readonly FinishedCall[];
  /** The work that calls and runs completed during the arrival period, in CPU time without interference. */
  readonly workMs: number;
}

interface Task {
  /** The function or run whose data the task loads. */
  readonly owner: object;
  readonly program: Program;
  readonly seat: Seat;
  leftMs: number;
  /** The time until which the task last had a core. */
  ranUntilMs: number;
  readonly usage?: Usage;
  /** The bytes that a call found in the cache, or has loaded since. Runs are long enough to ignore that. */
  loadedBytes?: number;
}

interface StartedCall extends Task {
  readonly call: Call;
  readonly seat: CallSeat;
  readonly usage: Usage;
  readonly computesAtMs: number;
}

const STEP_MS = 20;
const STALL_MS = 60_000;
/** The CPU time that the kernel shows for a response. */
const RESPONSE_CPU_MS = 0.2;

/** Calls arrive at the start of a step, on the idle machine too. */
const stepOf = ({ arrivalMs }: Call): number => Math.ceil(arrivalMs / STEP_MS) * STEP_MS;

/** A wait before computing lasts whole steps. */
const firstWaitMs = ({ waitsFirst, waitMs }: CalledFunction): number =>
  waitsFirst ? Math.round(waitMs / STEP_MS) * STEP_MS : 0;

/** @throws Error if the policy stalls */
export async function simulateCalls(
  server: Server,
  traffic: Traffic,
  create: CallPolicyFactory,
): Promise<CallTrial> {
  const { durationMs } = traffic;
  const clock = new VirtualClock({ epochMs: 1_700_000_000_000, roundsUp: true });
  const policy = await create(server, clock, traffic);
  const costs = new MemoryCosts(server);
  const siblings = Array.from(
    { length: server.smt ? server.domains : 0 },
    () => new Siblings(server.cores, server.smt === 'own', clock),
  );
  const comingCalls = traffic.calls.toReversed();
  const comingJobs = traffic.batch.toReversed();
  const queued = new Set<Call>();
  const started = new Set<StartedCall>();
  const runs = new Map<Job, Task>();
  const calls: FinishedCall[] = [];
  let workMs = 0;
  for (let nowMs = 0; nowMs < durationMs || calls.length < traffic.calls.length; nowMs += STEP_MS) {
    if (nowMs > durationMs + STALL_MS)
      throw new Error(`${traffic.calls.length - calls.length} calls never ended`);
    for (const each of started) {
      const { call, seat, usage, ranUntilMs } = each;
      const { callee } = call;
      usage.isComputing = each.leftMs > 0 && nowMs >= each.computesAtMs;
      if (each.leftMs > 0 || nowMs < ranUntilMs + (callee.waitsFirst ? 0 : callee.waitMs)) continue;
      started.delete(each);
      siblings[seat.domain]?.end(each);
      usage.cpuMs += RESPONSE_CPU_MS;
      const slowdown = (ranUntilMs - stepOf(call) - firstWaitMs(callee)) / callee.cpuMs;
      calls.push({ call, slowdown, isLabelled: seat.end() });
    }
    for (const job of arrived(comingJobs, nowMs)) await policy.submit(job);
    for (const call of arrived(comingCalls, nowMs)) {
      queued.add(call);
      policy.queue?.(call);
    }
    await clock.run(nowMs);
    await settled();
    for (const [job, seat] of policy.runs()) {
      if (runs.has(job)) continue;
      const run = { owner: job, program: job.program, seat, leftMs: job.workMs, ranUntilMs: 0 };
      runs.set(job, run);
      siblings[seat.domain]?.begin(run, null, () => true);
    }
    const computing = Array.from({ length: server.domains }, (): StartedCall[] => []);
    for (const each of started) if (each.usage.isComputing) computing[each.seat.domain]?.push(each);
    const counts = computing.map(({ length }) => length);
    for (const call of queued) {
      const { callee: owner } = call;
      const computesAtMs = nowMs + firstWaitMs(owner);
      const usage = { isComputing: computesAtMs === nowMs, cpuMs: 0 };
      const seat = await policy.start(call, counts, usage);
      if (seat === null) continue;
      const program = owner.actual ?? owner.program;
      const leftMs = owner.cpuMs + (seat.startMs ?? 0);
      const own = { call, seat, owner, program, usage, computesAtMs, leftMs, ranUntilMs: 0 };
      queued.delete(call);
      started.add(own);
      // A poll cannot see a call that wakes in the same step.
      const isSeen = (): boolean => usage.isComputing && usage.cpuMs > 0;
      siblings[seat.domain]?.begin(own, owner.maxSlowdown, isSeen);
      if (usage.isComputing) counts[seat.domain] = computing[seat.domain]?.push(own) ?? 0;
    }
    await settled();
    for (const each of started) {
      if (each.computesAtMs !== nowMs) continue;
      each.loadedBytes = costs.warmBytes(each.owner, each.seat.domain, each.seat.mask);
    }
    const batch = Map.groupBy(runs.values(), ({ seat }) => (seat.isPaused ? null : seat.domain));
    const paired = new Set<Task>();
    const running = computing.map((all, domain) => {
      const own = all.filter(({ seat }) => !seat.isPaused);
      const targets = own.filter(({ call }) => call.callee.maxSlowdown !== null);
      const others = own.filter(({ call }) => call.callee.maxSlowdown === null);
      const runnable = [targets, others, batch.get(domain) ?? []].flatMap(inTurn);
      const threads = siblings[domain]?.schedule(runnable);
      for (const task of threads?.paired ?? []) paired.add(task);
      return threads?.running ?? runnable.slice(0, server.cores);
    });
    const doneMs = compute(server, running, paired, nowMs, costs);
    if (nowMs < durationMs) workMs += doneMs;
    for (const [job, run] of runs) {
      if (run.leftMs > 0) continue;
      runs.delete(job);
      siblings[run.seat.domain]?.end(run);
      await policy.finish(job);
    }
  }
  return { calls, workMs, ...(policy.counts?.() ?? { maskWrites: 0, processes: 0, refused: new Set() }) };
}

/** Removes and returns the items that have arrived by `nowMs`. `coming` is sorted with the latest arrival first. */
function arrived<T extends { readonly arrivalMs: number }>(coming: T[], nowMs: number): T[] {
  return coming.splice(coming.findLastIndex(({ arrivalMs }) => arrivalMs > nowMs) + 1).reverse();
}

const inTurn = (tasks: readonly Task[]): Task[] => tasks.toSorted((a, b) => a.ranUntilMs - b.ranUntilMs);

/** Runs the tasks of each domain on its cores for one time step. Returns the work that they do, in ms. */
function compute(
  server: Server,
  running: readonly Task[][],
  paired: ReadonlySet<Task>,
  nowMs: number,
  costs: MemoryCosts,
): number {
  const { ways, wayBytes } = server;
  const all = running.flatMap((tasks, domain) => {
    const occupants = tasks.map(({ owner, program, seat }) => ({ owner, program, mask: seat.mask }));
    const occupancy = occupancyAcross(occupants, ways, server.wayBytesByDomain?.[domain] ?? wayBytes);
    costs.fill(domain, occupants);
    return tasks.map((task, at) => ({ task, bytes: occupancy[at] ?? 0 }));
  });
  let doneMs = 0;
  for (const socket of Map.groupBy(all, ({ task }) => socketOf(server, task.seat.domain)).values()) {
    const speedOf = (task: Task): number => (paired.has(task) ? 1 / SIBLING_SLOWDOWN : 1);
    const latency = costs.latencyOf(
      socket.map(({ task, bytes }) => speedOf(task) * task.program.missRate(bytes)),
    );
    for (const { task, bytes } of socket) {
      const { workMs, tookMs } = costs.advance(task, bytes, latency, STEP_MS * speedOf(task));
      task.ranUntilMs = nowMs + (task.leftMs > 0 ? STEP_MS : tookMs / speedOf(task));
      if (task.usage) task.usage.cpuMs += tookMs / speedOf(task);
      doneMs += workMs;
    }
  }
  return doneMs;
}
