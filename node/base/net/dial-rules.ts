/**
 * Restricts the addresses that a node dials when an API caller names the address or a member advertises it. This
 * prevents server-side request forgery against loopback services, link-local hosts and cloud metadata endpoints.
 */
import { BlockList, isIP } from 'node:net';
import type { Multiaddr } from '@multiformats/multiaddr';
import { hostOf, isLoopback } from './addresses.ts';

/** Adds to each IPv4 address or range the one through which NAT64 reaches it (RFC 6052). */
export const withNat64 = (ranges: readonly string[]): string[] => [
  ...ranges,
  ...ranges.flatMap((range) => {
    const { address, prefix, family } = parseNetwork(range) ?? {};
    return family === 'ipv4' ? `64:ff9b::${address}/${96 + Number(prefix)}` : [];
  }),
];

/** Where cloud metadata services hand out credentials. */
export const METADATA_RANGES: readonly string[] = withNat64([
  // Link-local. Most are at 169.254.169.254, and those for containers near it.
  '169.254.0.0/16',
  // Alibaba, Oracle and Azure.
  '100.100.100.200/32',
  '192.0.0.192/32',
  '168.63.129.16/32',
  // Amazon, Google and OpenStack over IPv6.
  'fd00:ec2::/32',
  'fd20:ce::254/128',
  'fe80::a9fe:a9fe/128',
  // The IPv4 ranges above, reached through 6to4.
  '2002:a9fe::/32',
  '2002:6464:64c8::/48',
]);

/** Address ranges in which no cluster member can be. */
const FORBIDDEN_RANGES: readonly string[] = [
  ...METADATA_RANGES,
  // "This host", which Linux treats as loopback.
  '0.0.0.0/8',
  // Multicast, reserved, broadcast.
  '224.0.0.0/3',
  // The unspecified address, and deprecated IPv4-compatible addresses.
  '::/96',
  'fe80::/10',
  'ff00::/8',
  // The IPv4 ranges above and loopback, reached through NAT64 or 6to4.
  '64:ff9b::/104',
  '64:ff9b::7f00:0/104',
  '64:ff9b::e000:0/99',
  '2002::/24',
  '2002:7f00::/24',
  '2002:e000::/19',
];

/**
 * Private address ranges. Cluster members may have such addresses, but external endpoints such as webhooks may not.
 */
export const PRIVATE_RANGES: readonly string[] = withNat64([
  '10.0.0.0/8',
  '100.64.0.0/10',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  'fc00::/7',
  'fec0::/10',
  // Translated and tunnelled IPv4, which could lead to a private address. Public hosts do not need these ranges.
  '64:ff9b:1::/48',
  '2002::/16',
]);

export const LOOPBACK_RANGES: readonly string[] = ['127.0.0.0/8', '::1/128'];

/** The ranges that `permitsOutside` refuses. Some contain others. */
export const NON_PUBLIC_RANGES: readonly string[] = [
  ...LOOPBACK_RANGES,
  ...FORBIDDEN_RANGES,
  ...PRIVATE_RANGES,
];

export interface DialRulesOptions {
  /**
   * The node's listen multiaddrs. If all are loopback addresses, the node's peers must be on the same machine, so
   * loopback may be dialled.
   */
  readonly listen: readonly string[];
  /** Networks (CIDR) or addresses that are exempt from the rules. */
  readonly allowed: readonly string[];
}

export class DialRules {
  readonly #loopback: boolean;
  readonly #allowed: BlockList;

  constructor({ listen, allowed }: DialRulesOptions) {
    this.#loopback = listen.every((address) => isLoopback(hostOf(address)));
    this.#allowed = networks(allowed);
  }

  /** Whether a member at this IP address may be dialled. Always false for a host name. */
  permits(written: string): boolean {
    const end = parseAddress(written);
    if (end === null) return false;
    const { address, family } = end;
    if (this.#allowed.check(address, family)) return true;
    // `BlockList` also matches IPv4-mapped IPv6 addresses.
    if (LOOPBACK.check(address, family)) return this.#loopback;
    return !FORBIDDEN.check(address, family);
  }

  /** Like `permits`, for external endpoints. It also forbids loopback and private ranges, unless they are exempt. */
  permitsOutside(written: string): boolean {
    const end = parseAddress(written);
    if (end === null) return false;
    const { address, family } = end;
    return (
      this.#allowed.check(address, family) ||
      ![LOOPBACK, PRIVATE, FORBIDDEN].some((list) => list.check(address, family))
    );
  }

  /** Whether the operator has exempted this IP address from the rules. */
  exempts(written: string): boolean {
    const end = parseAddress(written);
    return end !== null && this.#allowed.check(end.address, end.family);
  }

  /**
   * Whether a registry that the operator has listed may be dialled at this address. Private and loopback addresses are
   * permitted, but link-local addresses and metadata services are not.
   */
  permitsRegistry(written: string): boolean {
    return this.permits(written) || (isIP(written) !== 0 && isLoopback(written));
  }
}

function parseAddress(
  written: string,
): { readonly address: string; readonly family: 'ipv4' | 'ipv6' } | null {
  // Drop the zone (fe80::1%eth0), which selects an interface and is not part of the address.
  const address = written.replace(/%.*$/, '');
  const version = isIP(address);
  return version === 0 ? null : { address, family: version === 4 ? 'ipv4' : 'ipv6' };
}

/** Parses a CIDR network or a single address. Returns null for anything else. */
export function parseNetwork(
  text: string,
): { readonly address: string; readonly prefix: number; readonly family: 'ipv4' | 'ipv6' } | null {
  const [, address = '', digits] = /^([0-9a-fA-F:.]+)(?:\/([0-9]{1,3}))?$/.exec(text) ?? [];
  const version = isIP(address);
  if (version === 0) return null;
  const widest = version === 4 ? 32 : 128;
  const prefix = digits === undefined ? widest : Number(digits);
  return prefix <= widest ? { address, prefix, family: version === 4 ? 'ipv4' : 'ipv6' } : null;
}

/** The host of a plain TCP multiaddr, with or without a peer id. Null for any other multiaddr. */
export function tcpEnd(address: Multiaddr): { readonly host: string; readonly isName: boolean } | null {
  const [host, tcp, peer, ...rest] = address.getComponents();
  if (host?.value === undefined || tcp?.name !== 'tcp' || rest.length > 0) return null;
  if (peer !== undefined && peer.name !== 'p2p') return null;
  const isName = ['dns', 'dns4', 'dns6'].includes(host.name);
  return isName || host.name === 'ip4' || host.name === 'ip6' ? { host: host.value, isName } : null;
}

/** Builds a list from CIDR networks and single addresses. Invalid entries are skipped. */
export function networks(texts: readonly string[]): BlockList {
  const list = new BlockList();
  for (const text of texts) {
    const network = parseNetwork(text);
    if (network !== null) list.addSubnet(network.address, network.prefix, network.family);
  }
  return list;
}

const LOOPBACK = networks(LOOPBACK_RANGES);
const FORBIDDEN = networks(FORBIDDEN_RANGES);
const PRIVATE = networks(PRIVATE_RANGES);
