/**
 * Keeps one site (a function version on this node) in sync with its blocks. It fetches the dispatch
 * from the master, sets the budget, and tells the master which records the site has released.
 */

import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { type BudgetBlock, fenceOf } from '../../../protocols/schema/budget.ts';
import type { CallResult } from '../../../protocols/schema/invocation.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import type { Mode } from '../../../protocols/schema/run.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Workload } from '../../worker/workload.ts';
import { type BudgetRules, budgetOf, isOpen, returnable } from './budget.ts';
import type { FunctionSite } from './function-site.ts';
import type { SiteSet } from './site-set.ts';
import { NO_BUDGET, type RoutedCall, type SiteListener } from './types.ts';

/**
 * A site with calls fetches its dispatch again this often, because the dispatch carries the prediction for recent
 * input sizes.
 */
const DISPATCH_LIFETIME_MS = 10_000;
/** A prediction costs more than a few short calls, so without a target, less work than this gets a longer lifetime. */
const QUIET = { busyMs: 100, lifetimeMs: 300_000 };

/** Resolves with null if there is no master, or if it cannot be reached. */
export type CallMaster = (request: ControlRequest) => Promise<ControlResponse | null>;

/** The part of a site that depends on its function, and on whether it is a worker's. */
export interface SiteRole extends Omit<SiteListener, 'onUnfit' | 'onShrunk'> {
  readonly workloadOf: (dispatch: Dispatch) => Workload;
}

export interface PlacedSiteDependencies {
  readonly sites: Pick<SiteSet, 'open'>;
  readonly callMaster: CallMaster;
  /** Returns a dispatch that this node has made itself, or null if the site should wait for the master's. */
  readonly localDispatch: (block: BudgetBlock) => Dispatch | null;
  /** Reports that this node cannot start the block's function. */
  readonly onUnfit: (block: BudgetBlock, reason: string) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

const keyOf = ({ spec, generation }: BudgetBlock): string => `${spec.id} ${generation}`;

export class PlacedSite {
  readonly site: FunctionSite;
  mode: Mode = 'INOP';
  readonly #role: SiteRole;
  readonly #deps: PlacedSiteDependencies;
  /** The ids of the blocks whose release has been reported to the master, or is being reported. */
  readonly #confirmed = new Set<string>();
  #records: readonly BudgetBlock[] = [];
  #rules: BudgetRules = { concurrency: 1, isLimited: true, isReserved: false };
  #budget = NO_BUDGET;
  /**
   * The state of the site's dispatch. `stalled` means that no dispatch could be obtained so far, so
   * calls should go elsewhere.
   */
  #dispatch: 'missing' | 'stalled' | 'present' = 'missing';
  #isFetching = false;
  /**
   * The current values that the dispatch depends on. `#fetched` holds the values from when the dispatch was requested.
   */
  #revision: readonly unknown[] = [];
  #fetched: {
    readonly busyMs: number;
    readonly revision: readonly unknown[];
    readonly atMs: number;
    readonly isLocal: boolean;
  } | null = null;
  #calledAtMs = Number.NEGATIVE_INFINITY;

  constructor(domains: readonly number[], role: SiteRole, dependencies: PlacedSiteDependencies) {
    this.#role = role;
    this.#deps = dependencies;
    const onUnfit = (reason: string): void => {
      for (const block of this.#blocks()) dependencies.onUnfit(block, reason);
    };
    this.site = dependencies.sites.open({ ...role, onUnfit, onShrunk: () => this.#apply() }, domains);
  }

  get takesCalls(): boolean {
    return this.#budget.busy > 0 && this.#dispatch !== 'stalled';
  }

  get hasBlocks(): boolean {
    return this.#blocks().length > 0;
  }

  /** Whether the site has no block and no call left. */
  get isFinished(): boolean {
    return this.#records.length === 0 && this.site.calls === 0;
  }

  /** Whether `follow` has something to do or to retry, although the replicated state has not changed. */
  get isUnsettled(): boolean {
    return (
      this.#records.length === 0 ||
      !this.#hasCurrentDispatch() ||
      this.#records.some((each) => each.state === 'releasing' || each.state === 'draining')
    );
  }

  /**
   * Applies the current records and rules to the site, and retries failed requests to the master.
   * @param revision values that change whenever the function's secrets, settings, evidence or tenant weights do
   */
  follow(records: readonly BudgetBlock[], rules: BudgetRules, revision: readonly unknown[]): void {
    this.#records = records;
    this.#rules = rules;
    this.mode = this.#blocks().at(-1)?.spec.mode ?? this.mode;
    this.#revision = [...revision, this.mode];
    const current = new Set(records.map(keyOf));
    for (const key of this.#confirmed) if (!current.has(key)) this.#confirmed.delete(key);
    void this.#fetchDispatch();
    this.#apply();
  }

  /** Precondition: `takesCalls`. */
  call(call: RoutedCall): Promise<CallResult> {
    this.#calledAtMs = this.#deps.clock.monotonicMs();
    return this.site.call(call);
  }

  #blocks(): BudgetBlock[] {
    return this.#records.filter(isOpen);
  }

  #apply(): void {
    const { site } = this;
    this.#budget = budgetOf(this.#records, this.#rules);
    site.setBudget(this.#dispatch === 'stalled' ? { ...this.#budget, busy: 0 } : this.#budget);
    const wantedBack = this.#records.filter(
      (each) =>
        (each.state === 'releasing' || each.state === 'draining') && !this.#confirmed.has(keyOf(each)),
    );
    for (const record of returnable(wantedBack, site.excess)) void this.#confirm(record);
  }

  async #confirm(record: BudgetBlock): Promise<void> {
    this.#confirmed.add(keyOf(record));
    const response = await this.#deps.callMaster({ type: 'instance-released', ...fenceOf(record) });
    if (response?.type !== 'ok') this.#confirmed.delete(keyOf(record));
  }

  #hasCurrentDispatch(): boolean {
    const fetched = this.#fetched;
    if (fetched === null || fetched.isLocal) return false;
    // Calls on lent slots do not pass through `call`, but each loan counts as a call in progress.
    const isOld =
      (this.#calledAtMs > fetched.atMs || this.site.hasWork) &&
      this.#deps.clock.monotonicMs() - fetched.atMs >= this.#lifetimeMs(fetched.busyMs);
    return !isOld && this.#hasCurrentRevision();
  }

  #lifetimeMs(busyBeforeMs: number): number {
    const { workload, busyMs } = this.site;
    const isQuiet =
      workload?.policy.maxSlowdown === undefined && Math.abs(busyMs - busyBeforeMs) < QUIET.busyMs;
    return isQuiet ? QUIET.lifetimeMs : DISPATCH_LIFETIME_MS;
  }

  #hasCurrentRevision(): boolean {
    return this.#fetched?.revision.every((each, index) => each === this.#revision[index]) === true;
  }

  async #fetchDispatch(): Promise<void> {
    const { callMaster, localDispatch, clock } = this.#deps;
    const block = this.#blocks().at(-1);
    const revision = this.#revision;
    if (block === undefined || this.#isFetching || this.#hasCurrentDispatch()) return;
    const atMs = clock.monotonicMs();
    const isCurrent = this.#hasCurrentRevision();
    this.#isFetching = true;
    const response = await callMaster({ type: 'instance-order', ...fenceOf(block) });
    this.#isFetching = false;
    const given = response?.type === 'instance-order' ? response.dispatch : null;
    const isOutdated = this.#blocks().some(
      (each) => each.spec.id === block.spec.id && each.generation > block.generation,
    );
    if (given === null && isOutdated) return this.#fetchDispatch();
    // The master's dispatch has cache settings that a local one lacks, so it stays for as long as it is valid.
    const dispatch = given ?? (isCurrent ? null : localDispatch(block));
    if (dispatch !== null) {
      this.#dispatch = 'present';
      this.#fetched = { revision, atMs, busyMs: this.site.busyMs, isLocal: given === null };
      this.site.setWorkload(this.#role.workloadOf(dispatch));
    } else if (this.#dispatch === 'missing') this.#dispatch = 'stalled';
    this.#apply();
  }
}
