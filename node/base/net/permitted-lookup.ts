/** Applies a permit to the address that a socket connects to, because a name can resolve differently each time. */
import type { LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { HostPort } from './addresses.ts';
import { lookUp } from './lookup.ts';
import type { judgeBy } from './permit.ts';

export type AddressRule = Pick<ReturnType<typeof judgeBy>, 'tenant' | 'mayResolve' | 'permits' | 'refusalOf'>;

/**
 * Returns the `lookup` option for a connection, which omits the addresses that the rule forbids.
 * @throws ForbiddenHost for an IP address, which bypasses `lookup`, or for a name that may not be looked up
 */
export function lookupFor(endpoint: HostPort, rule: AddressRule): LookupFunction {
  const isAddress = isIP(endpoint.host) !== 0;
  if (isAddress ? !rule.permits(endpoint, endpoint.host) : !rule.mayResolve)
    throw rule.refusalOf(endpoint, isAddress ? [endpoint.host] : []);
  const permitted = async (host: string): Promise<[LookupAddress, ...LookupAddress[]]> => {
    const found = await lookUp(host, rule.tenant);
    const [first, ...others] = found.filter(({ address }) => rule.permits(endpoint, address));
    if (first !== undefined) return [first, ...others];
    throw rule.refusalOf(
      endpoint,
      found.map(({ address }) => address),
    );
  };
  return (host, { all }, callback) =>
    void permitted(host).then(
      (found) => (all ? callback(null, found) : callback(null, found[0].address, found[0].family)),
      (error: Error) => callback(error, ''),
    );
}
