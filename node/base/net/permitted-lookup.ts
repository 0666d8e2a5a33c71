/** Applies the dial rules to the address that a socket connects to, because a name can resolve differently each time. */
import { type LookupAddress, type LookupOptions, lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { unbracket } from './addresses.ts';
import type { DialRules } from './dial-rules.ts';

export type AddressRule = Pick<DialRules, 'permitsOutside'>;

export class ForbiddenHost extends Error {
  constructor(host: string) {
    super(`${host} is on a private network: to allow it, start the nodes with --allow-dial and its network`);
  }
}

/** Returns a replacement for `dns.lookup` that omits the addresses that the rules forbid. */
export const lookupBy =
  (rules: AddressRule): LookupFunction =>
  (host, options: LookupOptions, callback) => {
    lookup(host, { ...options, all: true }, (error, found: readonly LookupAddress[] = []) => {
      const [first, ...others] = found.filter(({ address }) => rules.permitsOutside(address));
      if (error !== null || first === undefined) callback(error ?? new ForbiddenHost(host), '');
      else if (options.all) callback(null, [first, ...others]);
      else callback(null, first.address, first.family);
    });
  };

/** The `lookup` option for a connection to `url`. @throws ForbiddenHost for an IP address, which bypasses `lookup` */
export function lookupFor(url: URL, rules: AddressRule): LookupFunction {
  const host = unbracket(url.hostname);
  if (isIP(host) !== 0 && !rules.permitsOutside(host)) throw new ForbiddenHost(host);
  return lookupBy(rules);
}
