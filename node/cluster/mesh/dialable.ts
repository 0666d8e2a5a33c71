/**
 * Turns an untrusted address into the addresses to dial. A host name is resolved once, and the same IP addresses are
 * both checked and dialled, which prevents DNS rebinding.
 */
import { lookup } from 'node:dns/promises';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { type DialRules, tcpEnd } from '../../base/net/dial-rules.ts';

/** Resolves a host name to its IP addresses. Rejects if the name has no address. */
export type Resolve = (name: string) => Promise<readonly string[]>;

const resolveBySystem: Resolve = async (name) =>
  (await lookup(name, { all: true })).map(({ address }) => address);

/**
 * Returns the addresses that the rules permit for `address`. A host name may give several addresses, and a forbidden
 * address gives none.
 * @throws the resolver's error
 */
export async function dialable(
  address: Multiaddr,
  rules: DialRules,
  resolve: Resolve = resolveBySystem,
): Promise<readonly Multiaddr[]> {
  const end = tcpEnd(address);
  if (end === null) return [];
  if (!end.isName) return rules.permits(end.host) ? [address] : [];
  const [name, port, ...peer] = address.getComponents();
  const matchesFamily = (host: string) =>
    name?.name === 'dns' || host.includes(':') === (name?.name === 'dns6');
  const permitted = (await resolve(end.host)).filter((host) => matchesFamily(host) && rules.permits(host));
  const rest = [port, ...peer].map((part) => `/${part?.name}/${part?.value}`).join('');
  return permitted.map((host) => multiaddr(`/${host.includes(':') ? 'ip6' : 'ip4'}/${host}${rest}`));
}
