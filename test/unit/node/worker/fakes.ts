/** A fake executor whose programs end when the test says so. */

import type { UidLease } from '../../../../node/worker/isolation/types.ts';
import type { Executor, UserFailure } from '../../../../node/worker/process/executor.ts';
import type {
  LaunchedProcess,
  LaunchFailure,
  LaunchSpec,
  ProcessEnd,
} from '../../../../node/worker/process/launch.ts';
import type { AttemptJob } from '../../../../node/worker/workload.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Isolation, ProgramUsage } from '../../../../protocols/schema/run.ts';

export const FAKE_ISOLATION: Isolation = {
  user: 'nobody',
  limits: 'prlimit',
  sandbox: 'none',
  network: true,
  pinned: true,
};

export const USAGE: ProgramUsage = {
  userNs: 1_000_000,
  systemNs: 200_000,
  minorFaults: 300,
  peakMemoryBytes: 4_096,
};

export class FakeProgram implements LaunchedProcess {
  readonly pid = 4242;
  readonly cpus: readonly number[];
  readonly preparedAtMs = 1_699_999_999_998;
  readonly startedAtMs = 1_700_000_000_000;
  readonly isolation = FAKE_ISOLATION;
  readonly order: LaunchSpec<AttemptJob>;
  readonly ended: Promise<ProcessEnd>;
  readonly kill: AbortSignal;
  readonly #exit = Promise.withResolvers<void>();
  readonly exited = this.#exit.promise;
  readonly #end = Promise.withResolvers<ProcessEnd>();

  constructor(order: LaunchSpec<AttemptJob>, kill: AbortSignal) {
    this.order = order;
    this.cpus = order.cpus;
    this.kill = kill;
    this.ended = this.#end.promise;
    kill.addEventListener('abort', () => this.finish({ exitStatus: 137, signal: 'SIGKILL', killed: true }));
  }

  output(stream: 'stdout' | 'stderr', offset: number): Uint8Array {
    return Buffer.from(stream === 'stdout' ? 'so far' : '').subarray(offset);
  }

  /** Makes the process exit. The run then stays in the output collection phase until `finish` is called. */
  exit(): void {
    this.#exit.resolve();
  }

  finish(end: Partial<ProcessEnd> = {}): void {
    this.exit();
    this.#end.resolve({
      exitStatus: 0,
      signal: null,
      executionTimeNs: 1_500_000,
      usage: USAGE,
      stdout: { bytes: Buffer.from('all of it'), truncated: false },
      stderr: { bytes: new Uint8Array(), truncated: false },
      killed: false,
      outOfMemoryAtBytes: null,
      overDisk: null,
      isGone: true,
      ...end,
    });
  }
}

export class FakeExecutor implements Executor {
  readonly programs: FakeProgram[] = [];
  readonly calls: string[] = [];
  failure: LaunchFailure | null = null;

  async start(): Promise<void> {
    this.calls.push('start');
  }

  async stop(): Promise<void> {
    this.calls.push('stop');
  }

  /** If set, allocating a user fails with this reason. */
  noUser: string | null = null;
  /** The attempts whose user has not been released. */
  readonly users = new Set<string>();

  async allocateUser(runId: string, attempt: number): Promise<Outcome<UidLease, UserFailure>> {
    if (this.noUser !== null) return fail({ code: 'FAILED', message: this.noUser });
    const name = `${runId}-${attempt}`;
    this.users.add(name);
    const release = async () => void this.users.delete(name);
    return succeed({ user: { name: 'nobody', uid: 65_534, gid: 65_534 }, own: false, release });
  }

  async launch(
    order: LaunchSpec<AttemptJob>,
    kill: AbortSignal,
  ): Promise<Outcome<LaunchedProcess, LaunchFailure>> {
    if (kill.aborted) return fail({ code: 'KILLED', message: 'killed' });
    if (this.failure !== null) return fail(this.failure);
    const program = new FakeProgram(order, kill);
    this.programs.push(program);
    return succeed(program);
  }

  get last(): FakeProgram {
    const program = this.programs.at(-1);
    if (program === undefined) throw new Error('nothing was launched');
    return program;
  }
}
