/**
 * Decides every connection that the daemon opens to an address that an API caller has chosen. Pure.
 *
 * The node's options admit public addresses, and what `--allow-dial` and `--allow-registry` name. A tenant's network
 * rules replace them for its events. For its other connections they add to them, and exclude the cluster's machines.
 */
import { isIP } from 'node:net';
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import { memoized } from '../lib/memoized.ts';
import { overlapsWith } from './address-ranges.ts';
import { formatHostPort, type HostPort } from './addresses.ts';
import { DialRules, LOOPBACK_RANGES } from './dial-rules.ts';
import { parseRegistry } from './endpoints.ts';
import { type ApiListener, type Exposure, exposuresOf, keepClosed } from './exposure.ts';
import {
  commandsToAllow,
  covers,
  isNonPublic,
  levelOf,
  mayNameLeadTo,
  mayResolve,
  memberTestOf,
  refusersOf,
} from './tenant-rules.ts';

/** `events` covers destinations, triggers and event sources, and `keys` the signing keys of issuers. */
export type Purpose = 'events' | 'keys' | 'pull' | 'build';

export interface KnownMachines {
  /** The addresses of this machine's interfaces. */
  readonly own: readonly string[];
  /** The addresses and ranges of all members, including this one. */
  readonly members: readonly string[];
  readonly apis: readonly ApiListener[];
}

/** All that the decision depends on. It is plain data, so that it can go to a thread. `OutboundPolicy` issues it. */
export interface Permit {
  /** Whose share the lookups use. Null for the operator. */
  readonly tenant: string | null;
  readonly purpose: Purpose;
  /** The networks of `--allow-dial`. */
  readonly allowed: readonly string[];
  /** In any form that `parseRegistry` accepts. Listing a registry allows no other port or host. */
  readonly registries: readonly string[];
  /** See `TenantTable.networkRulesOf`. */
  readonly rules: readonly TenantRules[];
  /** Whether the rules take nothing from what the options admit. See `network-exceptions.ts`. */
  readonly isExempt: boolean;
  readonly machines: KnownMachines;
}

/** Asked again before each connection, because rules and members change. */
export type CurrentPermit = () => Promise<Permit>;

export class ForbiddenHost extends Error {
  /** Whether no message may advise allowing the host. */
  readonly mustStayClosed: boolean;

  constructor(message: string, mustStayClosed = false) {
    super(message);
    this.mustStayClosed = mustStayClosed;
  }
}

/** Linux treats the unspecified addresses as loopback. */
const THIS_MACHINE = [...LOOPBACK_RANGES, '0.0.0.0/8', '::'];

const ownTestOf = memoized((own: readonly string[]) => overlapsWith([...THIS_MACHINE, ...own]));
const optionsOf = memoized((allowed: readonly string[]) => new DialRules({ listen: [], allowed }));

/** In each method, `endpoint` has the host as the caller wrote it, and `address` is one that it resolves to. */
class Judge {
  readonly #permit: Permit;
  readonly #options: DialRules;
  readonly #listed: ReadonlySet<string>;
  readonly #refusers: ReturnType<typeof refusersOf>;
  readonly #isOwn: (address: string) => boolean;
  /** Whether the tenant's rules take something from what the options admit. */
  readonly #isBound: boolean;

  constructor(permit: Permit) {
    const { allowed, registries, rules, isExempt, machines } = permit;
    this.#permit = permit;
    this.#options = optionsOf(allowed);
    this.#listed = new Set(registries.flatMap(parseRegistry).map(formatHostPort));
    this.#refusers = refusersOf(rules.map(levelOf), machines.members);
    this.#isOwn = ownTestOf(machines.own);
    this.#isBound = rules.length > 0 && !isExempt;
  }

  get tenant(): string | null {
    return this.#permit.tenant;
  }

  /** If not, a host name is refused without a lookup, because a query can carry data too. */
  get mayResolve(): boolean {
    return !this.#followsRulesAlone || mayResolve(this.#permit.rules.map(levelOf));
  }

  lists(endpoint: HostPort): boolean {
    return this.#listed.has(formatHostPort(endpoint));
  }

  /** Apply this to the address that is dialled, because a name can resolve differently each time. */
  permits(endpoint: HostPort, address: string): boolean {
    if (this.#isInRules(endpoint, address)) return true;
    if (this.#followsRulesAlone) return false;
    if (this.lists(endpoint)) return this.#options.permitsRegistry(address);
    if (this.#isClosedToBuild(address)) return false;
    const avoidsMembers = this.#isBound || this.#permit.purpose === 'build';
    return avoidsMembers && memberTestOf(this.#permit.machines.members)(address)
      ? this.#options.exempts(address)
      : this.#options.permitsOutside(address);
  }

  /** Whether the operator has named the address's network, which plain HTTP needs for signing keys. */
  trusts(endpoint: HostPort, address: string): boolean {
    return this.#options.exempts(address) || (isNonPublic(address) && this.#isInRules(endpoint, address));
  }

  /** @param addresses those that `permits` has refused; none if the name was not looked up */
  refusalOf(endpoint: HostPort, addresses: readonly string[]): ForbiddenHost {
    const { purpose, rules } = this.#permit;
    const isOfRegistry = purpose === 'pull' || purpose === 'build';
    const shown = isOfRegistry || rules.length > 0 ? formatHostPort(endpoint) : endpoint.host;
    const [exposure] = addresses.flatMap((address) => this.#exposuresOf(endpoint, address));
    if (exposure) return new ForbiddenHost(`${shown} ${keepClosed(exposure)}`, true);
    const commands = this.#commandsFor(endpoint, addresses);
    if (!isOfRegistry)
      return new ForbiddenHost(
        commands === ''
          ? `${shown} is on a private network: to allow it, start the nodes with --allow-dial and its network`
          : `${shown} is outside the tenant's network rules; an admin can allow it with: ${commands}`,
      );
    const byOption = addresses.some((address) => this.#options.permitsRegistry(address))
      ? `is not a public address outside the cluster, or a registry of the nodes: to allow it, start the nodes with --allow-registry ${shown}`
      : 'is a link-local, multicast or reserved address: if a registry is there, start the nodes with --allow-dial and its address';
    return new ForbiddenHost(
      `${shown} ${byOption}${commands && `; for this tenant alone, run: ${commands}`}`,
    );
  }

  get #followsRulesAlone(): boolean {
    return this.#isBound && this.#permit.purpose === 'events';
  }

  /** The API trusts local connections from the daemon's user, so a rule alone must not lead the daemon there. */
  #isInRules(endpoint: HostPort, address: string): boolean {
    if (this.#permit.rules.length === 0 || this.#isClosedToBuild(address)) return false;
    if (this.#isApi(endpoint, address) && !this.#options.exempts(address)) return false;
    return this.#refusersOf(endpoint, address).length === 0;
  }

  #refusersOf({ host, port }: HostPort, address: string): string[] {
    const asked = isIP(host) === 0 ? host.toLowerCase().replace(/\.$/, '') : '';
    return this.#refusers({ host: address, port }, (name) => covers(name, asked) && mayNameLeadTo(address));
  }

  /** A build gets a raw stream as the daemon's user, whom any local service may trust. */
  #isClosedToBuild(address: string): boolean {
    return this.#permit.purpose === 'build' && this.#isOwn(address);
  }

  #isApi({ port }: HostPort, address: string): boolean {
    return this.#permit.machines.apis.some(
      (api) => api.port === port && (this.#isOwn(address) || overlapsWith(api.ranges)(address)),
    );
  }

  #exposuresOf(endpoint: HostPort, address: string): Exposure[] {
    const apis = this.#isApi(endpoint, address) ? [{ ranges: [address], port: endpoint.port }] : [];
    return exposuresOf([address], endpoint.port, apis);
  }

  /** Returns '' if no rule would help. */
  #commandsFor(endpoint: HostPort, [address]: readonly string[]): string {
    if (address === undefined) {
      const tenants = this.#permit.rules.map(({ tenant }) => tenant);
      return commandsToAllow(tenants, endpoint);
    }
    if (this.#isClosedToBuild(address)) return '';
    const name = mayNameLeadTo(address) ? endpoint.host : '';
    return commandsToAllow(this.#refusersOf(endpoint, address), { ...endpoint, host: address }, name);
  }
}

export const judgeBy = memoized((permit: Permit): Judge => new Judge(permit));
