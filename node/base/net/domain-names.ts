/** Normalises the names of custom domains, and knows the names that a node keeps for itself. Pure. */
import { domainToASCII } from 'node:url';
import { LABEL, MAX_NAME_LENGTH } from '../../../protocols/schema/domain.ts';
import { hostNameOf } from '../../../protocols/schema/function-url.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';

const NAME = new RegExp(`^(${LABEL}\\.)+${LABEL}$`);

/** Returns a name in lower-case ASCII, without a final dot. */
export function parseDomainName(text: string): Outcome<string, string> {
  // domainToASCII reads the text as part of a URL: it would decode "%61", and drop a path.
  const name = /^[a-zA-Z0-9.\-\u0080-\uffff]+$/.test(text) ? domainToASCII(text).replace(/\.$/, '') : '';
  if (/\.\d+$/.test(name)) return fail(`${text} is an IP address; use a name such as shop.example.com`);
  if (isAtOrBelow(name, 'localhost'))
    return fail('localhost and the names below it are reserved; use a name such as shop.example.com');
  return name.length <= MAX_NAME_LENGTH && NAME.test(name)
    ? succeed(name)
    : fail(
        `${JSON.stringify(text)} is not a host name such as shop.example.com, with no scheme, port, path or "*"`,
      );
}

/** Like `parseDomainName`, but also accepts `*.SUFFIX`. */
export function parseDomainPattern(text: string): Outcome<string, string> {
  if (!text.startsWith('*.')) return parseDomainName(text);
  const example = parseDomainName(`x${text.slice(1)}`);
  return example.ok
    ? succeed(`*${example.value.slice(1)}`)
    : fail(`${JSON.stringify(text)} is not a pattern such as *.example.com, or it is below localhost`);
}

const isAtOrBelow = (name: string, parent: string): boolean => name === parent || name.endsWith(`.${parent}`);

/** Whether the names below a function domain can be those of other machines' visitors. */
export const isPublicDomain = (domain: string): boolean => !isAtOrBelow(domain, 'localhost');

/** The settings of one node that decide which names it keeps for itself. */
export interface OwnNames {
  readonly allowedHosts: readonly string[];
  readonly https?: { readonly apiDomain: string | null } | null;
  /** Null if the node serves no function URLs. */
  readonly functionUrls: { readonly domain: string } | null;
}

/** Returns the flag that reserves the name on this node, or null if a custom domain may have the name. */
export function reservedBy(name: string, { allowedHosts, functionUrls, https }: OwnNames): string | null {
  if (name === https?.apiDomain) return '--api-domain';
  if (allowedHosts.some((host) => hostNameOf(host) === name)) return '--allowed-host';
  return functionUrls !== null && isAtOrBelow(name, functionUrls.domain) ? '--function-domain' : null;
}

/** Leaves out the cookie domains that would also send a cookie to this node's function URLs, of any tenant. */
export const cookieDomainsAt = (candidates: readonly string[], { functionUrls }: OwnNames): string[] =>
  candidates.filter((each) => functionUrls === null || !isAtOrBelow(functionUrls.domain, each));
