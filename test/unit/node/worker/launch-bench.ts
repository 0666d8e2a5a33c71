/** A worker with real processes and its own directory, for tests of how programs behave. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock, systemRandom } from '../../../../node/base/os/adapters.ts';
import { readSpace } from '../../../../node/base/os/disk-space.ts';
import { listProcesses, readEnvironment, readProcess } from '../../../../node/base/os/procfs.ts';
import { SiteSet } from '../../../../node/calls/host/site-set.ts';
import type { Partitions } from '../../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { discoverTopology } from '../../../../node/llc/topology.ts';
import type { LlcDomain } from '../../../../node/llc/types.ts';
import { AttemptService } from '../../../../node/worker/attempt-service.ts';
import {
  ProcessExecutor,
  type ProcessExecutorDependencies,
} from '../../../../node/worker/exec/process-executor.ts';
import { type IsolationOptions, PLAIN } from '../../../../node/worker/isolation/types.ts';
import { LauncherClient } from '../../../../node/worker/launcher/launcher-client.ts';
import type { Instrument } from '../../../../node/worker/process/instrument.ts';
import { type DiskLimits, DiskWatch } from '../../../../node/worker/quota/disk-watch.ts';
import type { FunctionServices } from '../../../../node/worker/workspace/step.ts';
import type { AttemptReport, Dispatch, StartedNotice } from '../../../../protocols/schema/attempt.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { LAUNCHER_PATH } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

export interface LaunchBenchOptions {
  readonly outputLimitBytes?: number;
  readonly searchPath?: string;
  readonly isolation?: Partial<IsolationOptions>;
  /** @default cache ways are counted but not enforced */
  readonly partitions?: Partitions;
  /** Paths that no program may see. @default [] */
  readonly hidden?: readonly string[];
  /** The disk limits of runs. @default disk use is not watched */
  readonly disk?: DiskLimits;
  /** The parent of the bench's directory. @default the system's temporary directory */
  readonly base?: string;
  /** The instrument for profiling runs. @default none */
  readonly instrument?: Instrument;
  readonly functions?: () => FunctionServices;
  readonly observe?: ProcessExecutorDependencies['observe'];
}

export class LaunchBench implements AsyncDisposable {
  readonly directory: string;
  readonly domain: LlcDomain;
  readonly worker: AttemptService;
  readonly sites: SiteSet;
  readonly executor: ProcessExecutor;
  readonly launcher = new LauncherClient(LAUNCHER_PATH, silentLogger);
  readonly #reports = new Map<string, PromiseWithResolvers<AttemptReport>>();
  readonly #started = new Map<string, PromiseWithResolvers<StartedNotice>>();
  #source = '';

  private constructor(directory: string, domain: LlcDomain, options: LaunchBenchOptions) {
    this.directory = directory;
    this.domain = domain;
    const {
      searchPath,
      isolation,
      hidden,
      partitions,
      instrument,
      disk,
      functions,
      observe,
      ...workerOptions
    } = options;
    const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
    const topology = { domains: [domain], source: 'sysfs', cpuModel: 'test' } as const;
    const launch = {
      directory: join(directory, 'work'),
      openDirectory: join(directory, 'open'),
      searchPath: searchPath ?? process.env.PATH ?? '',
      lang: process.env.LANG ?? 'C.UTF-8',
      ...(isolation === undefined ? {} : { isolation: { ...PLAIN, ...isolation } }),
      ...(hidden === undefined ? {} : { hidden }),
    };
    this.executor = new ProcessExecutor(launch, {
      ...ports,
      disk: disk ? watchOf(disk) : null,
      launcher: this.launcher,
      observe,
      ...(functions && { functions }),
    });
    this.worker = new AttemptService(workerOptions, {
      ...ports,
      topology,
      partitions: partitions ?? new UnenforcedPartitions({ reason: 'test' }, { topology }),
      executor: this.executor,
      instrument: () => (instrument ? succeed(instrument) : fail('it measures nothing')),
      shortage: () => null,
      taskFile: async () => this.#source,
      onChange: () => undefined,
      deliverStarted: (notice) => entry(this.#started, notice.runId).resolve(notice),
      deliverReport: async (report) => {
        entry(this.#reports, report.runId).resolve(report);
        return 'accepted';
      },
    });
    this.sites = this.worker.attach((resources) => new SiteSet(resources));
  }

  static async create(options: LaunchBenchOptions = {}): Promise<LaunchBench> {
    const { domains } = await discoverTopology();
    const directory = await mkdtemp(join(options.base ?? tmpdir(), 'fsched-worker-'));
    // Other users must be able to traverse this directory to reach their run directories.
    await chmod(directory, 0o711);
    const bench = new LaunchBench(directory, { ...(domains[0] as LlcDomain), ways: 64 }, options);
    try {
      await bench.worker.start();
    } catch (error) {
      // Dispose of the bench, or the running launcher would make the test hang without showing the error.
      await bench[Symbol.asyncDispose]();
      throw error;
    }
    return bench;
  }

  /** Dispatches a task whose file holds `source`, and returns the run id. */
  async start(source: string | Uint8Array, changes: Partial<Dispatch> = {}): Promise<string> {
    const runId = changes.runId ?? `test${randomBytes(6).toString('hex')}`;
    const path = join(this.directory, `${runId}.source`);
    await writeFile(path, source);
    // A simultaneous run may read this field, so the file must be complete by now.
    this.#source = path;
    const dispatch = dispatchOf({
      runId,
      domain: this.domain.id,
      ways: 1,
      command: process.execPath,
      ...changes,
    });
    assert.deepEqual(await this.worker.dispatch(dispatch), { ok: true, value: undefined });
    return runId;
  }

  /** Resolves when the program runs. */
  started(runId: string): Promise<StartedNotice> {
    return entry(this.#started, runId).promise;
  }

  reported(runId: string): Promise<AttemptReport> {
    return entry(this.#reports, runId).promise;
  }

  async run(source: string | Uint8Array, changes: Partial<Dispatch> = {}) {
    const runId = await this.start(source, changes);
    const report = await this.reported(runId);
    // A build's directory is removed after its report.
    if (changes.build !== undefined) await this.worker.idle();
    await this.assertNothingLeft(runId);
    return { ...report, runId, stdout: text(report, 'stdout'), stderr: text(report, 'stderr') };
  }

  /**
   * Resolves with the standard output so far, once it contains `part`. Use it only for programs that keep running,
   * because the worker may already have dropped a program that has exited.
   */
  async written(runId: string, part: string): Promise<string> {
    for (;;) {
      const output = this.worker.output(runId, 1, 'stdout', 0);
      const soFar = Buffer.from(output?.bytes ?? []).toString();
      if (soFar.includes(part)) return soFar;
      assert.ok(output !== null && !output.ended, `the program ended without writing ${part}: ${soFar}`);
      await new Promise<void>((resolve) => systemClock.after(5, resolve));
    }
  }

  /** Asserts that the run has no live process and no directory. */
  async assertNothingLeft(runId: string): Promise<void> {
    assert.deepEqual(await livingOf(runId), []);
    const names = [...readNames(join(this.directory, 'work')), ...readNames(join(this.directory, 'open'))];
    assert.deepEqual(
      names.filter((name) => name.startsWith(runId)),
      [],
    );
  }

  /** Stops the worker and cleans up. It may be called more than once. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker.stop();
    await this.launcher[Symbol.asyncDispose]();
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Creates a watch for a disk that never runs low. */
function watchOf(limits: DiskLimits): DiskWatch {
  const reserve = { check: async () => undefined, status: null };
  return new DiskWatch(limits, { reserve, readSpace, clock: systemClock, logger: silentLogger });
}

/** The live processes that have the run's id in their environment. */
export async function livingOf(runId: string): Promise<number[]> {
  const entries = (await listProcesses())?.entries ?? [];
  return entries
    .filter((process) => process.alive)
    .filter((process) => readEnvironment(process.pid)?.includes(`FSCHED_RUN_ID=${runId}\0`))
    .map((process) => process.pid);
}

function readNames(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory) : [];
}

/** Whether the process is alive. A zombie does not count as alive. */
export function isAlive(pid: number): boolean {
  return readProcess(pid)?.alive === true;
}

function text(report: AttemptReport, stream: 'stdout' | 'stderr'): string {
  return Buffer.from(report.result?.[stream].bytes ?? []).toString();
}

function entry<T>(map: Map<string, PromiseWithResolvers<T>>, key: string): PromiseWithResolvers<T> {
  const found = map.get(key) ?? Promise.withResolvers<T>();
  map.set(key, found);
  return found;
}
