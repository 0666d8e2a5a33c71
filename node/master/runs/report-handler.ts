/** Commits workers' reports of their attempts, and acknowledges a report only once it is durable. */

import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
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
import type { StateStore } from '../../state/state-store.ts';
import type { OutputIntake } from '../files/output-intake.ts';
import type { Propose } from '../propose.ts';
import { storeOutput } from './outputs.ts';

export interface ReportHandlerDependencies {
  readonly stateStore: StateStore;
  readonly propose: Propose;
  readonly shelf: WritableBlobStore;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly outputs: Pick<OutputIntake, 'take'>;
  /** Whether a run that node `from` could not start may move to another node. */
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

/** A report stores at most one blob each for standard output and standard error. */
const FILES_OF_A_REPORT = 2;
/** A run stays in memory with all its attempts until it finishes, so less of their output is inline. */
const RETRIED_INLINE_BYTES = 1024;

/** The blobs that the reports of an unfinished attempt have stored. */
interface Stored {
  readonly fence: Fence;
  readonly from: NodeId;
  readonly files: Set<string>;
}

/**
 * A worker is trusted only about its own current attempt. A report is validated before its output is stored, and again
 * before it is proposed, because stale blobs stay on disk for an hour and proposals stay in the log. For the same
 * reason, only one report per run is handled at a time, and a worker that keeps reporting different outputs for one
 * attempt is refused. A correct worker repeats the same report.
 */
export class ReportHandler {
  readonly #deps: ReportHandlerDependencies;
  /** The runs whose start notice is being handled. `#reporting` is the same for final reports. */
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

  /** Requeues a run that a stopping node returned. The attempt does not count against the run. */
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
      supports(this.#deps.stateStore.featureLevel, 'runHistory') && retryAfterMs(current, report) !== null;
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
    // A successful speculative attempt finishes the original run.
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
   * Returns the run if the fence matches its current attempt and that attempt is assigned to `from`. A cancelled run
   * also qualifies until its result has been reported.
   */
  #runOf(from: NodeId, { runId, attempt, term }: Fence): Run | null {
    const run = this.#deps.stateStore.run(runId);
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

  /**
   * Drops the entries of finished attempts. It runs when the map has doubled, because thousands of runs may report at
   * once.
   */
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

/** Clamps a time. If the bounds conflict, `earliest` wins. */
const between = (earliest: number, told: number, latest: number): number =>
  Math.max(earliest, Math.min(told, latest));

/**
 * A run's timestamps come from up to three clocks: the master that placed it, its node, and the master that records
 * its end. This shifts the node's timestamps together into the range of the other two, which keeps both their order
 * and the durations.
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
