/** Issues the permits for the daemon's connections, from the node's options and the cluster's current state. */
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../lib/ports.ts';
import type { ClusterMachines } from './exposure.ts';
import { type HostNameDependencies, HostNames, namesAmong, REFRESH_MS } from './host-names.ts';
import type { KnownMachines, Permit, Purpose } from './permit.ts';

/** For whom and for what the daemon connects. */
export interface OutsideUse {
  readonly tenant: string;
  readonly purpose: Purpose;
  /** The text of the stored setting that names the other end. It identifies an exception. Builds have none. */
  readonly setting?: string;
}

export type PermitFor = (use: OutsideUse) => Promise<Permit>;

/** The part of the cluster's state that decides connections. */
export interface NetworkPolicy {
  /** See `TenantTable.networkRulesOf`. */
  rulesOf(tenant: string): readonly TenantRules[];
  readonly machines: ClusterMachines;
}

export interface OutboundOptions {
  readonly allowDial: readonly string[];
  readonly allowRegistry: readonly string[];
}

export interface OutboundDependencies extends NetworkPolicy, Pick<HostNameDependencies, 'lookup'> {
  readonly isExempt: (use: OutsideUse) => boolean;
  /** The addresses of this machine's interfaces. */
  readonly listAddresses: () => readonly string[];
  readonly clock: Clock;
}

const NO_MACHINES: KnownMachines = { own: [], members: [], apis: [] };
/** Permits share one list of the machines for this long, because each event source needs a permit every second. */
export const SHARE_MS = 1_000;
/** How long a permit waits for members' names that have been looked up before. */
export const REFRESH_PATIENCE_MS = 1_000;

export class OutboundPolicy {
  /** The permit of webhooks, which only the cluster's operators can add. */
  readonly ofOperator: Permit;
  readonly #options: OutboundOptions;
  readonly #deps: OutboundDependencies;
  readonly #names: HostNames;
  #shared: { readonly atMs: number; readonly machines: Promise<KnownMachines> } | null = null;

  constructor(options: OutboundOptions, dependencies: OutboundDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#names = new HostNames(dependencies);
    this.ofOperator = {
      tenant: null,
      purpose: 'events',
      allowed: options.allowDial,
      registries: [],
      rules: [],
      isExempt: false,
      machines: NO_MACHINES,
    };
  }

  /** Never rejects. */
  readonly permitFor: PermitFor = async (use) => {
    const { tenant, purpose } = use;
    const { rulesOf, isExempt } = this.#deps;
    const isOfRegistry = purpose === 'pull' || purpose === 'build';
    const rules = rulesOf(tenant);
    return {
      ...this.ofOperator,
      tenant,
      purpose,
      registries: isOfRegistry ? this.#options.allowRegistry : [],
      rules,
      isExempt: rules.length > 0 && isExempt(use),
      machines: isOfRegistry || rules.length > 0 ? await this.#machines() : NO_MACHINES,
    };
  };

  #machines(): Promise<KnownMachines> {
    const atMs = this.#deps.clock.monotonicMs();
    if (this.#shared === null || atMs - this.#shared.atMs >= SHARE_MS)
      this.#shared = { atMs, machines: this.#findMachines() };
    return this.#shared.machines;
  }

  async #findMachines(): Promise<KnownMachines> {
    const { machines, listAddresses } = this.#deps;
    const hosts = machines.hosts();
    const names = namesAmong(hosts);
    this.#names.keepOnly(names);
    if (names.every((name) => this.#names.isKnown(name)))
      await this.#names.refreshWithin(names, null, REFRESH_PATIENCE_MS, this.#deps.clock);
    else await this.#names.refresh(names, null, REFRESH_MS);
    const own = listAddresses();
    return { own, members: [...this.#names.expand(hosts), ...own], apis: machines.apis() };
  }
}
