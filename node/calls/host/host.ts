/**
 * Hosts exactly the functions that have blocks on this node. Stopping a function needs no message, so a lost
 * message, a restart or a change of master never leaves an orphaned process.
 */

import { type BudgetBlock, fenceOf, type SiteCondition } from '../../../protocols/schema/budget.ts';
import type { CrashLoop } from '../../../protocols/schema/call-outcomes.ts';
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import { type Call, type CallResult, NO_INSTANCE, notStarted } from '../../../protocols/schema/invocation.ts';
import type { PreloadRequest, PreloadStatus } from '../../../protocols/schema/preload.ts';
import type { Mode } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { siteWorkload, workerWorkload } from '../../worker/workload.ts';
import type { BudgetRules } from './budget.ts';
import { errorChunk } from './call-log.ts';
import { PlacedSite, type PlacedSiteDependencies, type SiteRole } from './placed-site.ts';
import { shortLine } from './site-health.ts';
import { combine } from './site-preload.ts';
import type { SiteSet } from './site-set.ts';
import type { HostedProcess, Loan, LoanListener, LogWriter, RoutedCall } from './types.ts';
import { isInCrashLoop, type WorkerState } from './worker-state.ts';

export interface HostDependencies extends PlacedSiteDependencies {
  readonly sites: Pick<SiteSet, 'open' | 'domainsLike' | 'unownedProcesses' | 'stopUnowned'>;
  /** Returns the blocks of this node, except those for which the node's copy of the state is too old. */
  readonly records: () => readonly BudgetBlock[];
  /** Returns a function's task, budget rules and revision, or undefined once the function is deleted. */
  readonly describe: (
    taskId: string,
  ) =>
    | { readonly task: Task; readonly rules: BudgetRules; readonly revision: readonly unknown[] }
    | undefined;
  /** The mode of a function that has no block on this node. */
  readonly modeOf: (taskId: string) => Mode;
  /** Resolves with whether the master has ejected this node for the version. */
  readonly reportCondition: (taskId: string, condition: SiteCondition) => Promise<boolean>;
  readonly logWriterFor: (task: Task) => LogWriter;
  readonly sizeOf: (task: Task, event: Uint8Array) => number | null;
  /** Sends a call to a gateway of this node. */
  readonly callGateway: (address: string, taskId: string, call: Call) => Promise<CallResult>;
}

interface HostedFunction {
  readonly task: Task;
  readonly log: LogWriter;
  /** Whether each process has a CPU reserved, which binds it to the domain of its block. */
  isReserved: boolean;
  /** The function's sites (call queues with their processes), by the list of their LLC domains. */
  readonly sites: Map<string, PlacedSite>;
  /** The sites of its workers, one for each, by block id. */
  readonly workers: Map<string, PlacedSite>;
}

/** The rules for a deleted function. It takes no calls, even if it still has blocks. */
const DELETED: BudgetRules = { concurrency: 1, isLimited: true, isReserved: false };

export type HostedProcesses = Pick<FunctionHost, 'processes' | 'stopProcess' | 'crashLoops'>;

export class FunctionHost {
  readonly #deps: HostDependencies;
  readonly #functions = new Map<string, HostedFunction>();
  /** The state changes and the number of blocks at the last review. */
  #reviewed = '';
  #state: 'running' | 'leaving' | 'stopped' = 'running';

  constructor(dependencies: HostDependencies) {
    this.#deps = dependencies;
  }

  get isBusy(): boolean {
    return this.#sites().some(({ site }) => site.calls > 0);
  }

  /**
   * Updates the sites to match the blocks. Call this after every change of the replicated state.
   * @param taskIds the only function versions whose records have changed; by default, anything may have
   */
  follow(taskIds?: ReadonlySet<string>): void {
    if (this.#state === 'stopped') return;
    const byTask = Map.groupBy(this.#deps.records(), ({ spec }) => spec.taskId);
    for (const taskId of taskIds ?? new Set([...byTask.keys(), ...this.#functions.keys()]))
      this.#followFunction(taskId, byTask.get(taskId) ?? []);
  }

  /**
   * Call this periodically. It follows the unsettled sites, or all if the state has changed or the blocks have come or
   * gone, as they do with the node's lease.
   * @param changes a number that grows with every change of a task or profile
   */
  review(changes: number): void {
    const before = this.#reviewed;
    this.#reviewed = `${changes} ${this.#deps.records().length}`;
    const unsettled = new Set<string>();
    for (const [taskId, hosted] of this.#functions)
      for (const site of sitesOf(hosted)) if (site.isUnsettled) unsettled.add(taskId);
    if (this.#reviewed !== before) this.follow();
    else if (unsettled.size > 0) this.follow(unsettled);
  }

  async call(taskId: string, call: RoutedCall): Promise<CallResult> {
    if (this.#state !== 'running') return notStarted('the node of its instance is stopping');
    const hosted = this.#functions.get(taskId);
    const best = hosted && leastBusy(hosted);
    if (hosted === undefined || best === undefined) return NO_INSTANCE;
    const result = await best.call(call);
    // A result has a `load` only if the call was passed on. The process that executed it has already logged its error.
    if (result.type === 'error' && result.load === undefined)
      hosted.log(errorChunk(call.requestId, result.error));
    let capacity = 0;
    for (const { site } of hosted.sites.values()) capacity += site.capacity;
    return capacity > 0 ? { ...result, capacity } : result;
  }

  async lend(taskId: string, borrower: LoanListener): Promise<Loan | null> {
    const hosted = this.#state === 'running' ? this.#functions.get(taskId) : undefined;
    return (hosted && leastBusy(hosted)?.site.lend(borrower)) ?? null;
  }

  recallLoans(taskId: string): void {
    for (const { site } of this.#functions.get(taskId)?.sites.values() ?? []) site.recallLoans();
  }

  /**
   * Preloads the processes of a function and returns the progress.
   * @param sinceMs when the master first requested this preload
   */
  preload({ taskId, replaces = '' }: PreloadRequest, sinceMs: number): PreloadStatus {
    const replaced = this.#functions.get(replaces)?.sites;
    const sites = [...(this.#functions.get(taskId)?.sites ?? [])].filter(([, { hasBlocks }]) => hasBlocks);
    return combine(
      sites.map(([key, { site }]) => site.preload(replaced?.get(key)?.site.processesInUse ?? 0, sinceMs)),
    );
  }

  /** The number of processes that have loaded the function's handler. */
  countLoaded(taskId: string): number {
    const sites = [...(this.#functions.get(taskId)?.sites.values() ?? [])];
    // An active process without a call is still loading.
    return sites
      .flatMap(({ site }) => site.processes())
      .filter(({ state, calls }) => state === 'idle' || (state === 'active' && calls > 0)).length;
  }

  waysOf(taskId: string): HostLoad['ways'] {
    return this.#functions.get(taskId)?.sites.values().next().value?.site.ways;
  }

  /** Lists the handler processes, including those of durable runs, and of deleted functions that still have calls. */
  processes(): readonly HostedProcess[] {
    const ofSites = [...this.#functions].flatMap(([taskId, hosted]) =>
      sitesOf(hosted).flatMap(({ site, mode }) =>
        site.processes().map((process) => ({ ...process, taskId, task: hosted.task, mode })),
      ),
    );
    const ofRuns = this.#deps.sites.unownedProcesses().map((process) => {
      const [placed] = this.#functions.get(process.taskId)?.sites.values() ?? [];
      const task = this.#deps.describe(process.taskId)?.task ?? process.task;
      return { ...process, task, mode: placed?.mode ?? this.#deps.modeOf(process.taskId) };
    });
    return [...ofSites, ...ofRuns];
  }

  workerState({ spec }: BudgetBlock): WorkerState | undefined {
    return this.#functions.get(spec.taskId)?.workers.get(spec.id)?.site.workerState;
  }

  readWorkerCpuMs({ spec }: BudgetBlock): number | undefined {
    return this.#functions.get(spec.taskId)?.workers.get(spec.id)?.site.readWorkerCpuMs();
  }

  /** Returns the always-on versions whose process keeps ending. */
  crashLoops(): CrashLoop[] {
    return [...this.#functions].flatMap(([taskId, { sites }]) => {
      const state = [...sites.values()].map(({ site }) => site.workerState).find(isInCrashLoop);
      return state ? { taskId, reason: shortLine(state.reason) } : [];
    });
  }

  /** Kills the process, and fails its calls. Returns false if this node has no such process. */
  stopProcess(id: string): boolean {
    return this.#sites().some(({ site }) => site.stopProcess(id)) || this.#deps.sites.stopUnowned(id);
  }

  /** Stops accepting calls. New calls go back to their routers. */
  leave(): void {
    if (this.#state === 'running') this.#state = 'leaving';
    for (const { site } of this.#sites()) site.recallLoans();
  }

  async stop(): Promise<void> {
    this.#state = 'stopped';
    await Promise.all(this.#sites().map(({ site }) => site.close()));
  }

  #sites(): PlacedSite[] {
    return [...this.#functions.values()].flatMap(sitesOf);
  }

  async #report({ task, log }: HostedFunction, condition: SiteCondition): Promise<boolean> {
    const isEjected = await this.#deps.reportCondition(task.id, condition);
    const text = `[calls go to other nodes for now: ${condition.reason}]\n`;
    if (isEjected) log({ requestId: null, stream: 'stderr', text });
    return isEjected;
  }

  #followFunction(taskId: string, records: readonly BudgetBlock[]): void {
    const { describe, callMaster, logWriterFor } = this.#deps;
    const known = describe(taskId);
    if (records.length === 0 && !this.#functions.has(taskId)) return;
    const hosted =
      this.#functions.get(taskId) ??
      (known && {
        task: known.task,
        log: logWriterFor(known.task),
        isReserved: false,
        sites: new Map(),
        workers: new Map(),
      });
    if (hosted === undefined) {
      // The function was deleted before this node opened it. The next review repeats the request.
      this.#reviewed = '';
      for (const record of records) void callMaster({ type: 'instance-released', ...fenceOf(record) });
      return;
    }
    this.#functions.set(taskId, hosted);
    hosted.isReserved = known?.rules.isReserved ?? hosted.isReserved;
    const { calls = [], workers = [] } = Object.groupBy(records, ({ processType }) =>
      processType === undefined ? 'calls' : 'workers',
    );
    this.#followSites(hosted, hosted.sites, calls, known);
    this.#followSites(hosted, hosted.workers, workers, known);
    if (hosted.sites.size + hosted.workers.size === 0) this.#functions.delete(taskId);
  }

  #followSites(
    hosted: HostedFunction,
    sites: Map<string, PlacedSite>,
    records: readonly BudgetBlock[],
    known: ReturnType<HostDependencies['describe']>,
  ): void {
    const domainsOf = ({ assignment: { domain } }: BudgetBlock): readonly number[] =>
      hosted.isReserved ? [domain] : this.#deps.sites.domainsLike(domain);
    const bySite = Map.groupBy(records, (record) =>
      record.processType === undefined ? domainsOf(record).join() : record.spec.id,
    );
    for (const [key, [first]] of bySite)
      if (!sites.has(key) && first !== undefined)
        sites.set(key, new PlacedSite(domainsOf(first), this.#roleOf(hosted, first), this.#deps));
    for (const [key, placed] of sites) {
      const own = bySite.get(key) ?? [];
      placed.follow(own, known?.rules ?? DELETED, known?.revision ?? []);
      // The master keeps the records of a deleted function until its calls finish. If the records are gone, the
      // deletion was forced.
      if (!placed.isFinished && (known !== undefined || own.length > 0)) continue;
      sites.delete(key);
      void placed.site.close();
    }
  }

  #roleOf(hosted: HostedFunction, { processType }: BudgetBlock): SiteRole {
    const { task, log } = hosted;
    const forCalls: SiteRole = {
      workloadOf: (dispatch) => siteWorkload(dispatch, task),
      onLog: log,
      onCondition: (condition) => this.#report(hosted, condition),
      sizeOf: (event) => this.#deps.sizeOf(task, event),
      passTo: ({ address }, call) => this.#deps.callGateway(address, task.id, call),
    };
    if (processType === undefined) return forCalls;
    return {
      ...forCalls,
      onLog: (chunk) => log({ ...chunk, requestId: processType }),
      // A worker's failures are reported separately, because they must not move the function's calls off this node.
      onCondition: async () => false,
      workloadOf: (server) => workerWorkload(server, task, processType),
    };
  }
}

const sitesOf = ({ sites, workers }: HostedFunction): PlacedSite[] => [
  ...sites.values(),
  ...workers.values(),
];

function leastBusy({ sites }: HostedFunction): PlacedSite | undefined {
  let best: PlacedSite | undefined;
  for (const each of sites.values())
    if (each.takesCalls && (best === undefined || loadOf(each) < loadOf(best))) best = each;
  return best;
}

const loadOf = ({ site }: PlacedSite): number => (site.hasWork ? site.calls / Math.max(1, site.capacity) : 0);
