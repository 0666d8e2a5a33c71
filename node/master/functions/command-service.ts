/**
 * Runs release, one-off and scheduled commands. Each is a run that executes an argument vector in the environment of a
 * version. Unlike other runs, it is never started twice: if its node fails, it ends as `lost`.
 */
import { MAX_COMMAND_BYTES } from '../../../protocols/schema/fields.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { printable } from '../../../protocols/schema/text.ts';
import type { Trust } from '../../../protocols/schema/trust.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { isShutOut } from '../../calls/routing/successor.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { asUnavailable } from '../../cluster/store/history/lookup.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { trustOfRun } from '../access/trusted-code.ts';
import type { ClusterState } from '../cluster/feature-level.ts';
import { checkCommand } from '../inputs/command.ts';
import { hashOf } from './build-products.ts';
import { stageSpec } from './stage-spec.ts';

export const DEFAULT_EXEC_TIME_LIMIT_MS = 3_600_000;

export interface CommandServiceDependencies extends ClusterState {
  readonly stateStore: ClusterState['stateStore'] & Pick<StateStore, 'taskNamed'>;
  readonly history: Pick<RunHistory, 'withKeys'>;
  readonly admit: (spec: RunSpec) => Promise<Answer<Run>>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface ExecRequest extends Trust {
  readonly task: Task;
  readonly argv: readonly string[];
  readonly timeLimitMs: number | null;
  readonly idempotencyKey: string;
}

interface CommandOrder
  extends Pick<RunSpec, 'timeLimitMs' | 'mayUseReplaced' | 'priority' | 'qualifier' | 'untrusted'> {
  readonly purpose: 'release' | 'exec';
  readonly argv: readonly string[];
  /** The text that listings show. */
  readonly command: string;
  readonly idempotencyKey: string;
}

/** Formats an argument vector as a shell command of bounded length, for listings and the audit trail. */
export const describeCommand = (argv: readonly string[]): string =>
  printable(shellLine(argv))
    .slice(0, MAX_COMMAND_BYTES / 4)
    .toWellFormed();

export class CommandService {
  readonly #deps: CommandServiceDependencies;

  constructor(dependencies: CommandServiceDependencies) {
    this.#deps = dependencies;
  }

  /** Submits a one-off command. A repeated request returns the run of the first. */
  async exec({
    task,
    argv,
    timeLimitMs,
    idempotencyKey: sent,
    untrusted,
  }: ExecRequest): Promise<Answer<Run>> {
    const refusal = checkCommand(task, argv);
    if (refusal !== null) return refusal;
    // Headers are ASCII, so no client can send a key with this prefix.
    const idempotencyKey = `§exec ${hashOf(tenantOf(task), task.name, sent)}`;
    const known = await this.find(idempotencyKey);
    if (!known.ok) return known;
    const limitMs = timeLimitMs ?? DEFAULT_EXEC_TIME_LIMIT_MS;
    const { stateStore } = this.#deps;
    // Someone who names an earlier version wants its code, as to undo its migration after a rollback.
    const isReplaced = isShutOut(task, stateStore.taskNamed(task.name, tenantOf(task)));
    const order = {
      argv,
      command: describeCommand(argv),
      timeLimitMs: limitMs,
      idempotencyKey,
      ...(untrusted && { untrusted }),
      ...(isReplaced && ({ mayUseReplaced: true } as const)),
    };
    const run = known.value ? succeed(known.value) : await this.submit(task, { ...order, purpose: 'exec' });
    if (!run.ok || hashOf(run.value.spec.argv) === hashOf(argv)) return run;
    return fail({
      code: 'CONFLICT',
      message: 'the Idempotency-Key belongs to a different command; use a new key',
    });
  }

  /** Submits the command of a schedule. Nobody waits for it, so it has no priority. */
  async execScheduled({
    task,
    argv,
    timeLimitMs,
    idempotencyKey,
    ...rest
  }: ExecRequest & Pick<RunSpec, 'qualifier'>): Promise<Answer<Run>> {
    const known = checkCommand(task, argv) ?? (await this.find(idempotencyKey));
    if (!known.ok) return known;
    if (known.value) return succeed(known.value);
    return this.submit(task, {
      purpose: 'exec',
      argv,
      command: describeCommand(argv),
      timeLimitMs: timeLimitMs ?? DEFAULT_EXEC_TIME_LIMIT_MS,
      idempotencyKey,
      priority: 0,
      ...rest,
    });
  }

  /** Returns the run with this key, in memory or in the archive. */
  find(idempotencyKey: string): Promise<Answer<Run | undefined>> {
    return this.#deps.history
      .withKeys([idempotencyKey])
      .then((runs) => succeed(runs.get(idempotencyKey)), asUnavailable);
  }

  async submit(
    task: Task,
    { purpose, timeLimitMs, argv, untrusted, ...order }: CommandOrder,
  ): Promise<Answer<Run>> {
    const trust = trustOfRun(task, untrusted === true, this.#deps);
    if (!trust.ok) return trust;
    const memoryBytes = task.needs?.memoryBytes;
    return this.#deps.admit({
      ...stageSpec(task, purpose, timeLimitMs, this.#deps),
      ...order,
      ...trust.value,
      argv: [...argv],
      ...(memoryBytes !== undefined && { needs: { memoryBytes } }),
    });
  }
}
