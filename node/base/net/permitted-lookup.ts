/** Applies a permit to the address that a socket connects to, because a name can resolve differently each time. */
import { type LookupAddress, type LookupOptions, lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { HostPort } from './addresses.ts';
import type { judgeBy } from './permit.ts';

export type AddressRule = Pick<ReturnType<typeof judgeBy>, 'mayResolve' | 'permits' | 'refusalOf'>;

/**
 * Returns the `lookup` option for a connection, which omits the addresses that the rule forbids.
 * @throws ForbiddenHost for an IP address, which bypasses `lookup`, or for a name that may not be looked up
 */
export function lookupFor(endpoint: HostPort, rule: AddressRule): LookupFunction {
  const isAddress = isIP(endpoint.host) !== 0;
  if (isAddress ? !rule.permits(endpoint, endpoint.host) : !rule.mayResolve)
    throw rule.refusalOf(endpoint, isAddress ? [endpoint.host] : []);
  return (host, options: LookupOptions, callback) => {
    lookup(host, { ...options, all: true }, (error, found: readonly LookupAddress[] = []) => {
      const [first, ...others] = found.filter(({ address }) => rule.permits(endpoint, address));
      const addresses = found.map(({ address }) => address);
      if (error !== null) callback(error, '');
      else if (first === undefined) callback(rule.refusalOf(endpoint, addresses), '');
      else if (options.all) callback(null, [first, ...others]);
      else callback(null, first.address, first.family);
    });
  };
}
