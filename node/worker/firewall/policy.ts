/** What a tenant's network rules permit, once names are resolved. `ruleset.ts` says the same to the kernel. Pure. */
import type { TenantRules } from '../../../protocols/schema/tenant.ts';
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import { overlapsWith } from '../../base/net/address-ranges.ts';
import { formatHostPort } from '../../base/net/addresses.ts';
import { NON_PUBLIC_RANGES } from '../../base/net/dial-rules.ts';
import { type Exposure, keepClosed } from '../../base/net/exposure.ts';
import { type NetworkRule, parseNetworkRule } from '../../base/net/network-rules.ts';

export const DNS_PORT = 53;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** The rules of one tenant in a lineage. */
export interface Level {
  readonly tenant: string;
  readonly rules: readonly Exclude<NetworkRule, { kind: 'name' }>[];
}

/** The addresses that matter to all tenants. */
export interface Surroundings {
  readonly resolvers: readonly string[];
  /** The addresses and ranges of the cluster's machines, which are never public. For nft, they must not overlap. */
  readonly members: readonly string[];
}

/** The master has checked the rules. One that only a newer release understands permits nothing. */
const parseAll = (texts: readonly string[]): NetworkRule[] =>
  texts.map(parseNetworkRule).flatMap((parsed) => (parsed.ok ? [parsed.value] : []));

export const namesIn = ({ rules }: TenantRules): string[] =>
  parseAll(rules).flatMap((rule) => (rule.kind === 'name' ? [rule.name] : []));

export const levelOf = (
  { tenant, rules }: TenantRules,
  addressesOf: (name: string) => readonly string[],
): Level => ({
  tenant,
  rules: parseAll(rules).flatMap((rule) =>
    rule.kind === 'name'
      ? addressesOf(rule.name).map((range) => ({ kind: 'range' as const, range, port: rule.port }))
      : [rule],
  ),
});

/** Returns a function that lists the tenants whose rules refuse an endpoint. */
export function judgeOf(
  levels: readonly Level[],
  { resolvers, members }: Surroundings,
): (endpoint: Endpoint) => string[] {
  const isNonPublic = overlapsWith([...NON_PUBLIC_RANGES, ...members]);
  const isPublic = (host: string): boolean => !isNonPublic(host);
  const compiled = levels.map(({ tenant, rules }) => ({
    tenant,
    rules: rules.map((rule) => ({
      ...rule,
      has: rule.kind === 'range' ? overlapsWith([rule.range]) : isPublic,
    })),
  }));
  return ({ host, port }) => {
    if (port === DNS_PORT && resolvers.includes(host)) return [];
    const permits = ({ rules }: (typeof compiled)[number]): boolean =>
      rules.some((rule) => (rule.port ?? port) === port && rule.has(host));
    return compiled.filter((level) => !permits(level)).map(({ tenant }) => tenant);
  };
}

/** The line in a function's log. `refusing` is empty if the rules have been widened since. */
export function describeRefusal(
  protocol: string,
  endpoint: Endpoint,
  refusing: readonly string[],
  exposure?: Exposure,
): string {
  const address = formatHostPort(endpoint);
  const refused = `fsched: the tenant's network rules refused ${protocol} to ${address}`;
  if (exposure && refusing.length > 0) return `${refused}, which ${keepClosed(exposure)}\n`;
  const commands = refusing.map(
    (name) => `fsched tenants set ${name} --network ${shellQuoted(`+${address}`)}`,
  );
  return commands.length === 0
    ? `${refused}, and allow it now\n`
    : `${refused}; an admin can allow it with: ${commands.join(' && ')}\n`;
}
