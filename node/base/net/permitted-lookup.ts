/** Applies the dial rules to the address that a socket connects to, because a name can resolve differently each time. */
import { type LookupAddress, type LookupOptions, lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { unbracket } from './addresses.ts';
import type { DialRules } from './dial-rules.ts';
import { exposuresOf, keepClosed } from './exposure.ts';

export type AddressRule = Pick<DialRules, 'permitsOutside'>;

export class ForbiddenHost extends Error {
  readonly addresses: readonly string[];
  /** Whether no message may advise allowing the host. */
  readonly mustStayClosed: boolean;

  /** @param addresses those of a host name */
  constructor(host: string, addresses: readonly string[] = [host]) {
    const [exposure] = exposuresOf(addresses, null, []);
    super(
      exposure
        ? `${host} ${keepClosed(exposure)}`
        : `${host} is on a private network: to allow it, start the nodes with --allow-dial and its network`,
    );
    this.addresses = addresses;
    this.mustStayClosed = exposure !== undefined;
  }
}

/** Returns a replacement for `dns.lookup` that omits the addresses that the rules forbid. */
export const lookupBy =
  (rules: AddressRule): LookupFunction =>
  (host, options: LookupOptions, callback) => {
    lookup(host, { ...options, all: true }, (error, found: readonly LookupAddress[] = []) => {
      const [first, ...others] = found.filter(({ address }) => rules.permitsOutside(address));
      if (error !== null) callback(error, '');
      else if (first === undefined)
        callback(
          new ForbiddenHost(
            host,
            found.map(({ address }) => address),
          ),
          '',
        );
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
