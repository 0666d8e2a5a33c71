/** Finds the client behind the reverse proxies that an operator trusts (`--trusted-proxy`). Pure. */
import { type BlockList, isIP, SocketAddress } from 'node:net';
import { memoized } from '../../base/lib/memoized.ts';
import { networks } from '../../base/net/dial-rules.ts';

/** Networks in CIDR notation, or single addresses. Pass the same array each time, because it is parsed once. */
export type ProxyRanges = readonly string[];

const parsed = memoized<ProxyRanges, BlockList>(networks);
/** Some proxies add the client's port, and then put an IPv6 address in brackets. */
const WITH_PORT = /^(?:\[([^\]]+)\](?::\d{1,5})?|([\d.]+):\d{1,5})$/;

export function isTrustedProxy(address: string, ranges: ProxyRanges): boolean {
  const version = ranges.length === 0 ? 0 : isIP(address);
  if (version === 0) return false;
  return parsed(ranges).check(address, version === 4 ? 'ipv4' : 'ipv6');
}

/**
 * Returns an address in one spelling, so that a client has one key for its limits: without a port or a zone, and as
 * IPv4 if it is IPv4-mapped. Returns null if the text is not an address.
 */
export function readAddress(text: string): string | null {
  const [, bracketed, plain] = WITH_PORT.exec(text) ?? [];
  const address = bracketed ?? plain ?? text;
  const version = isIP(address);
  if (version !== 6) return version === 4 ? address : null;
  const unzoned = address.replace(/%.*/, '');
  return new SocketAddress({ address: unzoned, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '');
}

/**
 * Returns the client's address: the rightmost one of X-Forwarded-For that is not a trusted proxy. Each proxy appends its
 * own peer, so everything to the left of that address is the client's own claim. For the same reason, the search never
 * passes an entry that is not an address, such as `unknown`. It then ends with the proxy that wrote the entry.
 * @param peer the address of the connection
 * @param forwardedFor the header's lines, joined with commas
 */
export function clientAddress(peer: string, forwardedFor: string, ranges: ProxyRanges): string {
  const hops = forwardedFor.split(',');
  let client = peer;
  while (hops.length > 0 && isTrustedProxy(client, ranges)) {
    const hop = hops.pop()?.trim() ?? '';
    const address = hop === '' ? client : readAddress(hop);
    if (address === null) break;
    client = address;
  }
  return client;
}
