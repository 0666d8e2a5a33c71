/** Runs and arrays, with their files and output. */

import type { Readable } from 'node:stream';
import { type Answer, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Mode, Output, ReturnValue, Run } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { readWhole } from '../../../base/lib/read-whole.ts';
import { failureToError } from '../../../calls/http/errors.ts';
import { failedEventCounts } from '../../../cluster/store/history/failed-events.ts';
import { expiredRun } from '../../../cluster/store/history/lookup.ts';
import type { RunRequest, SubmitRequest } from '../../../master/requests.ts';
import { estimateSlowdown } from '../../../master/sizing/slowdown-estimate.ts';
import type { RunFilter, RunPage, RunProgress, RunsBackend, RunView } from '../../rest/backend.ts';
import { progressOf } from '../events/run-progress.ts';
import { listRuns, namesOfRun } from '../run-list.ts';
import { RunOutput, readOutput } from '../run-output.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

type RunAnswer = { readonly mode: 'INOP' } | { readonly mode: Mode; readonly view: RunView };

/** Fetches the blob from another node if necessary. */
async function openBlob(
  deps: BackendDependencies,
  sha256: string,
  tenant: string,
): Promise<Answer<Readable>> {
  const blob = (await deps.blobSync.ensure(sha256, undefined, tenant))
    ? await deps.blobStore.open(sha256)
    : null;
  return blob
    ? succeed(blob.content)
    : fail({ code: 'UNAVAILABLE', message: `${deps.blobSync.whyUnavailable(sha256)}; try again later` });
}

export function runsBackend(deps: BackendDependencies, access: MasterAccess): RunsBackend {
  const { history, clock, consensus, mesh } = deps;
  const runOutput = new RunOutput({ history, clock, consensus, call: mesh.call.bind(mesh), read });

  /**
   * Waits for a run to finish. The watch sees only runs in memory, so the archive is checked too: after a repeated
   * request or a snapshot, the run may already be archived.
   */
  async function finished(id: string, signal: AbortSignal, waitMs: number | null): Promise<Answer<Run>> {
    const watched = await deps.watch.finished(id, signal, waitMs);
    if (deps.stateStore.run(id) || (watched.ok && watched.value.finishedAtMs !== null)) return watched;
    const found = await deps.history.find(id);
    if (found.status === 'found') return succeed(found.run);
    return found.status === 'expired' ? fail(expiredRun(id)) : watched;
  }

  const namesOf = (run: Run) => namesOfRun(run, deps.stateStore);

  async function view(run: Run): Promise<RunView> {
    const { result } = run;
    const names = namesOf(run);
    if (!result) {
      const waits = deps.master()?.scheduler.waitOf(run) ?? null;
      return { run, ...names, stdout: null, stderr: null, waits };
    }
    const tenant = tenantOf(run.spec);
    const [stdout, stderr] = await Promise.all([read(result.stdout, tenant), read(result.stderr, tenant)]);
    // Fail if the output is unavailable, because empty output would look like a valid result.
    if (stdout === null || stderr === null)
      throw failureToError({
        code: 'UNAVAILABLE',
        message: `run ${run.spec.id} has finished, but no reachable node has its output; try again later`,
      });
    const estimate = estimateSlowdown(
      run,
      (cache) => deps.master()?.planner.expectedWhereRun(run, cache)?.predictedCurve,
    );
    const sizeFrom = deps.stateStore.task(run.spec.taskId)?.settings?.sizeFrom;
    const value = result.value && (await readValue(result.value, tenant));
    return { run, ...names, stdout, stderr, receipt: estimate, value, sizeFrom };
  }

  async function readValue(value: ReturnValue, tenant: string): Promise<string | Buffer | null> {
    if ('json' in value) return value.json;
    const blob = await openBlob(deps, value.sha256, tenant);
    return blob.ok ? readWhole(blob.value) : null;
  }

  function read(output: Output, tenant: string): Promise<Uint8Array | null> {
    return readOutput(output, deps.blobStore, (sha256) => deps.blobSync.ensure(sha256, undefined, tenant));
  }

  return {
    onRunProgress(listener: (progress: RunProgress) => void): Cancel {
      const { stateStore, master } = deps;
      return stateStore.onApplied((command, result) => {
        const progress = master() && progressOf(command, result, stateStore);
        if (progress) listener(progress);
      });
    },

    longestWaitSeconds(): number {
      const { stateStore, clock } = deps;
      const nowMs = clock.nowMs();
      const oldest = stateStore
        .activeRuns()
        .find(
          (run) => run.state === 'queued' && run.spec.after === undefined && (run.notBeforeMs ?? 0) <= nowMs,
        );
      return oldest ? Math.max(0, nowMs - oldest.spec.createdAtMs) / 1000 : 0;
    },

    run(request: RunRequest, signal: AbortSignal, waitMs: number | null): Promise<Answer<RunAnswer>> {
      return access.run<RunAnswer>(async (master) => {
        const admitted = await master.runs.run(request);
        if (!admitted.ok) return admitted;
        if (!admitted.value) return succeed({ mode: 'INOP' } as const);
        const ended = await finished(admitted.value.spec.id, signal, waitMs);
        if (!ended.ok) return ended;
        return succeed({ mode: ended.value.spec.mode, view: await view(ended.value) });
      });
    },

    submit(request: SubmitRequest): Promise<Answer<Run>> {
      return access.run((master) => master.runs.submit(request));
    },

    async awaitRun(id: string, waitMs: number | null, signal: AbortSignal): Promise<Answer<RunView>> {
      const outcome = await finished(id, signal, waitMs);
      return outcome.ok ? succeed(await view(outcome.value)) : outcome;
    },

    async runs(filter: RunFilter): Promise<RunPage> {
      const { runs, ...page } = await listRuns(filter, deps);
      return { ...page, runs: runs.map((run) => ({ run, ...namesOf(run) })) };
    },

    finishedRuns: () => deps.stateStore.finishedRuns(),
    async knownRun(id: string): Promise<Run | null> {
      return (await deps.history.run(id)) ?? null;
    },

    expiredIn: (id) => deps.stateStore.archive.expiredIn(id),

    async runView(id: string): Promise<RunView | null> {
      const run = await deps.history.run(id);
      return run ? view(run) : null;
    },

    async output(
      id: string,
      stream: 'stdout' | 'stderr',
      options: { readonly follow: boolean; readonly signal: AbortSignal },
    ): Promise<Answer<Readable>> {
      return runOutput.open(id, stream, options);
    },

    cancelRun(id: string): Promise<Answer<Run>> {
      return access.run((master) => master.cancel(id));
    },

    withFailedEvents: (work) => access.run((master) => work(master.asyncEvents.failed)),
    asyncEvents: () => ({
      failed: deps.master() ? failedEventCounts(deps.stateStore) : [],
      outlets: deps.master()?.asyncEvents.deliveries.statuses() ?? [],
    }),

    arrays: deps.stateStore.arrays,
    changeArrays: (change) => access.run((master) => change(master.arrays)),
    files: () => deps.stateStore.files.all(),
    uploadFile: (tenant, content) => access.run((master) => master.files.upload(tenant, content)),
    deleteFile: (tenant, sha256) => access.run((master) => master.files.delete(tenant, sha256)),
    deleteOutputs: (runId) => access.run((master) => master.files.deleteOutputs(runId)),
    openBlob: (sha256, tenant) => openBlob(deps, sha256, tenant),
  };
}
