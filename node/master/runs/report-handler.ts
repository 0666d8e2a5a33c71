/** Commits nodes' reports of their attempts, and acknowledges a report only once it is durable. */

import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import {
  type AttemptReport,
  type AttemptResult,
  type Fence,
  type StartedNotice,
  VERSION_REPLACED,
} from '../../../protocols/schema/attempt.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import { isPlaced, type Run, type RunResult } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { retryAfterMs, startRun } from '../../cluster/state/run-lifecycle.ts';
import type { OutputIntake } from '../files/output-intake.ts';
import type { Replicate } from '../files/push-shares.ts';
import type { ProposerDependencies } from '../propose.ts';
import { storeOutput } from './outputs.ts';

export interface ReportHandlerDependencies extends ProposerDependencies {
  readonly blobStore: WritableBlobStore;
  readonly replicate: Replicate;
  readonly outputs: Pick<OutputIntake, 'take'>;
  /** Whether a run that node `from` could not start may move to another node. */
  readonly mayMove: (run: Run, from: NodeId) => boolean;
  readonly logger: Logger;
}

const STALE: ControlResponse = {
  type: 'refused',
  code: 'STALE',
  message: 'this attempt is no longer the current one of its run',
};
const RETRY: ControlResponse = { type: 'not-master', master: null };

/** A report stores at most one blob each for standard output and standard error. */
const MAX_BLOBS_PER_REPORT = 2;
/**
 * The inline output limit for a retried attempt. The limit is low because a run stays in memory with all its attempts
 * until it finishes.
 */
const RETRIED_INLINE_BYTES = 1024;

/** The blobs that the reports of an unfinished attempt have stored. */
interface StoredBlobs {
  readonly fence: Fence;
  readonly from: NodeId;
  readonly files: Set<string>;
}

/**
 * A node is trusted only about its own current attempt. A report is validated before its output is stored, and again
 * before it is proposed, because stale blobs stay on disk for an hour and proposals stay in the log. For the same
 * reason, only one report per run is handled at a time, and a node that keeps reporting different outputs for one
 * attempt is refused. A correct node repeats the same report.
 */
export class ReportHandler {
  readonly #deps: ReportHandlerDependencies;
  /** The runs whose start report is being handled. `#reporting` has the runs whose final report is being handled. */
  readonly #starting = new Set<string>();
  readonly #reporting = new Set<string>();
  readonly #stored = new Map<string, StoredBlobs>();
  #sweepAt = 1;

  constructor(dependencies: ReportHandlerDependencies) {
    this.#deps = dependencies;
  }

  started(from: NodeId, notice: StartedNotice): Promise<ControlResponse> {
    const { runId, attempt, term } = notice;
    return oneAtATime(this.#starting, runId, async () => {
      const run = this.#currentRun(from, notice);
      if (run === null) return STALE;
      const atMs = clampTime(placementTime(run), notice.atMs, this.#deps.clock.nowMs());
      const step = { type: 'run-start', runId, attempt, term, atMs } as const;
      return startRun(run, step) === null ? STALE : this.#propose(step);
    });
  }

  report(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    return oneAtATime(this.#reporting, report.runId, () => this.#commitWithOutputs(from, report));
  }

  /** Requeues a run that a stopping node returned. The attempt does not count against the run. */
  async givenBack(from: NodeId, fence: Fence): Promise<ControlResponse> {
    const run = this.#currentRun(from, fence);
    if (run === null || !isPlaced(run)) return STALE;
    const { runId, attempt } = fence;
    const atMs = this.#deps.clock.nowMs();
    return this.#propose({
      type: 'run-requeue',
      runId,
      attempt,
      reason: 'its node was stopped',
      atMs,
      // The node may have started a release command or one-off command, which must not run twice.
      ...(run.spec.argv === undefined && { excused: true }),
    });
  }

  async #commitWithOutputs(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    const run = this.#currentRun(from, report);
    const { result } = report;
    if (run === null || result === null || (result.files ?? result.value) === undefined)
      return this.#commitReport(from, report);
    const taken = await this.#deps.outputs.take(run, from, result);
    if (taken.ok) {
      using _reservation = taken.value;
      return await this.#commitReport(from, report);
    }
    const { isFinal, message } = taken.error;
    this.#deps.logger.warn({ run: report.runId, reason: message }, 'run outputs not stored');
    if (!isFinal) return RETRY;
    const { files: _files, value: _value, ...rest } = result;
    const error = [report.error ?? [], `its outputs could not be stored: ${message}`].flat().join('; ');
    return this.#commitReport(from, {
      ...report,
      result: rest,
      error,
      state: report.state === 'succeeded' ? 'failed' : report.state,
    });
  }

  async #commitReport(from: NodeId, report: AttemptReport): Promise<ControlResponse> {
    const { runId, attempt, term, state, error } = report;
    const current = this.#currentRun(from, report);
    if (current === null) return STALE;
    const isReplaced = error === VERSION_REPLACED;
    if (report.elsewhere === true && isPlaced(current) && (isReplaced || this.#deps.mayMove(current, from))) {
      const reason = error ?? 'its node could not start it';
      const atMs = this.#deps.clock.nowMs();
      return this.#propose({
        type: 'run-requeue',
        runId,
        attempt,
        reason,
        atMs,
        excused: true,
        ...(!isReplaced && { unfit: true }),
      });
    }
    const files = this.#filesOf(from, report);
    if (files.size > MAX_BLOBS_PER_REPORT) return STALE;
    const isRetried = retryAfterMs(current, report) !== null;
    const inlineBytes = isRetried ? RETRIED_INLINE_BYTES : undefined;
    const result =
      report.result && (await this.#store(tenantOf(current.spec), report.result, files, inlineBytes));
    if (result && !result.ok) {
      this.#deps.logger.warn({ run: runId, reason: result.error.message }, 'run output not stored yet');
      return RETRY;
    }
    const run = this.#currentRun(from, report);
    if (run === null) return STALE;
    const placedAtMs = placementTime(run);
    if (!isPlaced(run)) {
      if (!result) return STALE;
      const reported = {
        ...result.value,
        ...alignTimestamps(result.value, placedAtMs, this.#deps.clock.nowMs()),
      };
      return this.#propose({ type: 'run-result', runId, attempt, term, result: reported });
    }
    const atMs = Math.max(this.#deps.clock.nowMs(), placedAtMs, run.startedAtMs ?? 0);
    const { rivalOf } = run.spec;
    // A successful speculative attempt finishes the original run.
    const ids =
      rivalOf !== undefined && state === 'succeeded' ? { runId: rivalOf.runId, rival: runId } : { runId };
    return this.#propose({
      type: 'run-finish',
      ...ids,
      attempt,
      term,
      state,
      error,
      atMs,
      result: result && { ...result.value, ...alignTimestamps(result.value, placedAtMs, atMs) },
    });
  }

  async #propose(command: Command): Promise<ControlResponse> {
    const outcome = await this.#deps.propose(command);
    if (!outcome.ok) return RETRY;
    return outcome.value.ok ? { type: 'ok' } : STALE;
  }

  /**
   * Returns the run if the fence matches its current attempt and that attempt is assigned to `from`. A cancelled run
   * also qualifies until its result has been reported.
   */
  #currentRun(from: NodeId, { runId, attempt, term }: Fence): Run | null {
    const run = this.#deps.stateStore.run(runId);
    if (run === undefined || run.assignment === null) return null;
    const awaitsResult = run.state === 'cancelled' && run.result === null;
    if (!isPlaced(run) && !awaitsResult) return null;
    const { assignment } = run;
    const isSameAttempt =
      assignment.attempt === attempt && assignment.term === term && assignment.node === from;
    return isSameAttempt ? run : null;
  }

  #filesOf(from: NodeId, { runId, attempt, term }: Fence): Set<string> {
    const known = this.#stored.get(runId);
    if (known !== undefined && this.#currentRun(known.from, known.fence) !== null) return known.files;
    if (this.#stored.size >= this.#sweepAt) this.#sweep();
    const files = new Set<string>();
    this.#stored.set(runId, { fence: { runId, attempt, term }, from, files });
    return files;
  }

  /**
   * Drops the entries of finished attempts. The sweep happens only when the map has doubled in size, because thousands
   * of runs may report at once.
   */
  #sweep(): void {
    for (const [id, { from, fence }] of this.#stored)
      if (this.#currentRun(from, fence) === null) this.#stored.delete(id);
    this.#sweepAt = 2 * this.#stored.size + 1;
  }

  async #store(
    tenant: string,
    result: AttemptResult,
    files: Set<string>,
    inlineBytes?: number,
  ): Promise<Answer<RunResult>> {
    const { blobStore, replicate } = this.#deps;
    const onStored = (sha256: string, size: number) => {
      files.add(sha256);
      return replicate(sha256, { tenant, size });
    };
    const stdout = await storeOutput(result.stdout, blobStore, onStored, inlineBytes);
    if (!stdout.ok) return stdout;
    const stderr = await storeOutput(result.stderr, blobStore, onStored, inlineBytes);
    if (!stderr.ok) return stderr;
    return { ok: true, value: { ...result, stdout: stdout.value, stderr: stderr.value } };
  }
}

const placementTime = ({ spec, assignment }: Run): number =>
  Math.max(spec.createdAtMs, assignment?.atMs ?? 0);

/** Clamps a time. If the bounds conflict, `earliest` wins. */
const clampTime = (earliest: number, reported: number, latest: number): number =>
  Math.max(earliest, Math.min(reported, latest));

/**
 * A run's timestamps come from up to three clocks: the master that placed the run, the run's node, and the master that
 * records its end. This function shifts the node's timestamps together into the range between the two masters'
 * timestamps, which keeps both their order and the durations.
 */
function alignTimestamps(
  { preparedAtMs, startedAtMs, executionTimeNs }: RunResult,
  placedAtMs: number,
  atMs: number,
): Pick<RunResult, 'preparedAtMs' | 'startedAtMs'> {
  const latestMs = Math.floor(atMs - executionTimeNs / 1e6);
  if (preparedAtMs === undefined) return { startedAtMs: clampTime(placedAtMs, startedAtMs, latestMs) };
  const startingMs = Math.max(0, startedAtMs - preparedAtMs);
  const readyAtMs = clampTime(placedAtMs, preparedAtMs, latestMs - startingMs);
  return { preparedAtMs: readyAtMs, startedAtMs: clampTime(readyAtMs, readyAtMs + startingMs, latestMs) };
}

async function oneAtATime(
  inProgress: Set<string>,
  runId: string,
  handle: () => Promise<ControlResponse>,
): Promise<ControlResponse> {
  if (inProgress.has(runId)) return RETRY;
  inProgress.add(runId);
  try {
    return await handle();
  } finally {
    inProgress.delete(runId);
  }
}
