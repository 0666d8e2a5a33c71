/**
 * Simulates direct calls and batch runs against one policy in virtual time. Under every policy, calls have CPU
 * priority over runs, and the tasks of one priority take turns on the cores of their domain.
 */
import { EventClock } from '../../simulation/at-scale/event-clock.ts';
import { settled } from '../../support/fake-clock.ts';
import { type Call, DURATION_MS, type Traffic } from './call-scenarios.ts';
import { slowdownsAcross } from './contention.ts';
import type { Program } from './programs.ts';
import type { Job, Server } from './scenarios.ts';
import type { Policy } from './simulate.ts';

/** Where a call or a run executes. */
export interface Seat {
  readonly domain: number;
  /** The bit mask of the cache ways that the call or run can currently fill. */
  readonly mask: number;
}

export interface CallSeat extends Seat {
  /** Reports `cpuMs` of additional CPU time that the call has used. */
  onCpu?(cpuMs: number): void;
  /** Ends the call. Returns whether the call's response would report guaranteed cache ways. */
  end(cpuMs: number): boolean;
}

export interface CallPolicy extends Pick<Policy, 'submit' | 'finish'> {
  /** The runs that have started. */
  runs(): Iterable<readonly [Job, Seat]>;
  /** Called when a call arrives. */
  queue?(call: Call): void;
  /**
   * Starts the call and returns where it executes. Returns null if the call must wait; it is then offered again later.
   */
  start(call: Call, computing: readonly number[]): Promise<CallSeat | null>;
}

export type CallPolicyFactory = (server: Server, clock: EventClock, traffic: Traffic) => Promise<CallPolicy>;

export interface FinishedCall {
  readonly call: Call;
  /** The ratio of the call's CPU time to its CPU time with a domain to itself. */
  readonly slowdown: number;
  readonly queuedMs: number;
  readonly isLabelled: boolean;
}

export interface CallTrial {
  readonly calls: readonly FinishedCall[];
  /** The work that calls and runs completed during the arrival period, in CPU time without interference. */
  readonly workMs: number;
}

interface Task {
  readonly program: Program;
  readonly seat: Seat & Pick<CallSeat, 'onCpu'>;
  leftMs: number;
  cpuMs: number;
  /** The time at which the task last had a core. */
  ranAtMs: number;
}

interface StartedCall extends Task {
  readonly call: Call;
  readonly seat: CallSeat;
  readonly queuedMs: number;
}

const STEP_MS = 20;
const STALL_MS = 60_000;

/** @throws Error if the policy stalls */
export async function simulateCalls(
  server: Server,
  traffic: Traffic,
  create: CallPolicyFactory,
): Promise<CallTrial> {
  const clock = new EventClock(1_700_000_000_000);
  const policy = await create(server, clock, traffic);
  const [comingCalls, comingJobs] = [traffic.calls.toReversed(), traffic.batch.toReversed()];
  const queued = new Set<Call>();
  const started = new Set<StartedCall>();
  const runs = new Map<Job, Task>();
  const calls: FinishedCall[] = [];
  let workMs = 0;
  for (let nowMs = 0; nowMs < DURATION_MS || calls.length < traffic.calls.length; nowMs += STEP_MS) {
    if (nowMs > DURATION_MS + STALL_MS)
      throw new Error(`${traffic.calls.length - calls.length} calls never ended`);
    for (const job of arrived(comingJobs, nowMs)) await policy.submit(job);
    for (const call of arrived(comingCalls, nowMs)) {
      queued.add(call);
      policy.queue?.(call);
    }
    await clock.run(nowMs);
    await settled();
    for (const [job, seat] of policy.runs())
      if (!runs.has(job))
        runs.set(job, { program: job.program, seat, leftMs: job.workMs, cpuMs: 0, ranAtMs: 0 });
    const computing = Array.from({ length: server.domains }, (): Task[] => []);
    for (const each of started) if (each.leftMs > 0) computing[each.seat.domain]?.push(each);
    for (const call of queued) {
      const seat = await policy.start(
        call,
        computing.map(({ length }) => length),
      );
      if (seat === null) continue;
      const { program, cpuMs: leftMs } = call.callee;
      const own = { call, seat, program, leftMs, cpuMs: 0, ranAtMs: 0, queuedMs: nowMs - call.arrivalMs };
      queued.delete(call);
      started.add(own);
      computing[seat.domain]?.push(own);
    }
    const batch = Map.groupBy(runs.values(), ({ seat }) => seat.domain);
    for (const [domain, own] of computing.entries()) {
      const doneMs = compute(server, [...inTurn(own), ...inTurn(batch.get(domain) ?? [])], nowMs);
      if (nowMs < DURATION_MS) workMs += doneMs;
    }
    for (const each of started) {
      const { call, seat, cpuMs, queuedMs } = each;
      if (each.leftMs > 0 || nowMs < each.ranAtMs + call.callee.waitMs) continue;
      started.delete(each);
      calls.push({ call, queuedMs, slowdown: cpuMs / call.callee.cpuMs, isLabelled: seat.end(cpuMs) });
    }
    for (const [job, { leftMs }] of runs) if (leftMs <= 0 && runs.delete(job)) await policy.finish(job);
  }
  return { calls, workMs };
}

/** Removes and returns the items that have arrived by `nowMs`. `coming` is sorted with the latest arrival first. */
function arrived<T extends { readonly arrivalMs: number }>(coming: T[], nowMs: number): T[] {
  return coming.splice(coming.findLastIndex(({ arrivalMs }) => arrivalMs > nowMs) + 1).reverse();
}

const inTurn = (tasks: readonly Task[]): Task[] => tasks.toSorted((a, b) => a.ranAtMs - b.ranAtMs);

/** Runs one task per core for one time step, taking the tasks in order. Returns the work that they do, in ms. */
function compute({ cores, ways, wayBytes }: Server, tasks: readonly Task[], nowMs: number): number {
  const running = tasks.slice(0, cores);
  const occupants = running.map(({ program, seat }) => ({ program, mask: seat.mask }));
  const slowdowns = slowdownsAcross(occupants, ways, wayBytes);
  let doneMs = 0;
  for (const [at, task] of running.entries()) {
    const slowdown = slowdowns[at] ?? 1;
    const workMs = Math.min(task.leftMs, STEP_MS / slowdown);
    task.leftMs -= workMs;
    task.cpuMs += workMs * slowdown;
    task.ranAtMs = nowMs;
    task.seat.onCpu?.(workMs * slowdown);
    doneMs += workMs;
  }
  return doneMs;
}
