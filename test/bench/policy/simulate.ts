/**
 * Simulates arriving runs under one policy in virtual time. A run's speed changes whenever its cache ways change, or
 * the set of runs that share them.
 */

import { settled } from '../../support/fake-clock.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { slowdownsIn } from './contention.ts';
import type { Job, Server } from './scenarios.ts';

/** Running jobs that share the same cache ways of one LLC domain. */
export interface Partition {
  readonly domain: number;
  readonly ways: number;
  readonly jobs: readonly Job[];
}

export interface Policy {
  submit(job: Job): void | Promise<void>;
  finish(job: Job, tookMs?: number): void | Promise<void>;
  /** Returns the current partitions. A job starts when it first appears in one of them. */
  partitions(): readonly Partition[];
  /** Whether the policy has declared a running job's target unreachable. The job runs all the same. */
  refuses?(job: Job): boolean;
}

export type PolicyFactory = (
  server: Server,
  clock: VirtualClock,
  jobs: readonly Job[],
) => Policy | Promise<Policy>;

export interface Finished {
  readonly job: Job;
  readonly startMs: number;
  readonly endMs: number;
  readonly isRefused?: boolean;
}

/** Policies act at this interval. The end time of a run is interpolated within its step. */
const STEP_MS = 20;
const STALL_MS = 60_000;

/** @throws Error if the policy allocates more than the server has, or stalls */
export async function simulate(
  server: Server,
  jobs: readonly Job[],
  create: PolicyFactory,
): Promise<Finished[]> {
  const clock = new VirtualClock({ epochMs: 1_700_000_000_000, roundsUp: true });
  const policy = await create(server, clock, jobs);
  const coming = jobs.toReversed();
  const running = new Map<Job, { readonly startMs: number; leftMs: number }>();
  const finished: Finished[] = [];
  let busyMs = 0;
  for (let nowMs = 0; finished.length < jobs.length; nowMs += STEP_MS) {
    for (let job = coming.at(-1); job !== undefined && job.arrivalMs <= nowMs; job = coming.at(-1)) {
      coming.pop();
      await policy.submit(job);
    }
    await clock.run(nowMs);
    await settled();
    const partitions = policy.partitions();
    checkCapacity(server, partitions);
    const before = finished.length;
    for (const { ways, jobs: members } of partitions) {
      const programs = members.map(({ program }) => program);
      const slowdowns = slowdownsIn(programs, ways * server.wayBytes, server.ways * server.wayBytes);
      for (const [at, job] of members.entries()) {
        const progress = running.get(job) ?? { startMs: nowMs, leftMs: job.workMs };
        const slowdown = slowdowns[at] ?? 1;
        const neededMs = progress.leftMs * slowdown;
        if (neededMs <= STEP_MS) {
          const isRefused = policy.refuses?.(job) === true;
          finished.push({ job, startMs: progress.startMs, endMs: nowMs + neededMs, isRefused });
        }
        progress.leftMs -= STEP_MS / slowdown;
        running.set(job, progress);
        busyMs = nowMs;
      }
    }
    if (nowMs - busyMs > STALL_MS) throw new Error(`${jobs.length - finished.length} runs never started`);
    for (const { job, startMs, endMs } of finished.slice(before)) await policy.finish(job, endMs - startMs);
  }
  return finished;
}

function checkCapacity(server: Server, partitions: readonly Partition[]): void {
  for (const [domain, own] of Map.groupBy(partitions, (each) => each.domain)) {
    const ways = own.reduce((sum, each) => sum + each.ways, 0);
    const cores = own.reduce((sum, each) => sum + each.jobs.length, 0);
    if (ways > server.ways || cores > server.cores)
      throw new Error(`domain ${domain} is overallocated: ${ways} ways and ${cores} cores`);
  }
}
