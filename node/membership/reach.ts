/** Checks whether other machines can reach this node at its advertised addresses. */
import { hostname, networkInterfaces } from 'node:os';
import type { Mesh } from '../mesh/types.ts';
import { hostOf, isLoopback, parseTarget, portOf } from '../net/addresses.ts';
import { isPlain } from '../net/join-targets.ts';
import type { StateStore } from '../state/state-store.ts';

/** The reported location of a node of this cluster. */
export interface Place {
  readonly name: string;
  /** IP addresses or host names, without ports. */
  readonly hosts: readonly string[];
}

/** This machine's host name and interface addresses. */
export const hostsHere = (): ReadonlySet<string> =>
  new Set([
    hostname(),
    ...Object.values(networkInterfaces()).flatMap((addresses = []) =>
      addresses.map(({ address }) => address),
    ),
  ]);

/**
 * Explains why other nodes cannot reach this one, with the remedy. Returns null if no cause is evident locally.
 * @param told this node's advertised multiaddrs
 * @param others the locations of the other nodes
 */
export function whyCutOff(
  told: readonly string[],
  others: readonly Place[],
  here: () => ReadonlySet<string>,
): string | null {
  const [address = ''] = told;
  if (told.some((each) => !isLoopback(hostOf(each)))) return null;
  const outside = others.filter(({ hosts }) => hosts.some((host) => !isLoopback(host)));
  if (outside.length === 0) return null;
  const own = here();
  const far = outside.find(({ hosts }) => hosts.some((host) => !isLoopback(host) && !own.has(host)));
  if (far === undefined) return null;
  return `others can't reach this node: it announces the loopback address ${address}, but ${far.name} is on another machine; start this node with --listen 0.0.0.0:${portOf(address)}, or behind a port forward with --announce HOST:PORT`;
}

/**
 * The locations of the join targets. Targets that need discovery are skipped: they report their location once found.
 */
export async function placesOf(targets: readonly string[]): Promise<readonly Place[]> {
  const places = targets.filter(isPlain).map(async (name) => {
    const target = await parseTarget(name);
    return { name, hosts: target.ok ? [hostOf(target.value.toString())] : [] };
  });
  return Promise.all(places);
}

export interface ReachDependencies {
  readonly mesh: Pick<Mesh, 'id' | 'addresses'>;
  readonly stateStore: Pick<StateStore, 'members'>;
  readonly here?: () => ReadonlySet<string>;
}

export class Reach {
  readonly #joined: readonly Place[];
  readonly #deps: ReachDependencies;

  constructor(options: { readonly joined: readonly Place[] }, dependencies: ReachDependencies) {
    this.#joined = options.joined;
    this.#deps = dependencies;
  }

  /** A health warning for the operator, or null. */
  get trouble(): string | null {
    const { mesh, stateStore, here = hostsHere } = this.#deps;
    const members = stateStore
      .members()
      .filter(({ id }) => id !== mesh.id)
      .map(({ name, addresses }) => ({ name, hosts: addresses.map(hostOf) }));
    return whyCutOff(mesh.addresses(), [...this.#joined, ...members], here);
  }
}
