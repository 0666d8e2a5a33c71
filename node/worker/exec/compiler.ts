/**
 * Compiles a function's code once, in the background, for its later starts: Python bytecode, TypeScript output and V8's
 * code cache. The compiler is a sandboxed process of the tenant that runs none of the function's code. Its output is
 * unpacked like an upload, into an entry of the bundle cache. The runtimes check each file before they use it.
 */
import { existsSync, statSync } from 'node:fs';
import { lstat, opendir } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { DEFAULT_SCALING } from '../../../protocols/schema/function.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { type TtlCache, ttlCache } from '../../base/lib/ttl-cache.ts';
import type { BundleFailure, BundleLease, CacheJob } from '../../code/bundle/types.ts';
import { unpackInThread } from '../../code/bundle/unpack-thread.ts';
import { compileLibrary } from '../../code/runtimes/python/standard-library.ts';
import type { Installation, Interpreter } from '../../code/runtimes/types.ts';
import type { RunAccess } from '../isolation/types.ts';
import type { Executor } from '../process/executor.ts';
import type { Collected, LaunchFailure, LaunchSpec } from '../process/launch.ts';
import type { Workload } from '../workload.ts';
import { ARCHIVE, MAX_COMPILED_BYTES } from '../workspace/compiled.ts';
import type { FunctionServices } from '../workspace/step.ts';

/** The start that asks for the compilation goes first. */
export const DELAY_MS = 2000;
export const TIME_LIMIT_MS = 600_000;
/** The pause before a version is compiled again, after a failure or an eviction. */
export const RETRY_MS = 600_000;
const MEMORY_BYTES = 1024 ** 3;
const MIN_AVAILABLE_BYTES = 512 * 1024 ** 2;
/** Less code than this compiles within a few milliseconds. */
const MIN_SOURCE_BYTES = 32 * 1024;
const MAX_EXAMINED_ENTRIES = 500;
const INTERRUPTED = new Error('the compiler was interrupted');

type Start = Workload & Pick<LaunchSpec, 'cpus' | 'domainCpus'>;
type Directories = NonNullable<RunAccess['bundles']>;
type Ended = Promise<{ readonly isGone: boolean; readonly collected?: Collected } | null>;

export interface CompilerDependencies extends Required<Pick<Executor, 'allocateUser' | 'readMemory'>> {
  launch(launch: LaunchSpec, kill: AbortSignal): Promise<Outcome<{ readonly ended: Ended }, LaunchFailure>>;
  readonly functions: () => Pick<FunctionServices, 'cache'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Compiler {
  readonly #deps: CompilerDependencies;
  readonly #queue = new TenantMutex();
  readonly #pending = new Set<string>();
  readonly #recent: TtlCache<object>;
  readonly #libraries = new WeakSet<Installation>();
  readonly #stopping = new AbortController();
  #current: { readonly kill: AbortController; readonly done: Promise<void> } | null = null;
  #count = 0;

  constructor(dependencies: CompilerDependencies) {
    this.#deps = dependencies;
    this.#recent = ttlCache(RETRY_MS, dependencies.clock);
  }

  /** Returns the compiled code. If there is none, this returns null at once, and has it compiled. */
  find(start: Start, interpreter: Interpreter, directories: Directories): BundleLease | null {
    if (interpreter.language.compiler === undefined || directories.code === undefined) return null;
    // Only browsers run the scripts of a static site.
    if (start.process.deployment?.handler?.site !== undefined) return null;
    const { cache } = this.#deps.functions();
    const key = keyOf(start, interpreter);
    const lease = cache.find(key);
    if (lease !== null && existsSync(lease.directory)) return lease;
    lease?.release();
    cache.discard(key);
    if (this.#pending.has(key) || this.#recent.has(key)) return null;
    void this.#schedule(key, start, async (kill) => {
      const { installed } = interpreter;
      if (!this.#libraries.has(installed)) await compileLibrary(installed, kill);
      kill.throwIfAborted();
      this.#libraries.add(installed);
      if (await isWorthCompiling(directories, interpreter))
        await this.#compile(key, start, interpreter, kill);
    });
    return null;
  }

  /** Ends the compilation in progress, which frees its user. */
  async interrupt(): Promise<void> {
    this.#current?.kill.abort(INTERRUPTED);
    await this.#current?.done;
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.interrupt();
  }

  async #schedule(key: string, start: Start, work: (kill: AbortSignal) => Promise<void>): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#pending.add(key);
    const giveWay = () => pause(clock, DELAY_MS, AbortSignal.any([this.#stopping.signal]));
    await giveWay();
    await this.#queue.take(tenantOf(start), async () => {
      if (this.#stopping.signal.aborted) return;
      const kill = new AbortController();
      const cancel = clock.after(TIME_LIMIT_MS, () => kill.abort());
      const done = work(kill.signal).catch((error: unknown) =>
        logger.info(
          { taskId: start.taskId, reason: messageOf(error) },
          'function not compiled, so it starts more slowly',
        ),
      );
      this.#current = { kill, done };
      await done;
      cancel();
      // The next compiler must not take the user that was freed for a run.
      if (kill.signal.reason === INTERRUPTED) await giveWay();
    });
    this.#recent.set(key, {});
    this.#pending.delete(key);
  }

  async #compile(key: string, start: Start, interpreter: Interpreter, kill: AbortSignal): Promise<void> {
    const { allocateUser, launch, readMemory, functions, logger } = this.#deps;
    const { availableBytes } = readMemory();
    if (availableBytes < MIN_AVAILABLE_BYTES) throw new Error('the node is short of memory');
    const store = async (archive: string): Promise<void> => {
      const recipe = { key, tenant: tenantOf(start), fill: (job: CacheJob) => unpack(archive, job, kill) };
      // The archive is open only until this returns, so the wait must not end before the unpacking.
      const lease = await functions().cache.obtain(recipe, new AbortController().signal);
      if (!lease.ok) throw new Error(lease.error.message);
      lease.value.release();
      logger.debug({ taskId: start.taskId }, 'function compiled');
    };
    const name = `compile${++this.#count}`;
    const user = await allocateUser(name, 1);
    if (!user.ok) throw new Error(user.error.message);
    const launched = await launch(
      {
        ...codeOf(start, Math.min(MEMORY_BYTES, Math.floor(availableBytes / 2))),
        job: { kind: 'compile', interpreter, store },
        name,
        attempt: 1,
        user: user.value,
        filePath: null,
        outputLimitBytes: 1024,
      },
      kill,
    );
    const end = launched.ok ? await launched.value.ended : null;
    await user.value.release(end?.isGone);
    const problem = launched.ok ? end?.collected?.problem : launched.error.message;
    if (problem !== undefined) throw new Error(problem);
  }
}

const tenantOf = ({ policy }: Start): string => policy.tenant?.name ?? DEFAULT_TENANT;

/** An upgrade in place, of the interpreter or of fsched, changes the time of its file. */
function keyOf(start: Start, { language, installed }: Interpreter): string {
  const programs = [installed.executable, language.compiler?.at(-1) ?? ''];
  const times = programs.map((path) => orNull(() => statSync(path).ctimeMs));
  const { taskId, process } = start;
  return JSON.stringify(['compiled', tenantOf(start), taskId, process.sha256, installed.executable, times]);
}

/** Keeps a function's code and tenant, and none of its variables, secrets, volumes, inputs or network access. */
function codeOf(start: Start, memoryBytes: number): Omit<Start, 'job'> {
  const { taskId, domain, process, policy } = start;
  const { fileName, sha256, command, entry, deployment } = process;
  return {
    taskId,
    domain,
    cpus: start.domainCpus ?? start.cpus,
    process: {
      fileName,
      sha256,
      command,
      ...(entry !== undefined && { entry }),
      ...(deployment && { deployment }),
      memoryBytes,
      secrets: [],
      inputs: [],
      outputs: [],
      concurrency: 1,
      network: false,
    },
    policy: {
      ...(policy.tenant && { tenant: policy.tenant }),
      lowPriority: true,
      timeLimitMs: TIME_LIMIT_MS,
      ways: 1,
      sensitive: false,
      scaling: DEFAULT_SCALING,
    },
  };
}

async function isWorthCompiling(
  { code = '', environment }: Directories,
  { language, installed }: Interpreter,
): Promise<boolean> {
  const isNode = installed.runtime === 'node';
  // Python's dependencies are compiled when they are installed.
  if (isNode && environment !== undefined) return true;
  const directories = [code];
  let entries = 0;
  let bytes = 0;
  for (const directory of directories)
    for await (const entry of await opendir(directory)) {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) directories.push(path);
      else if (isNode && /\.[cm]?tsx?$/.test(path)) return true;
      else if (language.source?.extensions.includes(extname(path))) bytes += (await lstat(path)).size;
      if (bytes >= MIN_SOURCE_BYTES || ++entries > MAX_EXAMINED_ENTRIES) return true;
    }
  return false;
}

async function unpack(
  blobPath: string,
  job: CacheJob,
  kill: AbortSignal,
): Promise<Outcome<void, BundleFailure>> {
  const request = { blobPath, fileName: ARCHIVE, directory: job.directory };
  try {
    await job.reserve(0);
    for await (const bytes of unpackInThread(request, AbortSignal.any([job.signal, kill]))) {
      if (bytes > MAX_COMPILED_BYTES) throw new Error('the compiled code is too large');
      await job.reserve(bytes);
    }
    return succeed(undefined);
  } catch (error) {
    return fail({ code: 'INVALID', message: messageOf(error) });
  }
}
