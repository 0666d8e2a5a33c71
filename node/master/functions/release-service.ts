/**
 * Runs the release command of a staged version. A function has at most one at a time, and a deployment runs its own at
 * most once. Both rules rest on the run table, so they hold across a failover: the run's idempotency key names the
 * function and the deployment.
 */
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isTerminal, type Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import { type Clock, certainMs, type Random } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { unconfirmedUntilMs } from '../../cluster/state/release-commands.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { logTail } from '../runs/run-log-tail.ts';
import { hashOf } from './build-products.ts';
import type { BuildServiceOptions } from './build-service.ts';
import type { CommandService } from './command-service.ts';

const POLL_MS = 250;
/** Matches a command that needs no shell, which an image may lack. */
const PLAIN_WORDS = /^[\w./-]+(?: +[\w@%+=:,./-]+)*$/;
const MASTER_CHANGED = fail({
  code: 'NO_MASTER',
  message:
    'the master changed during the release; repeat the request with its Idempotency-Key to await the same run',
  retryAfterSeconds: 1,
} as const);

export interface ReleaseServiceDependencies {
  readonly stateStore: Pick<StateStore, 'runs' | 'member'>;
  readonly commands: Pick<CommandService, 'find' | 'submit'>;
  readonly finished: (runId: string, signal: AbortSignal) => Promise<Answer<Run>>;
  /** Whether a node is executing a run. Null if the node does not respond. */
  readonly isExecuting: (node: NodeId, runId: string) => Promise<boolean | null>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly clock: Clock;
  readonly random: Random;
}

interface ReleaseOrder {
  readonly command: string;
  readonly jobId: string | undefined;
  /** Called with null while an earlier release is awaited, and then with the id of the run. */
  readonly onRun: (runId: string | null) => void;
}

export class ReleaseService {
  readonly #options: BuildServiceOptions;
  readonly #deps: ReleaseServiceDependencies;
  readonly #stopped = new AbortController();
  /** The key prefixes of the functions whose release is being submitted, and so is not in the run table yet. */
  readonly #submitting = new Set<string>();

  constructor(options: BuildServiceOptions, dependencies: ReleaseServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Resolves once the command has succeeded. `task` must be staged. */
  async release(task: Task, { command, jobId, onRun }: ReleaseOrder): Promise<Answer<void>> {
    const { commands, finished, random } = this.#deps;
    const prefix = `§release ${hashOf(tenantOf(task), task.name)} `;
    const key = prefix + hashOf(jobId ?? random.id(), command);
    onRun(null);
    const known = await commands.find(key);
    if (!known.ok) return known;
    const started = known.value ? succeed(known.value) : await this.#start(task, command, prefix, key);
    if (!started.ok) return started;
    onRun(started.value.spec.id);
    const ended = isTerminal(started.value)
      ? started
      : await finished(started.value.spec.id, this.#stopped.signal);
    if (this.#stopped.signal.aborted) return MASTER_CHANGED;
    if (!ended.ok) return ended;
    if (ended.value.state === 'succeeded') return succeed(undefined);
    return fail({ code: 'UNPROCESSABLE', message: await this.#describeFailure(ended.value) });
  }

  async #start(task: Task, command: string, prefix: string, idempotencyKey: string): Promise<Answer<Run>> {
    const { commands, clock } = this.#deps;
    const { signal } = this.#stopped;
    while (this.#submitting.has(prefix) && !signal.aborted) await pause(clock, POLL_MS, signal);
    this.#submitting.add(prefix);
    try {
      const free = await this.#awaitEarlier(task, prefix);
      if (!free.ok) return free;
      const isPlain = task.deployment?.image !== undefined && PLAIN_WORDS.test(command);
      const argv = isPlain ? command.split(/ +/) : ['/bin/sh', '-c', command];
      const timeLimitMs = this.#options.buildTimeLimitMs;
      return await commands.submit(task, { purpose: 'release', argv, command, timeLimitMs, idempotencyKey });
    } finally {
      this.#submitting.delete(prefix);
    }
  }

  /** Waits until no release command of the function is executing. Fails if that cannot be known. */
  async #awaitEarlier(task: Task, prefix: string): Promise<Answer<void>> {
    const { stateStore, finished, isExecuting, clock } = this.#deps;
    const { signal } = this.#stopped;
    for (const earlier of [...stateStore.runs()].filter(({ spec }) =>
      spec.idempotencyKey?.startsWith(prefix),
    )) {
      const ended = isTerminal(earlier) ? succeed(earlier) : await finished(earlier.spec.id, signal);
      if (!ended.ok) return signal.aborted ? MASTER_CHANGED : ended;
      const { spec, assignment } = ended.value;
      const untilMs = unconfirmedUntilMs(ended.value);
      while (certainMs(clock) < untilMs && !signal.aborted) {
        const member = assignment && stateStore.member(assignment.node);
        const state = member ? await isExecuting(member.id, spec.id) : false;
        if (state === false) break;
        if (state === null) {
          const message = `the earlier release command of ${task.name} (run ${spec.id}) may still be running on ${member?.name}, which does not respond, so nothing was deployed: start that node, remove it but keep its data directory, or wait ${Math.ceil((untilMs - clock.nowMs()) / 60_000)} min`;
          return fail({ code: 'CONFLICT', message });
        }
        await pause(clock, POLL_MS, signal);
      }
    }
    return signal.aborted ? MASTER_CHANGED : succeed(undefined);
  }

  async #describeFailure(run: Run): Promise<string> {
    const { spec, state, error } = run;
    const cause =
      state === 'timed_out'
        ? `it exceeded --build-time-limit-ms (${spec.timeLimitMs / 1000} s)`
        : state === 'lost'
          ? `it may have run in part, and is not repeated (${error}): check its effects, and deploy again`
          : (error ?? state);
    const log = await logTail(run, this.#deps.blobStore, ['stdout', 'stderr']);
    return `the release command (run ${spec.id}) failed, so the function is unchanged: ${cause}${log}`;
  }
}
