/**
 * The addresses of the cluster's machines, which tenants' code must not reach as public ones. A machine can have more
 * than its mesh addresses, so each node keeps its own in its member row, where they outlast its outages and restarts.
 */
import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import {
  MAX_MACHINE_RANGES,
  type MachineAddresses,
  type NewMember,
} from '../../../protocols/schema/member.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { covering, outermost, overlapsWith } from '../../base/net/address-ranges.ts';
import { type HostPort, hostOf } from '../../base/net/addresses.ts';
import { LOOPBACK_RANGES, NON_PUBLIC_RANGES, PRIVATE_RANGES } from '../../base/net/dial-rules.ts';
import type { ApiListener } from '../../base/net/exposure.ts';
import type { Consensus } from '../consensus/types.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StateStore } from '../state/state-store.ts';

export const REVIEW_MS = 1_000;
/** A lost address stays this long, because it may return, as after a reboot, or move to another member. */
export const KEEP_MS = 300_000;
/** Private addresses serve only to recognize the API, so a container host need not report all of its bridges. */
export const MAX_PRIVATE_ADDRESSES = 16;
const MAX_PUBLIC_RANGES = MAX_MACHINE_RANGES - MAX_PRIVATE_ADDRESSES;

const isNonPublic = overlapsWith(NON_PUBLIC_RANGES);
const isPrivate = overlapsWith(PRIVATE_RANGES);
const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';

export interface MachinesDependencies {
  readonly stateStore: Pick<StateStore, 'member' | 'members'>;
  readonly consensus: Pick<Consensus<unknown>, 'status'>;
  readonly mesh: Pick<Mesh, 'id' | 'call'>;
  readonly self: () => NewMember;
  /** The addresses of this machine's interfaces. */
  readonly readAddresses: () => readonly string[];
  readonly clock: Clock;
}

export class Machines {
  readonly #deps: MachinesDependencies;
  readonly #seenAtMs = new Map<string, number>();
  #own: { readonly key: string; readonly machine: MachineAddresses; readonly omitted: number } | null = null;
  #isAnnouncing = false;
  #cancel: Cancel | null = null;

  constructor(dependencies: MachinesDependencies) {
    this.#deps = dependencies;
  }

  /** @param api the address that the REST server is bound to */
  start(api: HostPort): void {
    const { clock } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    const review = (): void => {
      this.#describe(api, clock.monotonicMs() - startedAtMs < KEEP_MS);
      void this.#announce();
    };
    this.#cancel = clock.every(REVIEW_MS, review);
    review();
  }

  stop(): void {
    this.#cancel?.();
  }

  get healthWarning(): string | null {
    const omitted = this.#own?.omitted ?? 0;
    return omitted === 0
      ? null
      : `its public addresses need ${omitted} ranges more than the limit of ${MAX_PUBLIC_RANGES}, so functions and builds on other nodes can reach some of them: remove addresses, or block them in its firewall`;
  }

  /** The addresses, CIDR ranges and host names of all members. */
  hosts(): string[] {
    return this.#all().flatMap(({ hosts }) => hosts);
  }

  /** Where the members serve the API. A member that has not said so is assumed to listen like this node. */
  apis(): ApiListener[] {
    return this.#all().flatMap(({ hosts, machine }) => {
      const api = (machine ?? this.#own?.machine)?.api;
      if (api === undefined) return [];
      const all = isWildcard(api.host) ? [...LOOPBACK_RANGES, ...hosts] : [api.host];
      return {
        ranges: all.filter((range) => api.host !== '0.0.0.0' || !range.includes(':')),
        port: api.port,
      };
    });
  }

  /** The names of the other members of which only the mesh addresses are known. */
  unreported(): string[] {
    return this.#all().flatMap(({ name, machine }) => (machine === undefined ? [name] : []));
  }

  #all(): { name: string; hosts: string[]; machine: MachineAddresses | undefined }[] {
    const { stateStore, mesh } = this.#deps;
    return stateStore.members().map(({ id, name, addresses, machine: stored }) => {
      const machine = (id === mesh.id && this.#own?.machine) || stored;
      return { name, hosts: [...addresses.map(hostOf), ...(machine?.ranges ?? [])], machine };
    });
  }

  /** @param keepsStored whether the addresses from before this node's start still count */
  #describe({ host, port }: HostPort, keepsStored: boolean): void {
    const { stateStore, mesh, readAddresses, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const address of readAddresses()) this.#seenAtMs.set(address, nowMs);
    for (const [address, atMs] of this.#seenAtMs) if (nowMs - atMs >= KEEP_MS) this.#seenAtMs.delete(address);
    const stored = (keepsStored && stateStore.member(mesh.id)?.machine?.ranges) || [];
    const all = [...this.#seenAtMs.keys(), ...stored];
    const key = all.join();
    if (key === this.#own?.key) return;
    // A range that was widened around a public address can overlap one that is not public.
    const isPublic = (range: string): boolean => isIP(range) === 0 || !isNonPublic(range);
    const publicRanges = covering(all.filter(isPublic), MAX_PUBLIC_RANGES);
    const others = isWildcard(host)
      ? outermost(all.filter((range) => !isPublic(range) && isPrivate(range)))
      : [];
    const ranges = [...publicRanges.slice(0, MAX_PUBLIC_RANGES), ...others.slice(0, MAX_PRIVATE_ADDRESSES)];
    const omitted = Math.max(0, publicRanges.length - MAX_PUBLIC_RANGES);
    this.#own = { key, machine: { ranges, api: { host, port } }, omitted };
  }

  async #announce(): Promise<void> {
    const { stateStore, consensus, mesh, self } = this.#deps;
    const { leader } = consensus.status();
    const row = stateStore.member(mesh.id);
    const machine = this.#own?.machine;
    if (this.#isAnnouncing || leader === null || row === undefined || machine === undefined) return;
    if (isDeepStrictEqual(row.machine, machine)) return;
    this.#isAnnouncing = true;
    try {
      await mesh.call(leader, { type: 'admit', member: self(), machine });
    } finally {
      this.#isAnnouncing = false;
    }
  }
}
