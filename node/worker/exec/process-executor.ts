/** The `Executor` that runs programs as Linux processes. */

import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { type TtlCache, ttlCache } from '../../base/lib/ttl-cache.ts';
import type { NetworkPolicy } from '../../base/net/outbound-policy.ts';
import { LoopDelay } from '../../base/os/loop-delay.ts';
import { readNodeMemory } from '../../base/os/node-memory.ts';
import { openProcessSlots } from '../../base/os/process-slots.ts';
import type { Swap } from '../../base/os/swap.ts';
import { type CommandFailure, resolveProgram } from '../command.ts';
import { Firewall } from '../firewall/firewall.ts';
import { openMachine } from '../firewall/requirements.ts';
import { ResolverFiles } from '../firewall/resolver-files.ts';
import { readAccounts } from '../isolation/accounts.ts';
import { type IsolationDependencies, openIsolation } from '../isolation/open-isolation.ts';
import type { PriorityPolicy } from '../isolation/priority/types.ts';
import { mayProbeAs } from '../isolation/probe.ts';
import { clearSecrets } from '../isolation/secret-files.ts';
import { type IsolationOptions, PLAIN, type UidLease } from '../isolation/types.ts';
import { CLAIMS_DIRECTORY, UidClaims } from '../isolation/uid-claims.ts';
import { killSurvivors } from '../isolation/user-sweep.ts';
import { tagOf, workDirectoryOf } from '../isolation/work-directory.ts';
import type { Driver } from '../process/driver.ts';
import { type Executor, NO_USERS, type UserFailure } from '../process/executor.ts';
import { InstanceApis } from '../process/instance-apis.ts';
import { type LaunchedProcess, type LaunchFailure, type LaunchSpec, usesBundle } from '../process/launch.ts';
import type { ProcessListener, ResidentProcess } from '../process/process-port.ts';
import { refuseUntrusted } from '../process/trusted-code.ts';
import type { DiskWatch } from '../quota/disk-watch.ts';
import { readMemoryBytes } from '../quota/memory-usage.ts';
import { loadsCode } from '../warm/shims.ts';
import type { AttemptJob } from '../workload.ts';
import { CleanupRetry } from '../workspace/cleanup-retry.ts';
import type { FunctionServices, WorkspaceServices } from '../workspace/step.ts';
import { variablesOf } from '../workspace/variables.ts';
import { Compiler } from './compiler.ts';
import { type ExecutionServices, execute } from './execute.ts';
import { type NativeProcess, nativeDriver } from './native-driver.ts';
import { PreviousRuns } from './previous-runs.ts';
import { launchResident } from './resident/launch-resident.ts';
import { PageTools } from './resident/page-tools.ts';
import type { SupervisorDependencies } from './supervisor.ts';
import { UsageMeter } from './usage-meter.ts';
import { WarmPool } from './warm-pool.ts';

export interface ProcessExecutorOptions {
  /** The parent of the run directories. It contains nothing else. */
  readonly directory: string;
  /**
   * Replaces `directory` if programs run as another user without a sandbox, because that user must be able to reach
   * the run directories.
   * @default `directory`
   */
  readonly openDirectory?: string;
  /** Where this machine's daemons claim per-run users. @default CLAIMS_DIRECTORY */
  readonly claimsDirectory?: string;
  /** Paths that a sandbox must never expose. @default [] */
  readonly hidden?: readonly string[];
  /** The search path for programs, which is also their PATH. If empty, the usual directories are used. */
  readonly searchPath: string;
  /** The LANG variable of programs. @default C.UTF-8 */
  readonly lang?: string;
  /** @default the daemon's own user, no limits, no sandbox */
  readonly isolation?: IsolationOptions;
}

export interface ProcessExecutorDependencies extends IsolationDependencies {
  /** Enforces the disk limits of runs. @default null: disk use is not watched */
  readonly disk?: DiskWatch | null;
  /** Looks a task up in the node's copy of the cluster state. */
  readonly taskOf?: (taskId: string) => Task | undefined;
  readonly acquireVolume?: WorkspaceServices['acquireVolume'];
  /** @default no tenant has network rules */
  readonly networkPolicy?: NetworkPolicy;
  readonly ephemeral?: ExecutionServices['ephemeral'];
  readonly observe?: SupervisorDependencies['observe'];
  /** Why the disk is too full for large writes, or null if it has space. @default always null */
  readonly shortage?: () => string | null;
  /**
   * Returns the services for deployed functions. It is called for each run, because the blob store opens after the
   * executor.
   * @default runs that need these services fail
   */
  readonly functions?: () => FunctionServices;
}

/** How long the result of a search path lookup is cached. */
const LOOKUP_TTL_MS = 1000;

/** The services that exist once `start` has finished. */
interface Ready extends ExecutionServices {
  readonly driver: Driver;
  readonly firewall: Firewall;
  readonly resolverFiles: ResolverFiles;
  readonly pageTools: PageTools;
}

const NO_RULES: NetworkPolicy = { rulesOf: () => [], machines: { hosts: () => [], apis: () => [] } };

export class ProcessExecutor implements Executor {
  readonly readMemory = readNodeMemory;
  readonly readFreeSlots = openProcessSlots();
  readonly instanceApis = new InstanceApis();
  readonly usage: UsageMeter;
  readonly #options: ProcessExecutorOptions;
  readonly #searchPath: string;
  readonly #deps: ProcessExecutorDependencies;
  readonly #loopDelay: LoopDelay;
  readonly #leftovers: CleanupRetry;
  readonly #compiler: Compiler;
  /** Caches search path lookups by name. */
  readonly #lookups: TtlCache<Promise<Outcome<string, CommandFailure>>>;
  readonly #warm: WarmPool;
  #warmed = 0;
  readonly #starts = { cold: 0, warm: 0 };
  readonly #previous: PreviousRuns;
  readonly #stopped = new AbortController();
  #previousEnded: Promise<boolean> | null = null;
  #ready: Ready | null = null;

  constructor(options: ProcessExecutorOptions, dependencies: ProcessExecutorDependencies) {
    this.#options = options;
    this.#searchPath = options.searchPath;
    this.#deps = dependencies;
    this.usage = new UsageMeter(dependencies);
    this.#loopDelay = new LoopDelay(dependencies.clock);
    this.#leftovers = new CleanupRetry(dependencies);
    this.#previous = new PreviousRuns([options.directory, options.openDirectory ?? options.directory], {
      ...dependencies,
      leftovers: this.#leftovers,
      signal: this.#stopped.signal,
    });
    this.#lookups = ttlCache(LOOKUP_TTL_MS, dependencies.clock);
    this.#compiler = new Compiler({
      functions: noFunctions,
      ...dependencies,
      allocateUser: this.#allocateUser.bind(this),
      launch: this.#launch.bind(this),
      readMemory: this.readMemory,
    });
    const start = this.#warmUp.bind(this);
    this.#warm = new WarmPool({}, { ...dependencies, start, variablesOf, readMemoryBytes });
  }

  /** The details of each problem that it can have, or nothing while that problem is absent. */
  readonly healthChecks = new Map<ProblemCode, () => string | null | undefined>([
    ['sandbox-impaired', () => this.#deps.launcher.healthWarning],
    ['limit-unenforced', () => this.#ready?.isolator.limitWarning],
    ['user-leftover', () => this.#ready?.isolator.userWarning],
    ['directory-leftover', () => this.#leftovers.healthWarning],
  ]);

  /** The number of cold starts and of warm starts. */
  get starts(): Readonly<Record<'cold' | 'warm', number>> {
    return this.#starts;
  }

  /** Which limits this node enforces, or null before `start`. */
  get limitStatus(): LimitStatus | null {
    return this.#ready?.isolator.limitStatus ?? null;
  }

  /** The parent of the run directories, or null before `start`. */
  get root(): string | null {
    return this.#ready?.isolator.root ?? null;
  }

  /**
   * Whether programs can connect to loopback services as the daemon's user. Before `start` this is unknown, so the
   * unsafe case is assumed.
   */
  get connectsAsDaemon(): boolean {
    return this.#ready?.isolator.connectsAsDaemon ?? true;
  }

  /** See `NodePriority.charge`. */
  chargeCpu(policy: PriorityPolicy, hasTarget: boolean, cpuMs: number): void {
    this.#ready?.isolator.priority.charge({ policy, cpuClass: hasTarget ? 'target' : 'normal' }, cpuMs);
  }

  processesOn(cpus: readonly number[]) {
    return this.#ready?.isolator.priority.processesOn(cpus) ?? [];
  }

  readSwap(): Swap | null {
    const swap = this.#ready?.isolator.readSwap();
    return swap?.ok ? swap.value : null;
  }

  moveToBackground(pid: number): void {
    this.#ready?.isolator.priority.moveToBackground(pid);
  }

  get launcherPath(): string {
    return this.#deps.launcher.path;
  }

  get sandboxed(): boolean {
    return this.#ready?.isolator.sandboxed ?? false;
  }

  /** Whether a run that requests network access gets it. */
  get allowsNetwork(): boolean {
    return this.#ready?.isolator.allowsNetwork ?? false;
  }

  /** The fields of the node's capacity notice that describe its sandbox. */
  get sandboxNotice(): Pick<CapacityNotice, 'sharesNetwork' | 'sandboxLacks' | 'trustedOnly'> {
    if (this.#ready === null) return {};
    const { isolator, firewall } = this.#ready;
    const sandboxLacks = {
      ...isolator.lacks,
      ...(firewall.lack !== null && { networkRules: firewall.lack }),
    };
    return {
      ...(isolator.sharesNetwork({}) && { sharesNetwork: true }),
      ...(Object.keys(sandboxLacks).length > 0 && { sandboxLacks }),
      ...(isolator.isTrustedOnly && { trustedOnly: true }),
    };
  }

  /** Applies a change of the network policy to the running programs. */
  reviewNetwork(): void {
    void this.#ready?.firewall.review();
  }

  /**
   * The parent of the run directories if runs are unsandboxed and use other users, who cannot reach the data
   * directory. Otherwise null.
   */
  get openRoot(): string | null {
    return this.#ready?.isolator.isRootOpen === true ? this.root : null;
  }

  /** @throws IsolationError if the requested isolation is unavailable */
  async start(): Promise<void> {
    const { directory, openDirectory = directory, hidden = [], isolation = PLAIN } = this.#options;
    const { clock, logger, launcher } = this.#deps;
    await this.#endPrevious((uid) => mayProbeAs(uid, isolation.runAs));
    const searchPath = this.#searchPath;
    const place = { searchPath, directory, openDirectory, hidden, tag: tagOf(directory) };
    const { claimsDirectory = CLAIMS_DIRECTORY } = this.#options;
    const isolator = await openIsolation(isolation, { ...place, claimsDirectory }, this.#deps);
    // The cleanup of a user removes its directory too, and would kill another helper that does so as that user.
    void isolator.recoverUsers().then(() => this.#previous.remove());
    const driver = nativeDriver(launcher, {
      isolator,
      disk: this.#deps.disk ?? null,
      observe: this.#deps.observe,
      usage: this.usage,
      clock,
      logger,
    });
    const machine = await openMachine(isolator, searchPath, clock);
    const resolverFiles = new ResolverFiles(
      { directory: join(directory, '.resolver') },
      { onChange: () => this.reviewNetwork(), logger },
    );
    const policy = this.#deps.networkPolicy ?? NO_RULES;
    this.#ready = {
      isolator,
      resolverFiles,
      pageTools: new PageTools(launcher.path, logger),
      firewall: new Firewall({ policy, machine, resolverFiles, clock, logger }),
      instanceApis: this.instanceApis,
      driver,
      searchPath,
      clock,
      logger,
      lang: this.#options.lang ?? 'C.UTF-8',
      accounts: await readAccounts(),
      diskLimitBytes: isolation.limits.fileBytes,
      leftovers: this.#leftovers,
      compiler: this.#compiler,
      unpacking: new TenantMutex(),
      shortage: this.#deps.shortage ?? (() => null),
      functions: this.#deps.functions ?? noFunctions,
      acquireVolume: this.#deps.acquireVolume,
      ephemeral: this.#deps.ephemeral,
      findProgram: (name) =>
        this.#lookups.memo(name, { context: () => resolveProgram(name, searchPath, '/') }),
    };
    const { memory, warning } = isolator.limitStatus;
    for (const note of isolator.notes)
      logger.warn(memory === 'sampled' && note === warning ? { event: 'no-cgroups' } : {}, note);
    const described = isolator.describe(null);
    const message = described.sandbox === 'none' ? 'programs run without a sandbox' : 'programs are isolated';
    logger.info({ isolation: described, event: 'isolated' }, message);
  }

  /**
   * Removes the directories that the previous daemon process left, for a node whose disk is too full to start. Returns
   * whether there were any. After the first call, and after `start`, it does nothing.
   */
  async sweep(): Promise<boolean> {
    if (this.#previousEnded !== null) return false;
    const isFound = await this.#endPrevious(() => true);
    await this.#previous.remove();
    return isFound;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#compiler.stop();
    await this.#warm.stop();
    await this.#ready?.pageTools.stop();
    await this.#ready?.firewall[Symbol.asyncDispose]();
    await this.#ready?.resolverFiles[Symbol.asyncDispose]();
    this.#leftovers.stop();
    this.#loopDelay.stop();
    if (this.#ready !== null) await clearSecrets(this.#ready.isolator.root);
    await this.#ready?.isolator[Symbol.asyncDispose]();
    const { directory, openDirectory = directory } = this.#options;
    // Remove `openDirectory`, which is empty by now, because its parent is shared with other nodes.
    if (openDirectory !== directory) await rmdir(openDirectory).catch(() => undefined);
  }

  /** Stops the pre-warmed processes of a deleted task. */
  forgetTask(taskId: string): void {
    this.#warm.forget(taskId);
  }

  readLoopDelayMs(keepsMeasuring: boolean): number {
    return this.#loopDelay.readMs(keepsMeasuring);
  }

  countOwedUsers(): number {
    return this.#ready?.isolator.countOwedUsers() ?? 0;
  }

  async allocateUser(runId: string, attempt: number): Promise<Outcome<UidLease, UserFailure>> {
    const allocated = await this.#allocateUser(runId, attempt);
    if (allocated.ok) return allocated;
    // A run takes precedence over idle pre-warmed processes and the compiler, so free their uids.
    await Promise.all([this.#warm.evictIdle(), this.#compiler.interrupt()]);
    return this.#allocateUser(runId, attempt);
  }

  async #allocateUser(runId: string, attempt: number): Promise<Outcome<UidLease, UserFailure>> {
    if (this.#ready === null) throw new Error('the launcher was not started');
    const { isolator } = this.#ready;
    try {
      const allocated = await isolator.allocateUser(workDirectoryOf(isolator.root, runId, attempt));
      return allocated === null ? fail(NO_USERS) : succeed(allocated);
    } catch (error) {
      return fail({ code: 'FAILED', message: `no user id is available: ${messageOf(error)}` });
    }
  }

  async launch(
    launch: LaunchSpec<AttemptJob>,
    kill: AbortSignal,
  ): Promise<Outcome<LaunchedProcess, LaunchFailure>> {
    const refusal = this.#refusalOf(launch);
    if (refusal !== null) return refusal;
    const pool = mayBeWarm(launch) ? this.#warm : null;
    const launched = (await pool?.launch(launch, kill)) ?? (await this.#launch(launch, kill));
    if (!launched.ok) return launched;
    this.#starts[launched.value.isWarm ? 'warm' : 'cold'] += 1;
    pool?.refill(launch);
    return launched;
  }

  launchResident(
    launch: LaunchSpec,
    listener: ProcessListener,
    kill: AbortSignal,
  ): Promise<Outcome<ResidentProcess, LaunchFailure>> {
    if (this.#ready === null) throw new Error('the launcher was not started');
    const refusal = this.#refusalOf(launch);
    if (refusal !== null) return Promise.resolve(refusal);
    return launchResident(launch, listener, kill, { ...this.#ready, starts: this.#starts });
  }

  #refusalOf(launch: LaunchSpec): Outcome<never, LaunchFailure> | null {
    return this.#ready?.isolator.isTrustedOnly
      ? refuseUntrusted(launch, this.#deps.taskOf?.(launch.taskId))
      : null;
  }

  /**
   * Starts a pre-warmed process for later runs with the same task and settings as `launch`. Returns null if that is not
   * possible.
   */
  async #warmUp(launch: LaunchSpec<AttemptJob>, end: AbortSignal): Promise<NativeProcess | null> {
    this.#warmed += 1;
    const runId = `warm${this.#warmed}`;
    const user = await this.#allocateUser(runId, 1);
    if (!user.ok) return null;
    const job = {
      kind: 'run',
      runId,
      attempt: 1,
      term: launch.job.term,
      inputSize: 0,
      parameters: null,
    } as const;
    const own = { ...launch, job, name: runId, attempt: 1, user: user.value, enter: null };
    const launched = await this.#launch(own, end, true);
    const process = launched.ok && 'program' in launched.value ? launched.value : null;
    const isGone = process === null ? Promise.resolve(false) : process.ended.then((ended) => ended?.isGone);
    void isGone.then((gone) => user.value.release(gone));
    return process;
  }

  async #launch(
    launch: LaunchSpec,
    kill: AbortSignal,
    isWarm = false,
  ): Promise<Outcome<LaunchedProcess | NativeProcess, LaunchFailure>> {
    if (this.#ready === null) throw new Error('the launcher was not started');
    return execute({ ...launch, kill, isWarm }, this.#ready.driver, this.#ready);
  }

  /**
   * Kills what crashed daemons left running, and returns whether this node had runs. The per-run users come first,
   * because their processes could stop the helpers that remove directories.
   * @param isUrgent selects the users under which helpers will run before the cleanup in the background
   */
  #endPrevious(isUrgent: (uid: number) => boolean): Promise<boolean> {
    const { isolation = PLAIN, searchPath, claimsDirectory = CLAIMS_DIRECTORY } = this.#options;
    const end = async (): Promise<boolean> => {
      if (isolation.runAs !== null && typeof isolation.runAs !== 'string')
        await killSurvivors(new UidClaims({ directory: claimsDirectory, searchPath }), isUrgent, this.#deps);
      return this.#previous.end();
    };
    this.#previousEnded ??= end();
    return this.#previousEnded;
  }
}

/**
 * Whether a run may use a pre-warmed process. Such a process already has its sandbox, files and arguments, so it can
 * only serve runs that change none of these.
 */
function mayBeWarm(launch: LaunchSpec): boolean {
  const { secrets, args, network, inputs, outputs, graceMs = 0 } = launch.process;
  if (!launch.policy.warm || launch.instrument != null || usesBundle(launch)) return false;
  const nodeOptions = launch.process.environment?.find(({ name }) => name === 'NODE_OPTIONS')?.value ?? '';
  if (loadsCode(`${launch.process.command} ${nodeOptions}`)) return false;
  const hasFiles = [secrets, inputs, outputs].some((list) => list.length > 0);
  return !hasFiles && (args ?? network ?? launch.process.identity) === undefined && graceMs === 0;
}

function noFunctions(): never {
  throw new Error('this worker has no bundle cache or blob store');
}
