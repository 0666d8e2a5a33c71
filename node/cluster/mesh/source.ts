/** The source network of a connection. Limits on unauthenticated peers apply per source. */
import type { Multiaddr } from '@multiformats/multiaddr';
import { networkOf } from '../../base/net/addresses.ts';

/** An IPv4 address, or the /64 of an IPv6 address. */
export function sourceOf({ remoteAddr }: { readonly remoteAddr: Multiaddr }): string {
  const host = remoteAddr.getComponents().find(({ name }) => name === 'ip4' || name === 'ip6');
  return host?.value === undefined ? 'unknown' : networkOf(host.value);
}
