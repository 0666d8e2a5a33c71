/** What a tenant's network rules permit its processes. `ruleset.ts` says the same to the kernel. Pure. */
import { NAME_SERVERS } from '../../base/net/addresses.ts';
import { type Level, mayResolve, refusersOf } from '../../base/net/tenant-rules.ts';

export const DNS_PORT = 53;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** The addresses that matter to all tenants. */
export interface Surroundings {
  readonly resolvers: readonly string[];
  /** The addresses and ranges of the cluster's machines, to which neither `public` nor a wildcard leads. For nft, they must not overlap. */
  readonly members: readonly string[];
}

/** The host names and wildcards. */
export const namesIn = (levels: readonly Level[]): string[] => [
  ...new Set(levels.flatMap(({ rules }) => rules.flatMap((rule) => (rule.kind === 'name' ? rule.name : [])))),
];

export const isQuery = ({ host, port }: Endpoint, { resolvers }: Pick<Surroundings, 'resolvers'>): boolean =>
  port === DNS_PORT && (NAME_SERVERS.includes(host) || resolvers.includes(host));

/** Returns a function that lists the tenants whose rules refuse an endpoint. */
export function judgeOf(
  levels: readonly Level[],
  { resolvers, members }: Surroundings,
  addressesOf: (name: string) => readonly string[],
): (endpoint: Endpoint) => string[] {
  const refusers = refusersOf(levels, members);
  return (endpoint) =>
    isQuery(endpoint, { resolvers }) && mayResolve(levels)
      ? []
      : refusers(endpoint, (name, address) => addressesOf(name).includes(address));
}
