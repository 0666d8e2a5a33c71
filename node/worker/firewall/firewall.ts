/**
 * Keeps a node's nftables table in line with the tenants' network rules and the processes that are on its network.
 *
 * The table exists only while tenants with rules run such work. A table that has lost a process, or that rejects a
 * change, is replaced: the new one is complete before the old one goes. If that fails, the confined processes are
 * stopped.
 */
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import { canonicalAddress, outermost } from '../../base/net/address-ranges.ts';
import { exposuresOf } from '../../base/net/exposure.ts';
import { HostNames, namesAmong, REFRESH_MS } from '../../base/net/host-names.ts';
import { isWildcard } from '../../base/net/network-rules.ts';
import type { NetworkPolicy } from '../../base/net/outbound-policy.ts';
import { type Level, levelOf } from '../../base/net/tenant-rules.ts';
import type { Machine } from './machine.ts';
import { NameService } from './name-service.ts';
import { isQuery, judgeOf, namesIn, type Surroundings } from './policy.ts';
import { describeRefusal, describeRefusedQuery, RefusalLimit } from './refusal-log.ts';
import type { ResolverFiles } from './resolver-files.ts';
import { chainsOf, EMPTY, hasChangedRules, type Ruleset, usersOf } from './ruleset.ts';
import type { Refusal, Table } from './table.ts';

export interface FirewallDependencies {
  readonly policy: NetworkPolicy;
  /** The error says why this node cannot enforce rules. */
  readonly machine: Outcome<Machine, string>;
  readonly resolverFiles: Pick<ResolverFiles, 'settings'>;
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
  readonly refusals: RefusalLimit;
}

/** A refusal may mean that a name has a new address, so it causes a lookup unless there was one this recently. */
const REFUSAL_REFRESH_MS = 2_000;
/** How long a start or a change of rules waits for the first lookup of a name. */
export const LOOKUP_PATIENCE_MS = 2_000;
/** How long a tenant's chains outlive its last process. */
export const IDLE_MS = 300_000;
/** How long the node refuses confined work after nftables has failed. */
export const FAILURE_MS = 30_000;

export class Firewall implements AsyncDisposable {
  readonly #deps: FirewallDependencies;
  readonly #admitted = new Set<Admitted>();
  /** When each tenant with chains last had a process. */
  readonly #usedAtMs = new Map<string, number>();
  readonly #names: HostNames;
  /** Null on a node that cannot enforce rules. */
  readonly #service: NameService | null;
  /** Whether more than the sets may have changed. A DNS answer waits for the table, and so skips the rest. */
  #isOutdated = false;
  #table: Table | null = null;
  #applied = EMPTY;
  /** The tenant of each uid in the table. */
  #users: ReadonlyMap<number, string> = new Map();
  /** Cached, because each start and end of a process needs them. */
  #members: { readonly key: string; readonly ranges: readonly string[] } = { key: '', ranges: [] };
  #failure: { readonly cause: string; readonly atMs: number } | null = null;
  #cancel: Cancel | null = null;

  constructor(dependencies: FirewallDependencies) {
    const { machine, clock } = dependencies;
    this.#deps = dependencies;
    this.#names = new HostNames({
      lookup: async (name, tenant) => (machine.ok ? machine.value.lookup(name, tenant) : []),
      clock,
    });
    this.#service = machine.ok
      ? new NameService({
          ...dependencies,
          machine: machine.value,
          hostNames: this.#names,
          tenantOf: (uid) => this.#users.get(uid),
          onChange: () => this.#sync(),
          onAsked: (names, tenant) => void this.#lookUp(names, tenant),
        })
      : null;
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
    const admitted = { ...user, isConfined, refusals: new RefusalLimit() };
    this.#admitted.add(admitted);
    const admission = { isConfined, release: () => this.#release(admitted) };
    if (!isConfined) return succeed(admission);
    this.#usedAtMs.set(user.tenant, this.#deps.clock.monotonicMs());
    this.#cancel ??= this.#deps.clock.every(REFRESH_MS, () => void this.#tick());
    await this.#learnNames([user.tenant]);
    void this.#lookUp(this.#plainNamesOf([user.tenant]), user.tenant);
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

  #plainNamesOf(tenants: readonly string[]): string[] {
    return namesIn(tenants.flatMap((tenant) => this.#levelsOf(tenant))).filter((name) => !isWildcard(name));
  }

  #memberNames(): string[] {
    return this.#usedAtMs.size === 0 ? [] : namesAmong(this.#deps.policy.machines.hosts());
  }

  async #lookUp(names: readonly string[], tenant: string, maxAgeMs = REFRESH_MS): Promise<void> {
    if (await this.#names.refresh(names, tenant, maxAgeMs)) await this.#reconcile();
  }

  async #learnNames(tenants: readonly string[]): Promise<void> {
    const lookups = [null, ...tenants].flatMap((tenant) => {
      const names = tenant === null ? this.#memberNames() : this.#plainNamesOf([tenant]);
      const unknown = names.filter((name) => !this.#names.isKnown(name));
      return unknown.length === 0 ? [] : this.#names.refresh(unknown, tenant, REFRESH_MS);
    });
    if (lookups.length === 0) return;
    const learnt = new AbortController();
    void Promise.all(lookups).then(() => {
      learnt.abort();
      return this.#reconcile();
    });
    await pause(this.#deps.clock, LOOKUP_PATIENCE_MS, learnt.signal);
  }

  async #tick(): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const { tenant } of this.#confined()) this.#usedAtMs.set(tenant, nowMs);
    for (const [tenant, atMs] of this.#usedAtMs) if (nowMs - atMs >= IDLE_MS) this.#usedAtMs.delete(tenant);
    this.#names.keepOnly([...this.#plainNamesOf([...this.#usedAtMs.keys()]), ...this.#memberNames()]);
    await Promise.all([
      this.#names.refresh(this.#memberNames(), null, REFRESH_MS / 2),
      this.#service?.expire(),
    ]);
    await this.#reconcile();
  }

  #levelsOf(tenant: string): Level[] {
    return this.#deps.policy.rulesOf(tenant).map(levelOf);
  }

  #surroundings(): Surroundings {
    const hosts = this.#names.expand(this.#deps.policy.machines.hosts());
    const key = hosts.join();
    if (key !== this.#members.key) this.#members = { key, ranges: outermost(hosts) };
    return {
      resolvers: this.#deps.resolverFiles.settings.servers.map(canonicalAddress),
      members: this.#members.ranges,
    };
  }

  /** The kernel knows the machine's own addresses, and a judge must be told. */
  #judgeOf(tenant: string, machine: Machine): ReturnType<typeof judgeOf> {
    const { resolvers, members } = this.#surroundings();
    const surroundings = { resolvers, members: [...members, ...machine.readAddresses()] };
    return judgeOf(this.#levelsOf(tenant), surroundings, this.#service?.of(tenant).addressesOf ?? (() => []));
  }

  #reconcile(): Promise<Outcome<void, string>> {
    this.#isOutdated = true;
    return this.#sync();
  }

  readonly #sync = shareCalls(async (): Promise<Outcome<void, string>> => {
    const { machine, clock, logger } = this.#deps;
    if (!machine.ok) return machine;
    try {
      await (this.#usedAtMs.size === 0 ? this.#close() : this.#apply(machine.value));
      return succeed(undefined);
    } catch (error) {
      this.#isOutdated = true;
      const cause = `nftables failed: ${messageOf(error)}`;
      if (this.lack === null) logger.error({ err: error }, "the tenants' network rules cannot be enforced");
      this.#failure = { cause, atMs: clock.monotonicMs() };
      for (const { stop } of this.#confined())
        stop(`the process was stopped, because its tenant's network rules cannot be enforced: ${cause}`);
      return fail(cause);
    }
  });

  async #wanted(service: NameService): Promise<Ruleset> {
    if (!this.#isOutdated) return { ...this.#applied, sets: service.sets };
    this.#isOutdated = false;
    this.#users = new Map(this.#confined().map(({ uid, tenant }) => [uid, tenant]));
    const levels = new Map([...this.#usedAtMs.keys()].map((tenant) => [tenant, this.#levelsOf(tenant)]));
    const chains = chainsOf(await service.follow(levels), this.#surroundings());
    return { chains, users: usersOf(this.#users), sets: service.sets };
  }

  async #apply(machine: Machine): Promise<void> {
    const ruleset = await this.#wanted(this.#service as NameService);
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
    if (ruleset.users.size > 0 && hasChangedRules(this.#applied, ruleset)) void this.#closeRefused(machine);
    this.#applied = ruleset;
    this.#failure = null;
  }

  async #close(): Promise<void> {
    const table = this.#table;
    this.#cancel?.();
    this.#cancel = null;
    this.#table = null;
    this.#applied = EMPTY;
    await this.#service?.follow(new Map());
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
    const { policy, clock } = this.#deps;
    const { tenant, refusals } = admitted;
    void this.#lookUp(this.#plainNamesOf([tenant]), tenant, REFUSAL_REFRESH_MS);
    if (!refusals.take(protocol, endpoint, clock.monotonicMs())) return;
    const [exposure] = exposuresOf([endpoint.host], endpoint.port, policy.machines.apis());
    const asked = this.#service?.of(tenant).nameOf(endpoint.host);
    admitted.log(
      isQuery(endpoint, this.#surroundings())
        ? describeRefusedQuery(this.#levelsOf(tenant))
        : describeRefusal(protocol, endpoint, this.#judgeOf(tenant, machine)(endpoint), { exposure, asked }),
    );
  }
}
