/** Whether other machines can reach this node by the addresses that it tells them. */
import { hostname, networkInterfaces } from 'node:os';
import type { Mesh } from '../mesh/types.ts';
import { hostOf, isLoopback, parseTarget, portOf } from '../net/addresses.ts';
import { isPlain } from '../net/join-targets.ts';
import type { Tables } from '../state/tables.ts';

/** Where a node of this cluster is said to be. */
export interface Place {
  readonly name: string;
  /** Addresses or names, without ports. */
  readonly hosts: readonly string[];
}

/** Addresses and name of this machine, loopback left out. */
export const hostsHere = (): ReadonlySet<string> =>
  new Set([
    hostname(),
    ...Object.values(networkInterfaces()).flatMap((addresses = []) =>
      addresses.map(({ address }) => address),
    ),
  ]);

/**
 * What keeps others away, and what to do; null: nothing that is known here.
 * @param told multiaddrs that others are told of this node
 * @param others where they are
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

/** Whom a node is told to join, as places; who has to be found first tells where it is once it is. */
export async function placesOf(targets: readonly string[]): Promise<readonly Place[]> {
  const places = targets.filter(isPlain).map(async (name) => {
    const target = await parseTarget(name);
    return { name, hosts: target.ok ? [hostOf(target.value.toString())] : [] };
  });
  return Promise.all(places);
}

export interface ReachDependencies {
  readonly mesh: Pick<Mesh, 'id' | 'addresses'>;
  readonly tables: Pick<Tables, 'members'>;
  readonly here?: () => ReadonlySet<string>;
}

export class Reach {
  readonly #joined: readonly Place[];
  readonly #deps: ReachDependencies;

  constructor(options: { readonly joined: readonly Place[] }, dependencies: ReachDependencies) {
    this.#joined = options.joined;
    this.#deps = dependencies;
  }

  /** What the operator must mend; null: nothing. */
  get trouble(): string | null {
    const { mesh, tables, here = hostsHere } = this.#deps;
    const members = tables
      .members()
      .filter(({ id }) => id !== mesh.id)
      .map(({ name, addresses }) => ({ name, hosts: addresses.map(hostOf) }));
    return whyCutOff(mesh.addresses(), [...this.#joined, ...members], here);
  }
}
