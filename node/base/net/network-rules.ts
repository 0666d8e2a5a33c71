/** Parses the rules of `fsched tenants set --network`. */
import { isIP } from 'node:net';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { canonicalAddress, significantBits } from './address-ranges.ts';
import { isHost } from './addresses.ts';
import { parseNetwork } from './dial-rules.ts';

type Destination =
  | { readonly kind: 'public' }
  /** `range` is an address or a CIDR range. */
  | { readonly kind: 'range'; readonly range: string }
  /** A name that begins with `*.` stands for all names below the rest. */
  | { readonly kind: 'name'; readonly name: string };

/** A null `port` stands for all ports. */
export type NetworkRule = Destination & { readonly port: number | null };

export const isWildcard = (name: string): boolean => name.startsWith('*.');

function splitPort(text: string): readonly [host: string, port: string | undefined] {
  const [, bracketed, plain, port] = /^(?:\[(.*:.*)\]|([^:]*))(?::(.*))?$/.exec(text) ?? [];
  // Without brackets, all colons of an IPv6 address belong to it.
  return parseNetwork(text) === null ? [bracketed ?? plain ?? text, port] : [text, undefined];
}

function parseDestination(host: string): Outcome<Destination, string> {
  if (host.toLowerCase() === 'public') return succeed({ kind: 'public' });
  const network = parseNetwork(host);
  const domain = isWildcard(host) ? host.slice(2) : host;
  if (domain.includes('*'))
    return fail('write * only as the first label, as in *.example.com:443, or write public');
  if (network === null)
    return isHost(domain) && isIP(domain) === 0
      ? succeed({ kind: 'name', name: host.toLowerCase() })
      : fail('write public, an address, a range such as 10.0.3.0/24, or a name such as db.internal:6379');
  const address = canonicalAddress(network.address);
  if (!host.includes('/'))
    return significantBits(address) === 0
      ? fail('write 127.0.0.1 or ::1 for this machine, or public for the internet')
      : succeed({ kind: 'range', range: address });
  if (network.family === 'ipv6' && isIP(address) === 4) return fail('write an IPv4 range in its usual form');
  if (network.prefix === 0)
    return fail(
      "write public for the internet; this range would include other tenants' services and metadata services",
    );
  if (significantBits(address) > network.prefix)
    return fail(
      `the range does not start at ${address}; write its first address, or omit /${network.prefix}`,
    );
  return succeed({ kind: 'range', range: `${address}/${network.prefix}` });
}

/** The error names the rule and what is wrong with it. */
export function parseNetworkRule(text: string): Outcome<NetworkRule, string> {
  const refuse = (why: string) => fail(`${JSON.stringify(text)} is not a network rule: ${why}`);
  if (text.includes('://')) return refuse('write only the host and port of a URL, such as db.internal:5432');
  const [, shorter = '', last] = /^(.*):(\d{2,5})$/.exec(text) ?? [];
  if (isIP(shorter) === 6 && isIP(text) === 6)
    return refuse(`write [${shorter}]:${last} for a port, or [${text}] for an address`);
  const [host, digits] = splitPort(text);
  const destination = parseDestination(host);
  if (!destination.ok) return refuse(destination.error);
  const port = digits === undefined ? null : Number(/^\d{1,5}$/.test(digits) && digits);
  if (port !== null && (port < 1 || port > 65_535))
    return refuse('write one port from 1 to 65535, and an IPv6 address before it in brackets');
  // Whoever controls a name could point it at any host. A misspelt "public" is refused here too.
  if (destination.value.kind === 'name' && port === null)
    return refuse(`a host name needs a port, as in ${host}:443`);
  return succeed({ ...destination.value, port });
}
