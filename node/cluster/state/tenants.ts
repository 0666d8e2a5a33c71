/**
 * The table of tenants and their usage accounts. Until the cluster supports the feature `defaultUsage`, a cluster
 * without tenants has no accounts, because older nodes record none in that case.
 */

import type { Run } from '../../../protocols/schema/run.ts';
import {
  DEFAULT_TENANT,
  isWithin,
  lineageOf,
  type Tenant,
  type TenantAccount,
  type TenantRules,
  tenantOf,
} from '../../../protocols/schema/tenant.ts';
import type { Row, RowOf } from './snapshot.ts';
import type { Table } from './table.ts';
import type { VersionTable } from './versions.ts';

const DAY_MS = 86_400_000;
/** Part of the log's meaning: another value needs a new feature. */
const MAX_GAP_MS = 3_600_000;

/** Days since the epoch, in UTC. */
export const dayOf = (atMs: number): number => Math.floor(atMs / DAY_MS);

/** Caps a usage sum. Members report the amounts, and a larger number could not be written to a snapshot. */
const bounded = (sum: number): number => Math.min(sum, Number.MAX_SAFE_INTEGER);

/**
 * Returns the time to charge for a run in a lane (a node's queue of short runs that share one reservation). The time
 * that the run waited behind other runs is excluded.
 */
function turnMs({ result, startedAtMs }: Run, finishedAtMs: number): number {
  if (result === null) return finishedAtMs - (startedAtMs ?? finishedAtMs);
  const startupMs = result.startedAtMs - (result.preparedAtMs ?? result.startedAtMs);
  return startupMs + Math.ceil(result.executionTimeNs / 1e6);
}

/**
 * Returns when a tenant was created, which tells it from a deleted one of the same name. Whatever is held by tenant
 * name outside the replicated state must include this. Undefined for an unknown tenant, and for the default tenant,
 * which outlives its record.
 */
export const incarnationOf = (tenants: Pick<TenantTable, 'get'>, name: string): number | undefined =>
  name === DEFAULT_TENANT ? undefined : tenants.get(name)?.createdAtMs;

export class TenantTable implements Table {
  readonly rowTypes = ['tenant', 'tenant-account'] as const;
  readonly #tenants = new Map<string, Tenant>();
  readonly #accounts = new Map<string, TenantAccount>();
  readonly #versions: Pick<VersionTable, 'supports'>;

  constructor(versions: Pick<VersionTable, 'supports'>) {
    this.#versions = versions;
  }

  get isEmpty(): boolean {
    return this.#tenants.size === 0;
  }

  /** Whether there is a top-level tenant besides the default one. */
  get areSeveral(): boolean {
    return this.#tenants.keys().some((name) => !isWithin(name, DEFAULT_TENANT));
  }

  weightOf(name: string): number {
    return this.#tenants.get(name)?.weight ?? 1;
  }

  /** The weights of `lineageOf(name)`. */
  weightsOf(name: string): number[] {
    return lineageOf(name).map((each) => this.weightOf(each));
  }

  /** The rules that bind a tenant, outermost first. A destination must pass all of them. */
  networkRulesOf(name: string): TenantRules[] {
    return lineageOf(name).flatMap((tenant) => {
      const rules = this.#tenants.get(tenant)?.network;
      return rules === undefined ? [] : [{ tenant, rules }];
    });
  }

  hasNetworkRules(owned: { readonly tenant?: string }): boolean {
    return !this.isEmpty && this.networkRulesOf(tenantOf(owned)).length > 0;
  }

  get(name: string): Tenant | undefined {
    return this.#tenants.get(name);
  }

  /** Sorted by name, so that sub-tenants follow their parent. */
  all(): readonly Tenant[] {
    return [...this.#tenants.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /** Returns a tenant's usage, including that of its sub-tenants. Undefined until the tenant is first charged. */
  account(name: string): TenantAccount | undefined {
    return this.#accounts.get(name);
  }

  /** The way-milliseconds that were charged to the tenant on the given UTC day. */
  wayMsOn(name: string, day: number): number {
    const account = this.#accounts.get(name);
    return account?.day === day ? account.wayMsOfDay : 0;
  }

  /** The accounts whose day begins after the given time. */
  accountsAfter(atMs: number): readonly TenantAccount[] {
    return [...this.#accounts.values()].filter(({ day }) => day > dayOf(atMs));
  }

  /** Starts the present day afresh for the accounts of a future day, whose sum may cover many real days. */
  rewind({ atMs, afterMs }: { readonly atMs: number; readonly afterMs: number }): void {
    for (const account of this.accountsAfter(afterMs))
      this.#accounts.set(account.name, { ...account, day: dayOf(atMs), wayMsOfDay: 0 });
  }

  /**
   * Returns how much of an interval to charge. One that is far longer than `expectedMs` spans a step of the clock or
   * an outage of the cluster, in which nothing was used.
   */
  chargeableMs(intervalMs: number, expectedMs = 0): number {
    return this.#versions.supports('clockSteps') ? Math.min(intervalMs, expectedMs + MAX_GAP_MS) : intervalMs;
  }

  put(tenant: Tenant): void {
    this.#tenants.set(tenant.name, tenant);
  }

  /** Returns false for an unknown tenant. */
  delete(name: string): boolean {
    const wasKnown = this.#tenants.delete(name);
    this.#accounts.delete(name);
    if (this.isEmpty && !this.#versions.supports('defaultUsage')) this.#accounts.clear();
    return wasKnown;
  }

  /** Removes usage accounts. Without the feature `defaultUsage`, late usage gave a deleted tenant a new account. */
  deleteWhere(matches: (owned: { readonly tenant: string }) => boolean): void {
    for (const tenant of this.#accounts.keys()) if (matches({ tenant })) this.#accounts.delete(tenant);
  }

  /**
   * Charges a finished run's last attempt to the day on which it ended. A speculative attempt adds to the usage (cache
   * ways × time), but does not count as a run.
   */
  record(run: Run): void {
    const { spec, assignment, finishedAtMs } = run;
    if (assignment === null || finishedAtMs === null) return;
    const placedMs = this.chargeableMs(finishedAtMs - assignment.atMs, spec.timeLimitMs);
    const heldMs = assignment.lane === undefined ? placedMs : Math.min(placedMs, turnMs(run, finishedAtMs));
    const wayMs = assignment.ways * Math.max(0, heldMs);
    this.charge(tenantOf(spec), finishedAtMs, { wayMs, runs: spec.rivalOf === undefined ? 1 : 0 });
  }

  /** Adds usage to the accounts of the tenant and its parents. */
  charge(
    tenant: string,
    atMs: number,
    {
      runs = 0,
      wayMs = 0,
      calls = 0,
      callMs = 0,
      cpuMs = 0,
    }: Partial<Pick<TenantAccount, 'runs' | 'wayMs' | 'calls' | 'callMs' | 'cpuMs'>>,
  ): void {
    const today = dayOf(atMs);
    for (const name of this.#payersOf(tenant)) {
      const known = this.#accounts.get(name) ?? { name, runs: 0, wayMs: 0, day: today, wayMsOfDay: 0 };
      // Never move the account's day backwards, even if a new master's clock is behind the previous master's.
      const day = Math.max(known.day, today);
      this.#accounts.set(name, {
        ...known,
        ...(calls > 0 && {
          calls: bounded((known.calls ?? 0) + calls),
          callMs: bounded((known.callMs ?? 0) + callMs),
        }),
        ...(cpuMs > 0 && { cpuMs: bounded((known.cpuMs ?? 0) + cpuMs) }),
        runs: known.runs + runs,
        wayMs: bounded(known.wayMs + wayMs),
        day,
        wayMsOfDay: bounded((known.day === day ? known.wayMsOfDay : 0) + wayMs),
      });
    }
  }

  /**
   * Returns the tenants to charge. Deleted tenants are omitted, because usage can arrive after the deletion and a
   * later tenant with the same name must not inherit that usage.
   */
  #payersOf(tenant: string): readonly string[] {
    if (!this.#versions.supports('defaultUsage')) return this.isEmpty ? [] : lineageOf(tenant);
    return lineageOf(tenant).filter((name) => name === DEFAULT_TENANT || this.#tenants.has(name));
  }

  rows(): Row[] {
    return [
      ...[...this.#tenants.values()].map((tenant): Row => ({ type: 'tenant', tenant })),
      ...[...this.#accounts.values()].map((account): Row => ({ type: 'tenant-account', account })),
    ];
  }

  restore(row: RowOf<'tenant' | 'tenant-account'>): void {
    if (row.type === 'tenant') this.#tenants.set(row.tenant.name, row.tenant);
    else this.#accounts.set(row.account.name, row.account);
  }

  clear(): void {
    this.#tenants.clear();
    this.#accounts.clear();
  }

  toJSON(): unknown {
    return [[...this.#tenants.values()], [...this.#accounts.values()]];
  }
}
