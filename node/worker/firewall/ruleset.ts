/**
 * Writes the nft(8) commands for a node's table. It filters what the sockets of confined users send, packet by packet
 * and without connection tracking, so a change applies to open connections too. Pure.
 *
 *     output ─ by uid ─ tenant chain ─┬ DNS chain ─ rate of the top-level tenant ─ the tenant's name server
 *                                     ├ rule chain of each tenant in the lineage ─ public ─ foreign ─ refuse
 *                                     └ accept
 *
 * No command is `add element` or `delete element`. Before those, nft reads all ranges of every table on the machine.
 *
 * Only addresses, numbers and hashes reach a command, and no text that a user wrote.
 */
import { hash } from 'node:crypto';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { memoized } from '../../base/lib/memoized.ts';
import { withReserve } from '../../base/lib/tenant-shares.ts';
import { outermost } from '../../base/net/address-ranges.ts';
import { NAME_SERVERS } from '../../base/net/addresses.ts';
import { NON_PUBLIC_RANGES, withNat64 } from '../../base/net/dial-rules.ts';
import { isWildcard, type NetworkRule } from '../../base/net/network-rules.ts';
import { type Level, mayResolve, reachedAs } from '../../base/net/tenant-rules.ts';
import type { NameServer } from './name-server.ts';
import { DNS_PORT, type Surroundings } from './policy.ts';

/** The changing part of a table. */
export interface Ruleset {
  /** The rules of each chain. */
  readonly chains: ReadonlyMap<string, readonly string[]>;
  /** The chain of each confined uid. */
  readonly users: ReadonlyMap<number, string>;
  /** The addresses of each name in a tenant's rules, by `setKey`. */
  readonly sets: ReadonlyMap<string, readonly string[]>;
}

export interface ConfinedTenant {
  readonly levels: readonly Level[];
  readonly ports: NameServer['ports'];
}

export const EMPTY: Ruleset = { chains: new Map(), users: new Map(), sets: new Map() };

/** After connection tracking, which a reset needs, and before NAT, so that rules see the address that was dialled. */
const PRIORITY = -160;

/** Before connection tracking, which thus sees port 53 in both directions. */
const REPLY_PRIORITY = -300;
/** The packets that one tenant may send to name servers. The daemon's event loop answers them. */
export const DNS_PACKETS = { perSecond: 2000, burst: 10_000 };
const OWN_SERVERS = `${NAME_SERVERS[0]}-${NAME_SERVERS.at(-1)}`;
const SET_TYPES = { ip: 'ipv4_addr', ip6: 'ipv6_addr' } as const;

const nameOf = (kind: string, key: string): string => `${kind}_${hash('sha256', key).slice(0, 24)}`;
const versionOf = (range: string): keyof typeof SET_TYPES => (range.includes(':') ? 'ip6' : 'ip');

export const setKey = (tenant: string, name: string): string => `${tenant} ${name}`;

/** Returns one match for each IP version among `ranges`. nft refuses a set whose ranges overlap. */
const matching = (ranges: readonly string[]): string[] =>
  [...Map.groupBy(outermost(ranges), versionOf)].map(
    ([version, same]) => `${version} daddr { ${same.join(', ')} }`,
  );

// Each start and end of a process needs these.
const NON_PUBLIC = matching(NON_PUBLIC_RANGES);
const matchingMembers = memoized((members: readonly string[]): string[] => matching(withNat64(members)));
const matchingRule = memoized(({ range }: { readonly range: string }): string[] =>
  matching(reachedAs(range)),
);

const toPort = (port: number | null): string =>
  port === null ? '' : `meta l4proto { tcp, udp } th dport ${port} `;

const elementsOf = (all: readonly string[]): string =>
  all.length > 0 ? ` elements = { ${all.join(', ')} }` : '';

const usersCommand = (table: string, users: readonly (readonly [number, string])[]): string =>
  `add map ${table} users { type uid : verdict;${elementsOf(users.map(([uid, chain]) => `${uid} : jump ${chain}`))} }`;

/** The fixed part of a table. Its packets are logged to the NFLOG `group`. */
export const createCommands = (table: string, group: number): string[] => [
  `add table ${table} { flags owner; }`,
  usersCommand(table, []),
  `add set ${table} logged { type uid; flags dynamic, timeout; timeout 1m; size 65535; }`,
  `add chain ${table} refuse`,
  `add rule ${table} refuse update @logged { meta skuid limit rate 5/second burst 20 packets } log group ${group} queue-threshold 1`,
  `add rule ${table} refuse tcp flags & syn == syn reject with tcp reset`,
  // A dropped datagram fails the call that sent it. The firewall aborts an open connection, which unlike a reset from
  // here also tells the peer.
  `add rule ${table} refuse drop`,
  `add chain ${table} output { type filter hook output priority ${PRIORITY}; }`,
  `add rule ${table} output meta skuid vmap @users`,
  // Port 53 may be taken on all addresses, and NAT would turn on connection tracking for the whole machine.
  `add chain ${table} replies { type filter hook output priority ${REPLY_PRIORITY}; }`,
  `add rule ${table} replies ip saddr ${OWN_SERVERS} meta skuid 0 udp sport set ${DNS_PORT}`,
  `add rule ${table} replies ip saddr ${OWN_SERVERS} tcp sport set ${DNS_PORT}`,
];

/** The rules that allow a member come first, because the others end with a refusal of members. */
function rulesOf(tenant: string, { rules }: Level): string[] {
  const parts = rules.flatMap((rule: NetworkRule) => {
    const port = toPort(rule.port);
    if (rule.kind === 'public') return { rank: 2, text: `${port}goto public` };
    if (rule.kind === 'range')
      return matchingRule(rule).map((match) => ({ rank: 0, text: `${match} ${port}return` }));
    const rank = Number(isWildcard(rule.name));
    return Object.keys(SET_TYPES).map((version) => ({
      rank,
      text: `${version} daddr @${nameOf(version, setKey(tenant, rule.name))} ${port}${rank === 0 ? 'return' : 'goto foreign'}`,
    }));
  });
  return [...parts.sort((a, b) => a.rank - b.rank).map(({ text }) => text), 'goto refuse'];
}

const refusingOver = (perSecond: number, burst: number): string =>
  `limit rate over ${Math.ceil(perSecond)}/second burst ${Math.ceil(burst)} packets goto refuse`;

/** A tenant and its sub-tenants share this rate. Each one's own rate comes first, which leaves the reserve. */
const FAMILY_RATE = refusingOver(withReserve(DNS_PACKETS.perSecond), withReserve(DNS_PACKETS.burst));

/** While a table is being replaced, one of the two sees the port that the other has set. */
const dnsRulesOf = ({ ports }: ConfinedTenant, familyChain: string): string[] => [
  refusingOver(DNS_PACKETS.perSecond, DNS_PACKETS.burst),
  `jump ${familyChain}`,
  ...ports.flatMap((own, server) =>
    Object.entries(own).map(
      ([transport, port]) =>
        `ip daddr ${NAME_SERVERS[server]} ${transport} dport { ${DNS_PORT}, ${port} } ${transport} dport set ${port} accept`,
    ),
  ),
  `ip daddr ${OWN_SERVERS} goto refuse`,
  'accept',
];

export function chainsOf(
  tenants: ReadonlyMap<string, ConfinedTenant>,
  { resolvers, members }: Surroundings,
): Ruleset['chains'] {
  const toResolvers = matching(resolvers);
  const refusing = (matches: readonly string[]): string[] => matches.map((match) => `${match} goto refuse`);
  const chains = new Map([
    ['foreign', refusing(['fib daddr type local', ...matchingMembers(members)])],
    ['public', [...refusing(NON_PUBLIC), 'goto foreign']],
  ]);
  for (const [tenant, confined] of tenants) {
    const { levels } = confined;
    const dns = nameOf('dns', tenant);
    const rules = new Map(levels.map((level) => [nameOf('rules', `${tenant} ${level.tenant}`), level]));
    for (const [chain, level] of rules) chains.set(chain, rulesOf(tenant, level));
    const family = nameOf('rate', topTenantOf(tenant));
    chains.set(family, [FAMILY_RATE]);
    chains.set(dns, mayResolve(levels) ? dnsRulesOf(confined, family) : ['goto refuse']);
    chains.set(nameOf('tenant', tenant), [
      `ip daddr ${OWN_SERVERS} goto ${dns}`,
      // The peer of a connection that is no longer allowed must learn that it has ended.
      'tcp flags & rst == rst accept',
      ...toResolvers.map((match) => `${match} ${toPort(DNS_PORT)}goto ${dns}`),
      ...rules.keys().map((chain) => `jump ${chain}`),
      // A tenant whose rules are gone gets nothing more from this table. Its processes are being replaced.
      levels.length > 0 ? 'accept' : 'goto refuse',
    ]);
  }
  return chains;
}

/** @param users the tenant of each confined uid */
export const usersOf = (users: ReadonlyMap<number, string>): Ruleset['users'] =>
  new Map([...users].map(([uid, tenant]) => [uid, nameOf('tenant', tenant)]));

function setCommands(
  table: string,
  key: string,
  from: readonly string[] | undefined,
  to: readonly string[],
): string[] {
  // New addresses are appended, and a DNS answer waits for this.
  const hasShrunk = from?.some((address, at) => to[at] !== address);
  const added = to.slice(from?.length);
  return Object.entries(SET_TYPES).flatMap(([version, type]) => {
    const set = `${table} ${nameOf(version, key)}`;
    const own = (hasShrunk ? to : added).filter((address) => versionOf(address) === version);
    return [
      ...(hasShrunk ? [`flush set ${set}`] : []),
      ...(from === undefined || own.length > 0 ? [`add set ${set} { type ${type};${elementsOf(own)} }`] : []),
    ];
  });
}

function userCommands(table: string, from: Ruleset['users'], to: Ruleset['users']): string[] {
  if (from === to) return [];
  const hasLeft = from.entries().some(([uid, chain]) => to.get(uid) !== chain);
  const joined = [...to].filter(([uid]) => hasLeft || !from.has(uid));
  return [
    ...(hasLeft ? [`flush map ${table} users`] : []),
    ...(joined.length > 0 ? [usersCommand(table, joined)] : []),
  ];
}

const missingIn = (to: ReadonlyMap<string, unknown>, from: ReadonlyMap<string, unknown>): string[] =>
  from === to ? [] : [...from.keys()].filter((key) => !to.has(key));

/** The commands that turn one ruleset into the next. They must run as one transaction. */
export function changeCommands(table: string, from: Ruleset, to: Ruleset): string[] {
  const removed = missingIn(to.chains, from.chains);
  const changed = (from.chains === to.chains ? [] : [...to.chains]).filter(
    ([chain, rules]) => from.chains.get(chain)?.join() !== rules.join(),
  );
  return [
    ...[...to.sets].flatMap(([key, addresses]) =>
      from.sets.get(key) === addresses ? [] : setCommands(table, key, from.sets.get(key), addresses),
    ),
    ...missingIn(from.chains, to.chains).map((chain) => `add chain ${table} ${chain}`),
    ...changed.flatMap(([chain, rules]) => [
      `flush chain ${table} ${chain}`,
      ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`),
    ]),
    ...userCommands(table, from.users, to.users),
    ...removed.map((chain) => `flush chain ${table} ${chain}`),
    ...removed.map((chain) => `delete chain ${table} ${chain}`),
    ...missingIn(to.sets, from.sets).flatMap((key) =>
      Object.keys(SET_TYPES).map((version) => `delete set ${table} ${nameOf(version, key)}`),
    ),
  ];
}

/** Whether a chain that exists in both rulesets may permit less than before. */
export const hasChangedRules = (from: Ruleset, to: Ruleset): boolean =>
  from.chains !== to.chains &&
  [...from.chains].some(([chain, rules]) => (to.chains.get(chain) ?? rules).join() !== rules.join());
