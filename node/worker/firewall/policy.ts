/** What a tenant's network rules permit. `ruleset.ts` says the same to the kernel. Pure. */
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import { memoized } from '../../base/lib/memoized.ts';
import { overlapsWith } from '../../base/net/address-ranges.ts';
import { NAME_SERVER } from '../../base/net/addresses.ts';
import { LOOPBACK_RANGES, NON_PUBLIC_RANGES, withNat64 } from '../../base/net/dial-rules.ts';
import { isWildcard, type NetworkRule, parseNetworkRule } from '../../base/net/network-rules.ts';

export const DNS_PORT = 53;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** The rules of one tenant in a lineage. */
export interface Level {
  readonly tenant: string;
  readonly rules: readonly NetworkRule[];
}

/** The addresses that matter to all tenants. */
export interface Surroundings {
  readonly resolvers: readonly string[];
  /** The addresses and ranges of the cluster's machines, to which neither `public` nor a wildcard leads. For nft, they must not overlap. */
  readonly members: readonly string[];
}

/** The master has checked the rules. One that only a newer release understands permits nothing. */
const parseAll = memoized((texts: readonly string[]): NetworkRule[] =>
  texts.map(parseNetworkRule).flatMap((parsed) => (parsed.ok ? [parsed.value] : [])),
);

export const levelOf = ({ tenant, rules }: TenantRules): Level => ({ tenant, rules: parseAll(rules) });

/** The host names and wildcards. */
export const namesIn = (levels: readonly Level[]): string[] => [
  ...new Set(levels.flatMap(({ rules }) => rules.flatMap((rule) => (rule.kind === 'name' ? rule.name : [])))),
];

/** A query can carry data too, so a tenant that may reach nothing gets no answers. */
export const mayResolve = (levels: readonly Level[]): boolean =>
  levels.length > 0 && levels.every(({ rules }) => rules.length > 0);

export const isQuery = ({ host, port }: Endpoint, { resolvers }: Pick<Surroundings, 'resolvers'>): boolean =>
  port === DNS_PORT && (host === NAME_SERVER || resolvers.includes(host));

const isNonPublic = overlapsWith(NON_PUBLIC_RANGES);

/** The ranges that a rule's range stands for. NAT64 would lead to another network's private addresses. */
export const reachedAs = (range: string): string[] => (isNonPublic(range) ? [range] : withNat64([range]));

/** Returns a function that lists the tenants whose rules refuse an endpoint. */
export function judgeOf(
  levels: readonly Level[],
  { resolvers, members }: Surroundings,
  addressesOf: (name: string) => readonly string[],
): (endpoint: Endpoint) => string[] {
  const isMember = overlapsWith([...LOOPBACK_RANGES, ...withNat64(members)]);
  const testOf = (rule: NetworkRule): ((host: string) => boolean) => {
    if (rule.kind === 'range') return overlapsWith(reachedAs(rule.range));
    if (rule.kind === 'public') return (host) => !isNonPublic(host) && !isMember(host);
    return (host) => addressesOf(rule.name).includes(host) && !(isWildcard(rule.name) && isMember(host));
  };
  const compiled = levels.map(({ tenant, rules }) => ({
    tenant,
    rules: rules.map((rule) => ({ port: rule.port, has: testOf(rule) })),
  }));
  return ({ host, port }) => {
    if (isQuery({ host, port }, { resolvers }) && mayResolve(levels)) return [];
    const permits = ({ rules }: (typeof compiled)[number]): boolean =>
      rules.some((rule) => (rule.port ?? port) === port && rule.has(host));
    return compiled.filter((level) => !permits(level)).map(({ tenant }) => tenant);
  };
}
