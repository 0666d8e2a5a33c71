/** Takes what workers report of their attempts, makes it durable, and answers only then. */

import type { WritableShelf } from '../../../protocols/blob/index.ts';
import type {
  AttemptReport,
  AttemptResult,
  Fence,
  StartedNotice,
} from '../../../protocols/schema/attempt.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { supports } from '../../../protocols/schema/features.ts';
import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import { isPlaced, type Run, type RunResult } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Clock, Logger } from '../../lib/ports.ts';
import { retryAfterMs, startRun } from '../../state/run-lifecycle.ts';
import type { Tables } from '../../state/tables.ts';
import type { OutputIntake } from '../files/output-intake.ts';
import type { Propose } from '../propose.ts';
import { storeOutput } from './outputs.ts';

export interface ReportHandlerDependencies {
  readonly tables: Tables;
  readonly propose: Propose;
  readonly shelf: WritableShelf;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly outputs: Pick<OutputIntake, 'take'>;
  /** Whether a run that this node could not start may go to another. */
  readonly mayMove: (run: Run, from: NodeId) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

const STALE: ControlResponse = {
  type: 'refused',
  code: 'STALE',
  message: 'this attempt is no longer the current one of its run',
};
const AGAIN: ControlResponse = { type: 'not-master', master: null };

/** Files that a report can have: each stream is one if it is large. */
const FILES_OF_A_REPORT = 2;
/** A run stays in memory with all its attempts until it finishes, so less of their output is inline. */
const RETRIED_INLINE_BYTES = 1024;

/** What reports of one attempt have stored, while it isn't over. */
interface Stored {
  readonly fence: Fence;
  readonly from: NodeId;
  readonly files: Set<string>;
}

/**
 * A worker is believed no further than its attempt goes. Before anything of a report is stored, and again before it is
 * proposed, it must be one that would apply: what is stored and then found stale stays on the disks for an hour, and
 * what is proposed stays in the log. For the same reason one report of a run is taken at a time, and a worker that
 * tells of ever other outputs, while none can be committed, is soon told to stop: an honest one repeats itself.
 */
export class ReportHandler {
  readonly #deps: ReportHandlerDependencies;
  /** Runs of which a start, or a report, is being taken. */
  readonly #starting = new Set<string>();
  readonly #reporting = new Set<string>();
  readonly #stored = new Map<string, Stored>();
  #sweepAt = 1;

  constructor(dependencies: ReportHandlerDependencies) {
    this.#deps = dependencies;
  }

  started(from: NodeId, notice: StartedNotice): Promise<ControlResponse> {
    const { runId, attempt, term } = notice;
    return oneAtATime(this.#starting, runId, async () => {
      const run = this.#runOf(from, notice);
      if (run === null) return STALE;
      const atMs = between(placementOf(run), notice.atMs, this.#deps.clock.nowMs());
      const step = { type: 'run-start', runId, attempt, term, atMs } as const;
      return startRun(run, step) === null ? STALE : this.#propose(step);
    });
  }

  report(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    return oneAtATime(this.#reporting, report.runId, () => this.#takeWithOutputs(from, report));
  }

  /** Queues the run again at once; the attempt doesn't count. */
  async givenBack(from: NodeId, fence: Fence): Promise<ControlResponse> {
    const run = this.#runOf(from, fence);
    if (run === null || !isPlaced(run)) return STALE;
    const { runId, attempt } = fence;
    const atMs = this.#deps.clock.nowMs();
    return this.#propose({
      ...{ type: 'run-requeue', runId, attempt, reason: 'its node was stopped', atMs },
      excused: true,
    });
  }

  async #takeWithOutputs(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    const run = this.#runOf(from, report);
    const { result } = report;
    if (run === null || result === null || (result.files ?? result.value) === undefined)
      return this.#take(from, report);
    const taken = await this.#deps.outputs.take(run, from, result);
    if (taken.ok) {
      using _reservation = taken.value;
      return await this.#take(from, report);
    }
    const { isFinal, message } = taken.error;
    this.#deps.logger.warn({ run: report.runId, reason: message }, 'run outputs not stored');
    if (!isFinal) return AGAIN;
    const { files: _files, value: _value, ...rest } = result;
    const error = [report.error ?? [], `its outputs could not be stored: ${message}`].flat().join('; ');
    return this.#take(from, {
      ...report,
      result: rest,
      error,
      state: report.state === 'succeeded' ? 'failed' : report.state,
    });
  }

  async #take(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    const { runId, attempt, term, state, error } = report;
    const current = this.#runOf(from, report);
    if (current === null) return STALE;
    if (report.elsewhere === true && isPlaced(current) && this.#deps.mayMove(current, from)) {
      const reason = error ?? 'its node could not start it';
      const atMs = this.#deps.clock.nowMs();
      return this.#propose({
        ...{ type: 'run-requeue', runId, attempt, reason, atMs },
        ...{ excused: true, unfit: true },
      });
    }
    const files = this.#filesOf(from, report);
    if (files.size > FILES_OF_A_REPORT) return STALE;
    const isRetried =
      supports(this.#deps.tables.featureLevel, 'runHistory') && retryAfterMs(current, report) !== null;
    const inlineBytes = isRetried ? RETRIED_INLINE_BYTES : undefined;
    const result = report.result && (await this.#store(report.result, files, inlineBytes));
    if (result && !result.ok) {
      this.#deps.logger.warn({ run: runId, reason: result.error.message }, 'run output not stored yet');
      return AGAIN;
    }
    const run = this.#runOf(from, report);
    if (run === null) return STALE;
    const placedAtMs = placementOf(run);
    if (!isPlaced(run)) {
      if (!result) return STALE;
      const told = { ...result.value, ...momentsOf(result.value, placedAtMs, this.#deps.clock.nowMs()) };
      return this.#propose({ type: 'run-result', runId, attempt, term, result: told });
    }
    const atMs = Math.max(this.#deps.clock.nowMs(), placedAtMs, run.startedAtMs ?? 0);
    const { rivalOf } = run.spec;
    // The success of a second attempt is that of the run.
    const whose =
      rivalOf !== undefined && state === 'succeeded' ? { runId: rivalOf.runId, rival: runId } : { runId };
    return this.#propose({
      ...{ type: 'run-finish', ...whose, attempt, term, state, error, atMs },
      result: result && { ...result.value, ...momentsOf(result.value, placedAtMs, atMs) },
    });
  }

  async #propose(command: Command): Promise<ControlResponse> {
    const outcome = await this.#deps.propose(command);
    if (!outcome.ok) return AGAIN;
    return outcome.value.ok ? { type: 'ok' } : STALE;
  }

  /**
   * The run, if this is its current attempt and this node carries it out: of others nobody may tell. Or carried it out
   * until it was cancelled, as long as nobody knows what it had done.
   */
  #runOf(from: NodeId, { runId, attempt, term }: Fence): Run | null {
    const run = this.#deps.tables.run(runId);
    if (run === undefined || run.assignment === null) return null;
    const isOpen = run.state === 'cancelled' && run.result === null;
    if (!isPlaced(run) && !isOpen) return null;
    const { assignment } = run;
    const isTheirs = assignment.attempt === attempt && assignment.term === term && assignment.node === from;
    return isTheirs ? run : null;
  }

  #filesOf(from: NodeId, { runId, attempt, term }: Fence): Set<string> {
    const known = this.#stored.get(runId);
    if (known !== undefined && this.#runOf(known.from, known.fence) !== null) return known.files;
    if (this.#stored.size >= this.#sweepAt) this.#sweep();
    const files = new Set<string>();
    this.#stored.set(runId, { fence: { runId, attempt, term }, from, files });
    return files;
  }

  /** Of attempts that are over. Each time when there are twice as many as were left: thousands may report at once. */
  #sweep(): void {
    for (const [id, { from, fence }] of this.#stored)
      if (this.#runOf(from, fence) === null) this.#stored.delete(id);
    this.#sweepAt = 2 * this.#stored.size + 1;
  }

  async #store(result: AttemptResult, files: Set<string>, inlineBytes?: number): Promise<Answer<RunResult>> {
    const { shelf, replicate } = this.#deps;
    const onStored = (sha256: string) => {
      files.add(sha256);
      return replicate(sha256);
    };
    const stdout = await storeOutput(result.stdout, shelf, onStored, inlineBytes);
    if (!stdout.ok) return stdout;
    const stderr = await storeOutput(result.stderr, shelf, onStored, inlineBytes);
    if (!stderr.ok) return stderr;
    return { ok: true, value: { ...result, stdout: stdout.value, stderr: stderr.value } };
  }
}

const placementOf = ({ spec, assignment }: Run): number => Math.max(spec.createdAtMs, assignment?.atMs ?? 0);

/** Where the bounds contradict each other the earlier one holds. */
const between = (earliest: number, told: number, latest: number): number =>
  Math.max(earliest, Math.min(told, latest));

/**
 * The moments of a run are told by three clocks, which may differ: of the masters that took it and its end, and of its
 * node. Those of its node are moved together to between the others, so that all are in order and durations stay.
 */
function momentsOf(
  { preparedAtMs, startedAtMs, executionTimeNs }: RunResult,
  placedAtMs: number,
  atMs: number,
): Pick<RunResult, 'preparedAtMs' | 'startedAtMs'> {
  const latestMs = Math.floor(atMs - executionTimeNs / 1e6);
  if (preparedAtMs === undefined) return { startedAtMs: between(placedAtMs, startedAtMs, latestMs) };
  const startingMs = Math.max(0, startedAtMs - preparedAtMs);
  const readyAtMs = between(placedAtMs, preparedAtMs, latestMs - startingMs);
  return { preparedAtMs: readyAtMs, startedAtMs: between(readyAtMs, readyAtMs + startingMs, latestMs) };
}

async function oneAtATime(
  underWay: Set<string>,
  runId: string,
  take: () => Promise<ControlResponse>,
): Promise<ControlResponse> {
  if (underWay.has(runId)) return AGAIN;
  underWay.add(runId);
  try {
    return await take();
  } finally {
    underWay.delete(runId);
  }
}
