/**
 * Writes the nft(8) commands for a node's table. It filters what the sockets of confined users send, packet by packet
 * and without connection tracking, so a change applies to open connections too. Pure.
 *
 *     output ─ by uid ─ tenant chain ─┬ rule chain of each tenant in the lineage ─ public ─ refuse
 *                                     └ accept
 *
 * Only addresses, numbers and hashes reach a command, and no text that a user wrote.
 */
import { hash } from 'node:crypto';
import { outermost } from '../../base/net/address-ranges.ts';
import { NON_PUBLIC_RANGES } from '../../base/net/dial-rules.ts';
import { DNS_PORT, type Level, type Surroundings } from './policy.ts';

/** The changing part of a table. */
export interface Ruleset {
  /** The rules of each chain. */
  readonly chains: ReadonlyMap<string, readonly string[]>;
  /** The chain of each confined uid. */
  readonly users: ReadonlyMap<number, string>;
}

export const EMPTY: Ruleset = { chains: new Map(), users: new Map() };

/** After connection tracking, which a reset needs, and before NAT, so that rules see the address that was dialled. */
const PRIORITY = -160;

/** nft refuses a set whose ranges overlap. */
const OUTERMOST_RANGES = outermost(NON_PUBLIC_RANGES);

const chainOf = (kind: 'tenant' | 'rules', tenant: string): string =>
  `${kind}_${hash('sha256', tenant).slice(0, 24)}`;

/** Returns one match for each IP version among `ranges`. */
const matching = (ranges: readonly string[]): string[] =>
  [...Map.groupBy(new Set(ranges), (range) => (range.includes(':') ? 'ip6' : 'ip'))].map(
    ([version, same]) => `${version} daddr { ${same.join(', ')} }`,
  );

const toPort = (port: number | null): string =>
  port === null ? '' : `meta l4proto { tcp, udp } th dport ${port} `;

/** The fixed part of a table. Its packets are logged to the NFLOG `group`. */
export const createCommands = (table: string, group: number): string[] => [
  `add table ${table} { flags owner; }`,
  `add map ${table} users { type uid : verdict; }`,
  `add set ${table} logged { type uid; flags dynamic, timeout; timeout 1m; size 65535; }`,
  `add chain ${table} refuse`,
  `add rule ${table} refuse update @logged { meta skuid limit rate 5/second burst 20 packets } log group ${group} queue-threshold 1`,
  `add rule ${table} refuse tcp flags & syn == syn reject with tcp reset`,
  // A dropped datagram fails the call that sent it. The firewall aborts an open connection, which unlike a reset from
  // here also tells the peer.
  `add rule ${table} refuse drop`,
  `add chain ${table} output { type filter hook output priority ${PRIORITY}; }`,
  `add rule ${table} output meta skuid vmap @users`,
];

const rulesOf = ({ rules }: Level): string[] => [
  ...rules.flatMap((rule) =>
    rule.kind === 'range' ? matching([rule.range]).map((match) => `${match} ${toPort(rule.port)}return`) : [],
  ),
  ...rules.flatMap((rule) => (rule.kind === 'public' ? [`${toPort(rule.port)}goto public`] : [])),
  'goto refuse',
];

/**
 * @param tenants the levels of each tenant that has a chain
 * @param users the tenant of each confined uid
 */
export function rulesetOf(
  tenants: ReadonlyMap<string, readonly Level[]>,
  users: ReadonlyMap<number, string>,
  { resolvers, members }: Surroundings,
): Ruleset {
  const nonPublic = ['fib daddr type local', ...matching(OUTERMOST_RANGES), ...matching(members)];
  const chains = new Map([['public', nonPublic.map((match) => `${match} goto refuse`)]]);
  for (const [tenant, levels] of tenants) {
    for (const level of levels) chains.set(chainOf('rules', level.tenant), rulesOf(level));
    chains.set(chainOf('tenant', tenant), [
      // The peer of a connection that is no longer allowed must learn that it has ended.
      'tcp flags & rst == rst accept',
      ...matching(resolvers).map((match) => `${match} ${toPort(DNS_PORT)}accept`),
      ...levels.map((level) => `jump ${chainOf('rules', level.tenant)}`),
      // A tenant whose rules are gone gets nothing more from this table. Its processes are being replaced.
      levels.length > 0 ? 'accept' : 'goto refuse',
    ]);
  }
  return { chains, users: new Map([...users].map(([uid, tenant]) => [uid, chainOf('tenant', tenant)])) };
}

/** The commands that turn one ruleset into the next. They must run as one transaction. */
export function changeCommands(table: string, from: Ruleset, to: Ruleset): string[] {
  const added = [...to.chains.keys()].filter((chain) => !from.chains.has(chain));
  const removed = [...from.chains.keys()].filter((chain) => !to.chains.has(chain));
  const changed = [...to.chains].filter(([chain, rules]) => from.chains.get(chain)?.join() !== rules.join());
  const left = [...from.users].filter(([uid, chain]) => to.users.get(uid) !== chain);
  const joined = [...to.users].filter(([uid, chain]) => from.users.get(uid) !== chain);
  return [
    ...added.map((chain) => `add chain ${table} ${chain}`),
    ...changed.flatMap(([chain, rules]) => [
      `flush chain ${table} ${chain}`,
      ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`),
    ]),
    ...left.map(([uid]) => `delete element ${table} users { ${uid} }`),
    ...joined.map(([uid, chain]) => `add element ${table} users { ${uid} : jump ${chain} }`),
    ...removed.map((chain) => `flush chain ${table} ${chain}`),
    ...removed.map((chain) => `delete chain ${table} ${chain}`),
  ];
}

/** Whether a chain that exists in both rulesets may permit less than before. */
export const hasChangedRules = (from: Ruleset, to: Ruleset): boolean =>
  [...from.chains].some(([chain, rules]) => (to.chains.get(chain) ?? rules).join() !== rules.join());
