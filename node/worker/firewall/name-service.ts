/**
 * Allows the addresses of the names in each tenant's rules as its processes resolve them. An address stays until it has
 * expired and has no connection.
 */
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import type { HostNames } from '../../base/net/host-names.ts';
import { isWildcard } from '../../base/net/network-rules.ts';
import { type Level, mayResolve } from '../../base/net/tenant-rules.ts';
import type { Machine } from './machine.ts';
import type { NameServer, Resolution } from './name-server.ts';
import { DNS_PORT, namesIn } from './policy.ts';
import { AFTER_EVICTION, MAX_ADDRESSES, ResolvedNames } from './resolved-names.ts';
import type { ResolverFiles } from './resolver-files.ts';
import { type ConfinedTenant, type Ruleset, setKey } from './ruleset.ts';

/** A tenant whose set is full can cause a listing of all connections this often. */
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
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

interface Served {
  readonly tenant: string;
  readonly names: ResolvedNames;
  levels: readonly Level[];
  /** The last change of its sets, for which an answer with a known address may still have to wait. */
  applied: Promise<unknown>;
  eviction: { readonly atMs: number; readonly done: Promise<void> } | null;
}

export class NameService {
  readonly #deps: NameServiceDependencies;
  readonly #served = new Map<string, Served & { readonly server: NameServer }>();

  constructor(dependencies: NameServiceDependencies) {
    this.#deps = dependencies;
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
    const { machine, resolverFiles } = this.#deps;
    const own: Served = {
      tenant,
      names: new ResolvedNames(),
      levels: [],
      applied: Promise.resolve(),
      eviction: null,
    };
    const server = await machine.openNameServer({
      upstreams: () =>
        mayResolve(own.levels)
          ? resolverFiles.settings.servers.map((host) => ({ host, port: DNS_PORT }))
          : [],
      onResolution: (resolution) => this.#allow(own, resolution),
    });
    const served = Object.assign(own, { server });
    this.#served.set(tenant, served);
    return served;
  }

  async #allow(served: Served, resolution: Resolution): Promise<boolean> {
    const { resolverFiles, onChange, onAsked, clock } = this.#deps;
    const { names } = served;
    const covering = names.covering(resolution.name, resolverFiles.settings.searchDomains);
    const fits = (): boolean => {
      const added = names.countNew(covering, resolution);
      return added === 0 || names.size + added <= MAX_ADDRESSES;
    };
    if (!fits()) {
      const atMs = clock.monotonicMs();
      if (served.eviction === null || atMs - served.eviction.atMs >= EVICTION_MS)
        served.eviction = { atMs, done: this.#reduce([served], AFTER_EVICTION) };
      await served.eviction.done;
      if (!fits()) return false;
    }
    if (names.add(covering, resolution, clock.monotonicMs())) served.applied = onChange();
    onAsked(
      covering.filter((name) => !isWildcard(name)),
      served.tenant,
    );
    if (covering.length > 0) await served.applied;
    return true;
  }

  readonly #listConnections = shareCalls(() => this.#deps.machine.listConnections());

  async #reduce(all: readonly Served[], most: number): Promise<void> {
    const { hostNames, tenantOf, onChange, clock, logger } = this.#deps;
    const isCurrent = (name: string, address: string): boolean =>
      hostNames.addressesOf(name).includes(address);
    const due = all.filter(({ names }) => names.due(clock.monotonicMs(), isCurrent, most).length > 0);
    if (due.length === 0) return;
    const connections = await this.#listConnections().catch((err: unknown) =>
      logger.warn({ err }, 'expired addresses stay allowed, because the connections could not be listed'),
    );
    if (!connections) return;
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
