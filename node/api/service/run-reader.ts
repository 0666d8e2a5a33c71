/** Reads runs with their output and their files, which may be in the archive or on other nodes. */

import type { Readable } from 'node:stream';
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Output, ReturnValue, Run } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { readWhole } from '../../base/lib/read-whole.ts';
import { failureToError } from '../../calls/http/errors.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { BlobSync } from '../../cluster/store/blobs/blob-sync.ts';
import { expiredRun } from '../../cluster/store/history/lookup.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import type { Master } from '../../master/master.ts';
import type { WaitReason } from '../../master/runs/scheduling-loop.ts';
import { estimateSlowdown, type SlowdownEstimate } from '../../master/sizing/slowdown-estimate.ts';
import { listRuns, namesOfRun, type RunNames } from './run-list.ts';
import { RunOutput, type RunOutputDependencies, readOutput } from './run-output.ts';
import type { Page, RunFilter } from './run-page.ts';
import type { RunWatch } from './run-watch.ts';

/** A run and, if it has finished, its output. */
export interface RunView extends RunNames {
  readonly run: Run;
  readonly stdout: Uint8Array | null;
  readonly stderr: Uint8Array | null;
  /** Why the run is waiting. Null if the run is not waiting, or if this node does not know. @default null */
  readonly waits?: WaitReason | null;
  /**
   * The estimated slowdown of the run from sharing the cache. Null if there is no estimate, or if this node does not
   * have it. @default null
   */
  readonly receipt?: SlowdownEstimate | null;
  /** The handler's return value as JSON text. Null if a value exists but no reachable node has it. */
  readonly value?: string | Buffer | null | undefined;
  /** The function's `sizeFrom` setting. */
  readonly sizeFrom?: string | undefined;
}

export interface RunPage extends Omit<Page, 'runs'> {
  /** Newest first. */
  readonly runs: readonly (RunNames & { readonly run: Run })[];
}

export interface RunReaderDependencies extends Pick<RunOutputDependencies, 'consensus' | 'clock'> {
  readonly master: () => Master | null;
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly watch: Pick<RunWatch, 'finished'>;
  readonly mesh: Pick<Mesh, 'call'>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly blobSync: Pick<BlobSync, 'ensure' | 'whyUnavailable'>;
}

export class RunReader {
  readonly #deps: RunReaderDependencies;
  readonly output: RunOutput;

  constructor(dependencies: RunReaderDependencies) {
    const { mesh } = dependencies;
    this.#deps = dependencies;
    this.output = new RunOutput({ ...dependencies, call: mesh.call.bind(mesh), read: this.#read.bind(this) });
  }

  async list(filter: RunFilter): Promise<RunPage> {
    const { runs, ...page } = await listRuns(filter, this.#deps);
    return { ...page, runs: runs.map((run) => ({ run, ...namesOfRun(run, this.#deps.stateStore) })) };
  }

  /** Returns null if the run is unknown or has expired. */
  async view(id: string): Promise<RunView | null> {
    const run = await this.#deps.history.run(id);
    return run ? this.#viewOf(run) : null;
  }

  /** Waits at most `waitMs` for a run to finish, and returns it as it is then. `signal` ends the wait, not the run. */
  async awaitEnd(id: string, waitMs: number | null, signal: AbortSignal): Promise<Answer<RunView>> {
    const outcome = await this.#finished(id, signal, waitMs);
    return outcome.ok ? succeed(await this.#viewOf(outcome.value)) : outcome;
  }

  /** Fetches the blob from another node if necessary. The caller must have checked that the request may read it. */
  async openBlob(sha256: string, tenant: string): Promise<Answer<Readable>> {
    const { blobSync, blobStore } = this.#deps;
    const blob = (await blobSync.ensure(sha256, undefined, tenant)) ? await blobStore.open(sha256) : null;
    return blob
      ? succeed(blob.content)
      : fail({ code: 'UNAVAILABLE', message: `${blobSync.whyUnavailable(sha256)}; try again later` });
  }

  /**
   * The watch sees only runs in memory, so the archive is checked too: after a repeated request or a snapshot, the run
   * may already be archived.
   */
  async #finished(id: string, signal: AbortSignal, waitMs: number | null): Promise<Answer<Run>> {
    const { watch, stateStore, history } = this.#deps;
    const watched = await watch.finished(id, signal, waitMs);
    if (stateStore.run(id) || (watched.ok && watched.value.finishedAtMs !== null)) return watched;
    const found = await history.find(id);
    if (found.status === 'found') return succeed(found.run);
    return found.status === 'expired' ? fail(expiredRun(id)) : watched;
  }

  async #viewOf(run: Run): Promise<RunView> {
    const { stateStore, master } = this.#deps;
    const { result } = run;
    const names = namesOfRun(run, stateStore);
    if (!result) {
      const waits = master()?.scheduler.waitOf(run) ?? null;
      return { run, ...names, stdout: null, stderr: null, waits };
    }
    const tenant = tenantOf(run.spec);
    const [stdout, stderr] = await Promise.all([
      this.#read(result.stdout, tenant),
      this.#read(result.stderr, tenant),
    ]);
    // Fail if the output is unavailable, because empty output would look like a valid result.
    if (stdout === null || stderr === null)
      throw failureToError({
        code: 'UNAVAILABLE',
        message: `run ${run.spec.id} has finished, but no reachable node has its output; try again later`,
      });
    const estimate = estimateSlowdown(
      run,
      (cache) => master()?.planner.expectedWhereRun(run, cache)?.predictedCurve,
    );
    const sizeFrom = stateStore.task(run.spec.taskId)?.settings?.sizeFrom;
    const value = result.value && (await this.#readValue(result.value, tenant));
    return { run, ...names, stdout, stderr, receipt: estimate, value, sizeFrom };
  }

  async #readValue(value: ReturnValue, tenant: string): Promise<string | Buffer | null> {
    if ('json' in value) return value.json;
    const blob = await this.openBlob(value.sha256, tenant);
    return blob.ok ? readWhole(blob.value) : null;
  }

  #read(output: Output, tenant: string): Promise<Uint8Array | null> {
    const { blobStore, blobSync } = this.#deps;
    return readOutput(output, blobStore, (sha256) => blobSync.ensure(sha256, undefined, tenant));
  }
}
