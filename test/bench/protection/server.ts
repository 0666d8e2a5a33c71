/** The real `NodePriority` and `TrafficLimit` above the kernel model of a large server. */
import assert from 'node:assert/strict';
import { TRAFFIC_ROUND_MS, TrafficLimit } from '../../../node/llc/traffic-limit.ts';
import { NodePriority } from '../../../node/worker/isolation/priority/node-priority.ts';
import { SCHED_IDLE, type ThreadTools } from '../../../node/worker/isolation/priority/thread-priority.ts';
import type { PriorityPolicy } from '../../../node/worker/isolation/priority/types.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';
import { type ModelProgram, modelFiles } from '../../unit/node/worker/isolation/model-files.ts';
import { shareCpus } from '../../unit/node/worker/isolation/model-kernel.ts';
import type { CostMs } from './kernel-costs.ts';

export const CPUS = 128;
export const DOMAINS = 16;
export const STEP_MS = 2;
/** A longer time between two readings of the clock means that the benchmark was preempted. */
const LONGEST_CODE_MS = 0.3;
const DOMAIN_CPUS = CPUS / DOMAINS;

export interface ServerOptions {
  readonly hasCgroups: boolean;
  /** With resctrl, the node limits memory traffic instead of sharing the cache in time. */
  readonly hasResctrl: boolean;
}

/** Code and kernel operations take time on this clock, so that the node's budgets see them. */
class ChargedClock extends FakeClock {
  busyUntilMs = 0;
  /** The real time of the last reading. */
  readAtMs = 0;

  override monotonicMs(): number {
    const realMs = performance.now();
    this.busyUntilMs =
      Math.max(super.monotonicMs(), this.busyUntilMs) + Math.min(LONGEST_CODE_MS, realMs - this.readAtMs);
    this.readAtMs = realMs;
    return this.busyUntilMs;
  }
}

export function modelServer({ hasCgroups, hasResctrl }: ServerOptions, costMs: CostMs) {
  const clock = new ChargedClock();
  let nowMs = clock.monotonicMs();
  const kernel = { count: 0, totalMs: 0, byOperation: new Map<string, number>() };
  const domains = Array.from({ length: DOMAINS }, (_, id) => ({
    id,
    socket: id % 2,
    cpus: Array.from({ length: DOMAIN_CPUS }, (_, at) => DOMAIN_CPUS * id + at),
    ways: 16,
    wayBytes: 2 ** 21,
    /** The programs with a call. */
    programs: new Set<ModelProgram>(),
    idleMs: 0,
  }));
  const charge = (operation: string, threads: number): void => {
    const ms = costMs(operation, threads);
    kernel.count++;
    kernel.totalMs += ms;
    kernel.byOperation.set(operation, (kernel.byOperation.get(operation) ?? 0) + ms);
    clock.busyUntilMs = clock.monotonicMs() + ms;
  };
  const files = modelFiles(charge, () =>
    domains
      .flatMap(({ cpus, idleMs }) =>
        cpus.map((cpu) => `cpu${cpu} 0 0 0 ${Math.round(idleMs / DOMAIN_CPUS / 10)} 0 0\n`),
      )
      .join(''),
  );
  const launcher: ThreadTools['launcher'] = {
    setAffinity() {},
    setAttributes([tid = 0], { nice, policy }) {
      const program = files.programOf(tid);
      if (program === undefined || hasCgroups) return;
      program.priority = { nice, policy: 'normal' };
      program.isLow = policy === SCHED_IDLE;
    },
  };
  const cgroups = hasCgroups ? { setDaemonPriority() {}, moveToBackground() {} } : null;
  const node = new NodePriority(
    { launcher, cgroups, isSandboxed: true, sharesCacheInTime: () => !hasResctrl },
    { clock },
  );
  const traffic = new TrafficLimit(
    { domains, peak: 'auto' },
    { processesOn: ({ cpus }) => node.processesOn(cpus) },
  );
  if (hasResctrl) clock.every(TRAFFIC_ROUND_MS, () => traffic.review());
  return {
    kernel,
    add(id: number, threads: number, policy: PriorityPolicy) {
      const domain = domains[id];
      assert.ok(domain);
      const { cpus } = domain;
      const program = files.add(threads);
      const controlled = { pid: program.pid, group: hasCgroups ? program.group : null, owner: null };
      return { domain, program, priority: node.add({ policy, cpus, forCalls: true }, controlled).priority };
    },
    /** Call this before the node's code, so that its clock does not count the time of the model. */
    enterNode(): void {
      clock.readAtMs = performance.now();
    },
    runPrograms(): void {
      for (const domain of domains)
        domain.idleMs += shareCpus(domain.programs, { cpus: DOMAIN_CPUS, canRaise: true, stepMs: STEP_MS });
    },
    /** Timers and the rest of a tick wait while the event loop is busy. */
    async runNode(): Promise<void> {
      nowMs += STEP_MS;
      if (clock.busyUntilMs >= nowMs + STEP_MS) return;
      clock.advanceTo(nowMs);
      for (
        let beforeMs = -1;
        beforeMs < kernel.totalMs && clock.busyUntilMs < nowMs + STEP_MS;
        await settled()
      )
        beforeMs = kernel.totalMs;
    },
    [Symbol.dispose](): void {
      node.stop();
      files[Symbol.dispose]();
    },
  };
}
