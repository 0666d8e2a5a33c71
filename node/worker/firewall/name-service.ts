/**
 * Allows the addresses of the names in each tenant's rules as its processes resolve them. An address stays until it has
 * expired and has no connection.
 */
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import type { HostNames } from '../../base/net/host-names.ts';
import { isWildcard } from '../../base/net/network-rules.ts';
import { type Level, mayResolve } from '../../base/net/tenant-rules.ts';
import type { Machine } from './machine.ts';
import type { NameServer, Resolution } from './name-server.ts';
import { NameShares } from './name-shares.ts';
import { DNS_PORT, namesIn } from './policy.ts';
import { evictionLevel, MAX_ADDRESSES, ResolvedNames } from './resolved-names.ts';
import type { ResolverFiles } from './resolver-files.ts';
import { type ConfinedTenant, type Ruleset, setKey } from './ruleset.ts';

/** A tenant whose sets are full, or any of its sub-tenants, can cause a listing of all connections this often. */
export const EVICTION_MS = 1_000;

export interface NameServiceDependencies {
  readonly machine: Pick<Machine, 'openNameServer' | 'listConnections'>;
  readonly hostNames: Pick<HostNames, 'addressesOf'>;
  readonly resolverFiles: Pick<ResolverFiles, 'settings'>;
  readonly tenantOf: (uid: number) => string | undefined;
  /** Resolves once the table has the current sets. Must not reject. */
  readonly onChange: () => Promise<unknown>;
  /** A process has asked for these plain names of its rules. */
  readonly onAsked: (names: readonly string[], tenant: string) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Served {
  readonly tenant: string;
  readonly names: ResolvedNames;
  levels: readonly Level[];
  /** Applies its new addresses, at the rate of its share. */
  readonly apply: () => Promise<unknown>;
  /** The last change of its sets, for which an answer with a known address may still have to wait. */
  applied: Promise<unknown>;
  eviction: { readonly atMs: number; readonly done: Promise<void> } | null;
}

export class NameService {
  readonly #deps: NameServiceDependencies;
  readonly #shares: NameShares;
  readonly #served = new Map<string, Served & { readonly server: NameServer }>();

  constructor(dependencies: NameServiceDependencies) {
    this.#deps = dependencies;
    this.#shares = new NameShares(dependencies.clock);
  }

  get sets(): Ruleset['sets'] {
    return new Map(
      this.#served
        .values()
        .flatMap(({ tenant, names }) =>
          names.names.map((name) => [setKey(tenant, name), names.addressesOf(name)]),
        ),
    );
  }

  of(tenant: string): Pick<ResolvedNames, 'addressesOf' | 'nameOf'> {
    return this.#served.get(tenant)?.names ?? new ResolvedNames();
  }

  /**
   * Serves exactly these tenants, and gives them the node's own lookups. Calls must not overlap.
   * @throws if a name server cannot be opened
   */
  async follow(tenants: ReadonlyMap<string, readonly Level[]>): Promise<Map<string, ConfinedTenant>> {
    const { hostNames, clock } = this.#deps;
    for (const { tenant, server } of this.#served.values())
      if (!tenants.has(tenant) && this.#served.delete(tenant)) server.close();
    const confined = new Map<string, ConfinedTenant>();
    for (const [tenant, levels] of tenants) {
      const served = this.#served.get(tenant) ?? (await this.#open(tenant));
      served.levels = levels;
      served.names.follow(namesIn(levels));
      for (const name of served.names.names)
        served.names.add(
          [name],
          { name, addresses: hostNames.addressesOf(name), ttlMs: 0 },
          clock.monotonicMs(),
        );
      confined.set(tenant, { levels, ports: served.server.ports });
    }
    return confined;
  }

  /** Removes the addresses that have expired. Never rejects. */
  expire(): Promise<void> {
    return this.#reduce([...this.#served.values()], MAX_ADDRESSES);
  }

  async #open(tenant: string): Promise<Served & { readonly server: NameServer }> {
    const { machine, resolverFiles, onChange } = this.#deps;
    const share = this.#shares.of(tenant);
    const own: Served = {
      tenant,
      names: new ResolvedNames(),
      levels: [],
      apply: shareCalls(() => share.pace('changes').then(onChange)),
      applied: Promise.resolve(),
      eviction: null,
    };
    const server = await machine.openNameServer(
      {
        upstreams: () =>
          mayResolve(own.levels)
            ? resolverFiles.settings.servers.map((host) => ({ host, port: DNS_PORT }))
            : [],
        onResolution: (resolution) => this.#allow(own, resolution),
      },
      share,
    );
    const served = Object.assign(own, { server });
    this.#served.set(tenant, served);
    return served;
  }

  async #allow(served: Served, resolution: Resolution): Promise<boolean> {
    const { resolverFiles, onAsked, clock } = this.#deps;
    const { names } = served;
    const covering = names.covering(resolution.name, resolverFiles.settings.searchDomains);
    const fits = (): boolean => {
      const added = names.countNew(covering, resolution);
      return added === 0 || added <= this.#remaining(served);
    };
    if (!fits()) {
      await this.#evict(served);
      if (!fits()) return false;
    }
    if (names.add(covering, resolution, clock.monotonicMs())) served.applied = served.apply();
    const plain = covering.filter((name) => !isWildcard(name));
    onAsked(plain, served.tenant);
    if (covering.length > 0) await served.applied;
    return true;
  }

  #familyOf({ tenant }: Served): Served[] {
    const top = topTenantOf(tenant);
    return [...this.#served.values()].filter((each) => topTenantOf(each.tenant) === top);
  }

  /** An address can stay for a day, so each top-level tenant has a pool of its own. */
  #remaining(served: Served): number {
    const pool = new TenantPool(MAX_ADDRESSES);
    for (const { tenant, names } of this.#familyOf(served)) pool.add(tenant, names.size);
    return pool.remaining(served.tenant);
  }

  /** Makes room among a top-level tenant and its sub-tenants. The largest ones lose addresses. */
  #evict(served: Served): Promise<void> {
    const atMs = this.#deps.clock.monotonicMs();
    if (served.eviction !== null && atMs - served.eviction.atMs < EVICTION_MS) return served.eviction.done;
    const family = this.#familyOf(served);
    const most = evictionLevel(family.map(({ names }) => names.size));
    const eviction = { atMs, done: this.#reduce(family, most) };
    for (const each of family) each.eviction = eviction;
    return eviction.done;
  }

  readonly #listConnections = shareCalls(() => this.#deps.machine.listConnections());

  async #reduce(all: readonly Served[], most: number): Promise<void> {
    const { hostNames, tenantOf, onChange, clock, logger } = this.#deps;
    const current = new Map<string, ReadonlySet<string>>();
    const isCurrent = (name: string, address: string): boolean =>
      current.getOrInsertComputed(name, () => new Set(hostNames.addressesOf(name))).has(address);
    const due = all.filter(({ names }) => names.due(clock.monotonicMs(), isCurrent, most).length > 0);
    if (due.length === 0) return;
    const connections = await this.#listConnections().catch((err: unknown) =>
      logger.warn({ err }, 'expired addresses stay allowed, because the connections could not be listed'),
    );
    if (!connections) return;
    current.clear();
    const byTenant = Map.groupBy(connections, ({ uid }) => tenantOf(uid));
    for (const { tenant, names } of due) {
      const peers = new Set(byTenant.get(tenant)?.map(({ peer }) => peer.host));
      const isNeeded = (name: string, address: string): boolean =>
        peers.has(address) || isCurrent(name, address);
      for (const [name, address] of names.due(clock.monotonicMs(), isNeeded, most))
        names.delete(name, address);
    }
    await onChange();
  }
}
