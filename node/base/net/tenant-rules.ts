/** What a tenant's network rules permit, both for its processes and for the daemon's connections. Pure. */
import { isIP } from 'node:net';
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import { memoized } from '../lib/memoized.ts';
import { shellQuoted } from '../lib/shell-quote.ts';
import { overlapsWith } from './address-ranges.ts';
import { formatHostPort, type HostPort, isHost } from './addresses.ts';
import { DialRules, LOOPBACK_RANGES, NON_PUBLIC_RANGES, withNat64 } from './dial-rules.ts';
import { isWildcard, type NetworkRule, parseNetworkRule } from './network-rules.ts';

/** The rules of one tenant in a lineage. */
export interface Level {
  readonly tenant: string;
  readonly rules: readonly NetworkRule[];
}

/** The master has checked the rules. One that only a newer release understands permits nothing. */
const parseAll = memoized((texts: readonly string[]): NetworkRule[] =>
  texts.map(parseNetworkRule).flatMap((parsed) => (parsed.ok ? [parsed.value] : [])),
);

export const levelOf = ({ tenant, rules }: TenantRules): Level => ({ tenant, rules: parseAll(rules) });

/** A query can carry data too, so a tenant that may reach nothing gets no answers. */
export const mayResolve = (levels: readonly Level[]): boolean =>
  levels.length > 0 && levels.every(({ rules }) => rules.length > 0);

export const isNonPublic = overlapsWith(NON_PUBLIC_RANGES);

/** The ranges that a rule's range stands for. NAT64 would lead to another network's private addresses. */
export const reachedAs = (range: string): string[] => (isNonPublic(range) ? [range] : withNat64([range]));

const WITHOUT_OPTIONS = new DialRules({ listen: [], allowed: [] });

/** A name may lead to loopback or a private address, but never to a metadata service. */
export const mayNameLeadTo = (address: string): boolean => WITHOUT_OPTIONS.permits(address);

/** Whether the name or wildcard of a rule covers a host name, which is in lower case and has no final dot. */
export function covers(written: string, asked: string): boolean {
  const name = written.replace(/\.$/, '');
  return isWildcard(name) ? asked.endsWith(name.slice(1)) : asked === name;
}

/** Returns a test of whether an address is of one of the cluster's machines. */
export const memberTestOf = memoized((members: readonly string[]) =>
  overlapsWith([...LOOPBACK_RANGES, ...withNat64(members)]),
);

type RangeTest = readonly [port: number | null, has: (address: string) => boolean];

/** Parsing ranges is slow, and each connection has a judge of its own. */
const rangeTestsOf = memoized((rules: readonly NetworkRule[]): RangeTest[] =>
  Array.from(
    Map.groupBy(
      rules.filter((rule) => rule.kind === 'range'),
      ({ port }) => port,
    ),
    ([port, own]) => [port, overlapsWith(own.flatMap(({ range }) => reachedAs(range)))],
  ),
);

/** Whether the name or wildcard of a rule has led to the address. */
type LeadsTo = (name: string, address: string) => boolean;

/**
 * Returns a function that lists the tenants whose rules refuse an address and port.
 * @param members the cluster's machines, to which neither `public` nor a wildcard leads
 */
export function refusersOf(
  levels: readonly Level[],
  members: readonly string[],
): (peer: HostPort, leadsTo: LeadsTo) => string[] {
  const isMember = memberTestOf(members);
  return ({ host, port }, leadsTo) => {
    const admits = (rule: NetworkRule): boolean => {
      if (rule.kind === 'range' || (rule.port ?? port) !== port) return false;
      if (rule.kind === 'public') return !isNonPublic(host) && !isMember(host);
      return leadsTo(rule.name, host) && !(isWildcard(rule.name) && isMember(host));
    };
    const isInRange = ([own, has]: RangeTest): boolean => (own ?? port) === port && has(host);
    return levels
      .filter(({ rules }) => !rules.some(admits) && !rangeTestsOf(rules).some(isInRange))
      .map(({ tenant }) => tenant);
  };
}

/**
 * The commands that allow an endpoint for these tenants.
 * @param name the host name that has led to the endpoint, which makes the better rule
 */
export function commandsToAllow(tenants: readonly string[], { host, port }: HostPort, name = ''): string {
  const rule = formatHostPort({
    host: isHost(name) && isIP(name) === 0 && name !== 'public' ? name : host,
    port,
  });
  return tenants
    .map((each) => `fsched tenants set ${each} --network ${shellQuoted(`+${rule}`)}`)
    .join(' && ');
}
