/**
 * Keeps a node's nftables table in line with the tenants' network rules and the processes that are on its network.
 *
 * The table exists only while tenants with rules run such work. A table that has lost a process, or that rejects a
 * change, is replaced: the new one is complete before the old one goes. If that fails, the confined processes are
 * stopped.
 */
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import { outermost } from '../../base/net/address-ranges.ts';
import { type ClusterMachines, exposuresOf } from '../../base/net/exposure.ts';
import { HostNames, namesAmong } from './host-names.ts';
import type { Machine } from './machine.ts';
import { describeRefusal, judgeOf, type Level, levelOf, namesIn, type Surroundings } from './policy.ts';
import { EMPTY, hasChangedRules, rulesetOf } from './ruleset.ts';
import type { Refusal, Table } from './table.ts';

/** The part of the cluster's state that a firewall follows. */
export interface NetworkPolicy {
  /** See `TenantTable.networkRulesOf`. */
  rulesOf(tenant: string): readonly TenantRules[];
  readonly machines: ClusterMachines;
}

export interface FirewallDependencies {
  readonly policy: NetworkPolicy;
  /** The error says why this node cannot enforce rules. */
  readonly machine: Outcome<Machine, string>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A process that is about to start on the node's network. */
export interface NetworkUser {
  readonly tenant: string;
  readonly uid: number;
  /** Writes to the process's log. */
  log(line: string): void;
  stop(reason: string): void;
}

export interface Admission {
  readonly isConfined: boolean;
  /** Call this once the process is dead, and wait for it before its uid is reused. Never rejects. */
  release(): Promise<void>;
}

interface Admitted extends NetworkUser {
  readonly isConfined: boolean;
  /** When each refusal of the last minute was logged. */
  readonly loggedAtMs: Map<string, number>;
}

export const REFRESH_MS = 30_000;
/** A refusal may mean that a name has a new address, so it causes a lookup unless there was one this recently. */
const REFUSAL_REFRESH_MS = 2_000;
/** How long a start or a change of rules waits for the first lookup of a name. */
export const LOOKUP_PATIENCE_MS = 2_000;
/** How long a tenant's chains outlive its last process. */
export const IDLE_MS = 300_000;
/** How long the node refuses confined work after nftables has failed. */
export const FAILURE_MS = 30_000;
export const LOG = { lines: 10, windowMs: 60_000 };

export class Firewall implements AsyncDisposable {
  readonly #deps: FirewallDependencies;
  readonly #admitted = new Set<Admitted>();
  /** When each tenant with chains last had a process. */
  readonly #usedAtMs = new Map<string, number>();
  readonly #names: HostNames;
  #table: Table | null = null;
  #applied = EMPTY;
  /** Cached, because each start and end of a process needs them. */
  #members: { readonly key: string; readonly ranges: readonly string[] } = { key: '', ranges: [] };
  #failure: { readonly cause: string; readonly atMs: number } | null = null;
  #cancel: Cancel | null = null;

  constructor(dependencies: FirewallDependencies) {
    const { machine, clock } = dependencies;
    this.#deps = dependencies;
    this.#names = new HostNames({
      lookup: async (name) => (machine.ok ? machine.value.lookup(name) : []),
      clock,
    });
  }

  /** Why this node cannot enforce rules now, or null. */
  get lack(): string | null {
    const { machine, clock } = this.#deps;
    if (!machine.ok) return machine.error;
    return this.#failure !== null && clock.monotonicMs() - this.#failure.atMs < FAILURE_MS
      ? this.#failure.cause
      : null;
  }

  hasRules(tenant: string): boolean {
    return this.#deps.policy.rulesOf(tenant).length > 0;
  }

  /** Resolves when the rules of the user's tenant, if it has any, apply to its uid. The error is the cause. */
  async admit(user: NetworkUser): Promise<Outcome<Admission, string>> {
    const isConfined = this.hasRules(user.tenant);
    const { lack } = this;
    if (isConfined && lack !== null) return fail(lack);
    const admitted = { ...user, isConfined, loggedAtMs: new Map() };
    this.#admitted.add(admitted);
    const admission = { isConfined, release: () => this.#release(admitted) };
    if (!isConfined) return succeed(admission);
    this.#usedAtMs.set(user.tenant, this.#deps.clock.monotonicMs());
    this.#cancel ??= this.#deps.clock.every(REFRESH_MS, () => void this.#tick());
    await this.#learnNames([user.tenant]);
    const applied = await this.#reconcile();
    if (applied.ok) return succeed(admission);
    await admission.release();
    return applied;
  }

  /** Applies a change of the tenants or members. Never rejects. */
  async review(): Promise<void> {
    // Only a new process can get or lose the confinement of its ports.
    for (const { tenant, isConfined, stop } of this.#admitted)
      if (isConfined !== this.hasRules(tenant))
        stop(
          `the process was stopped, because its tenant's network rules were ${isConfined ? 'removed' : 'set'}`,
        );
    await this.#learnNames([...this.#usedAtMs.keys()]);
    await this.#reconcile();
  }

  /** Call this only when no process is left. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#admitted.clear();
    this.#usedAtMs.clear();
    await this.#reconcile();
  }

  async #release(admitted: Admitted): Promise<void> {
    if (admitted.isConfined) await this.#table?.sync();
    if (!this.#admitted.delete(admitted) || !admitted.isConfined) return;
    this.#usedAtMs.set(admitted.tenant, this.#deps.clock.monotonicMs());
    await this.#reconcile();
  }

  #confined(): Admitted[] {
    return [...this.#admitted].filter(({ isConfined }) => isConfined);
  }

  #namesOf(tenants: readonly string[]): string[] {
    const { policy } = this.#deps;
    const ofMembers = tenants.length === 0 ? [] : namesAmong(policy.machines.hosts());
    return [...tenants.flatMap((tenant) => policy.rulesOf(tenant).flatMap(namesIn)), ...ofMembers];
  }

  async #learnNames(tenants: readonly string[]): Promise<void> {
    const unknown = this.#namesOf(tenants).filter((name) => !this.#names.isKnown(name));
    if (unknown.length === 0) return;
    const learnt = new AbortController();
    void this.#names.refresh(unknown, REFRESH_MS).then(() => {
      learnt.abort();
      return this.#reconcile();
    });
    await pause(this.#deps.clock, LOOKUP_PATIENCE_MS, learnt.signal);
  }

  async #tick(): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const { tenant } of this.#confined()) this.#usedAtMs.set(tenant, nowMs);
    for (const [tenant, atMs] of this.#usedAtMs) if (nowMs - atMs >= IDLE_MS) this.#usedAtMs.delete(tenant);
    const names = this.#namesOf([...this.#usedAtMs.keys()]);
    this.#names.keepOnly(names);
    await this.#names.refresh(names, REFRESH_MS / 2);
    await this.#reconcile();
  }

  #levelsOf(tenant: string): Level[] {
    return this.#deps.policy.rulesOf(tenant).map((rules) => levelOf(rules, this.#names.addressesOf));
  }

  #surroundings(machine: Machine): Surroundings {
    const hosts = this.#names.expand(this.#deps.policy.machines.hosts());
    const key = hosts.join();
    if (key !== this.#members.key) this.#members = { key, ranges: outermost(hosts) };
    return { resolvers: machine.readResolvers(), members: this.#members.ranges };
  }

  /** The kernel knows the machine's own addresses, and a judge must be told. */
  #judgeOf(tenant: string, machine: Machine): ReturnType<typeof judgeOf> {
    const { resolvers, members } = this.#surroundings(machine);
    return judgeOf(this.#levelsOf(tenant), { resolvers, members: [...members, ...machine.readAddresses()] });
  }

  readonly #reconcile = shareCalls(async (): Promise<Outcome<void, string>> => {
    const { machine, clock, logger } = this.#deps;
    if (!machine.ok) return machine;
    try {
      await (this.#usedAtMs.size === 0 ? this.#close() : this.#apply(machine.value));
      return succeed(undefined);
    } catch (error) {
      const cause = `nftables failed: ${messageOf(error)}`;
      if (this.lack === null) logger.error({ err: error }, "the tenants' network rules cannot be enforced");
      this.#failure = { cause, atMs: clock.monotonicMs() };
      for (const { stop } of this.#confined())
        stop(`the process was stopped, because its tenant's network rules cannot be enforced: ${cause}`);
      return fail(cause);
    }
  });

  async #apply(machine: Machine): Promise<void> {
    const tenants = new Map([...this.#usedAtMs.keys()].map((tenant) => [tenant, this.#levelsOf(tenant)]));
    const users = new Map(this.#confined().map(({ uid, tenant }) => [uid, tenant]));
    const ruleset = rulesetOf(tenants, users, this.#surroundings(machine));
    const old = this.#table;
    const isApplied = old?.isSound && (await succeeds(old.apply(ruleset)));
    if (!isApplied) {
      const table = await machine.openTable({
        onRefusal: (refusal) => this.#report(refusal, machine),
        onBroken: () => void this.#reconcile(),
      });
      await table.apply(ruleset).catch((error: unknown) => table.close().then(() => Promise.reject(error)));
      this.#table = table;
      await old?.close();
    }
    if (users.size > 0 && hasChangedRules(this.#applied, ruleset)) void this.#closeRefused(machine);
    this.#applied = ruleset;
    this.#failure = null;
  }

  async #close(): Promise<void> {
    const table = this.#table;
    this.#cancel?.();
    this.#cancel = null;
    this.#table = null;
    this.#applied = EMPTY;
    await table?.close();
  }

  /** The table stops what a refused connection sends. An idle one would stay open at both ends, and could receive. */
  async #closeRefused(machine: Machine): Promise<void> {
    const tenants = new Map(this.#confined().map(({ uid, tenant }) => [uid, tenant]));
    const judges = new Map(
      [...new Set(tenants.values())].map((each) => [each, this.#judgeOf(each, machine)]),
    );
    await machine
      .closeConnections((uid, peer) => (judges.get(tenants.get(uid) ?? '')?.(peer).length ?? 0) > 0)
      .catch((err: unknown) => this.#deps.logger.warn({ err }, 'refused connections could not be closed'));
  }

  #report({ uid, protocol, ...endpoint }: Refusal, machine: Machine): void {
    const admitted = this.#confined().find((each) => each.uid === uid);
    if (admitted === undefined) return;
    const { tenant, loggedAtMs } = admitted;
    const names = this.#deps.policy.rulesOf(tenant).flatMap(namesIn);
    if (names.length > 0) void this.#names.refresh(names, REFUSAL_REFRESH_MS).then(this.#reconcile);
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [key, atMs] of loggedAtMs) if (nowMs - atMs >= LOG.windowMs) loggedAtMs.delete(key);
    const key = `${protocol} ${endpoint.host} ${endpoint.port}`;
    if (loggedAtMs.has(key) || loggedAtMs.size >= LOG.lines) return;
    loggedAtMs.set(key, nowMs);
    const [exposure] = exposuresOf([endpoint.host], endpoint.port, this.#deps.policy.machines.apis());
    admitted.log(describeRefusal(protocol, endpoint, this.#judgeOf(tenant, machine)(endpoint), exposure));
  }
}
