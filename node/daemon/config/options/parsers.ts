/** Parsers for the values of particular options. `../values.ts` has the general ones. */

import { isIP } from 'node:net';
import { MAX_URL_LENGTH } from '../../../../protocols/schema/certificate.ts';
import { isValid } from '../../../../protocols/schema/check.ts';
import { MAX_ADVERTISED_ADDRESSES, MAX_LABELS, NodeLabel } from '../../../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { MAX_SHARED_WITH, TenantName } from '../../../../protocols/schema/tenant.ts';
import { isHost, unbracket } from '../../../base/net/addresses.ts';
import { parseNetwork } from '../../../base/net/dial-rules.ts';
import { parseRegistry } from '../../../base/net/endpoints.ts';
import { checkJoin } from '../../../base/net/join-targets.ts';
import { parseGeometry } from '../../../llc/geometry.ts';
import { MAX_VOTERS, type NodeConfig } from '../config.ts';
import { parseCount, parseText, textOf } from '../values.ts';

export const TIB = 1024 ** 4;
export const MIN_DISK_BYTES = 1024 ** 2;

export const parseVoters = (value: unknown): Outcome<number, string> => {
  const parsed = parseCount(1, MAX_VOTERS)(value);
  return parsed.ok && parsed.value % 2 === 1
    ? parsed
    : fail('expected 1, 3, 5 or 7: an even number of voters adds no fault tolerance');
};

/** Accepts an array, or text with values separated by commas or spaces. */
const itemsOf = (value: unknown): readonly string[] =>
  (Array.isArray(value) ? value : [value]).flatMap((item) =>
    textOf(item)
      .split(/[\s,]+/)
      .filter((part) => part !== ''),
  );

/** Parses a list of addresses with `parse`. The list may not be longer than a node can advertise. */
export const parseAddresses =
  (parse: (text: string) => Promise<Outcome<string, string>>) =>
  async (value: unknown): Promise<Outcome<readonly string[], string>> => {
    const items = itemsOf(value);
    if (items.length > MAX_ADVERTISED_ADDRESSES)
      return fail(`expected at most ${MAX_ADVERTISED_ADDRESSES} addresses`);
    const addresses: string[] = [];
    for (const item of items) {
      const parsed = await parse(item);
      if (!parsed.ok) return parsed;
      addresses.push(parsed.value);
    }
    return succeed([...new Set(addresses)]);
  };

export async function parseJoin(value: unknown): Promise<Outcome<readonly string[], string>> {
  const items = itemsOf(value);
  for (const item of items) {
    const checked = await checkJoin(item);
    if (!checked.ok) return checked;
  }
  return succeed(items);
}

export function parseNetworks(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  const wrong = items.find((item) => parseNetwork(item) === null);
  return wrong === undefined
    ? succeed(items)
    : fail(`expected a network such as 169.254.0.0/16 or an address, not ${JSON.stringify(wrong)}`);
}

export function parseProxies(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  // With the prefix length 0, every client would be a proxy and could choose its own address.
  const wrong = items.find((item) => (parseNetwork(item)?.prefix ?? 0) === 0);
  return wrong === undefined
    ? succeed(items)
    : fail(`expected the proxy's own address or network, such as 10.0.0.0/24, not ${JSON.stringify(wrong)}`);
}

export function parseRegistries(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  // Reject URLs, because they may hold credentials and the configuration is included in support bundles.
  const wrong = items.find((item) => item.includes('/') || parseRegistry(item).length === 0);
  return wrong === undefined
    ? succeed(items)
    : fail(`expected HOST or HOST:PORT, such as registry.example.org:5000, not ${JSON.stringify(wrong)}`);
}

export function parseLabels(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  if (items.length > MAX_LABELS) return fail(`expected at most ${MAX_LABELS} labels`);
  const wrong = items.find((item) => !isValid(NodeLabel, item));
  return wrong === undefined
    ? succeed(items)
    : fail(`expected a label such as gpu or gpu=a100, not ${JSON.stringify(wrong)}`);
}

export function parseTenants(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  if (items.length > MAX_SHARED_WITH)
    return fail(`expected at most ${MAX_SHARED_WITH} tenants, or * for all`);
  const wrong = items.find((item) => item !== '*' && !isValid(TenantName, item));
  return wrong === undefined
    ? succeed(items)
    : fail(`expected a tenant such as acme, or * for all, not ${JSON.stringify(wrong)}`);
}

export function parseHostNames(value: unknown): Outcome<readonly string[], string> {
  const items = itemsOf(value);
  const wrong = items.find((item) => !isHost(item));
  return wrong === undefined
    ? succeed(items)
    : fail(`expected a host name without a port, such as fsched.example.org, not ${JSON.stringify(wrong)}`);
}

export function parseDomain(value: unknown): Outcome<string, string> {
  const domain = textOf(value).toLowerCase();
  return /^([a-z0-9-]+\.)*[a-z][a-z0-9-]*$/.test(domain)
    ? succeed(domain)
    : fail(`expected a domain name such as functions.example.org, not ${JSON.stringify(domain)}`);
}

export function parseOrigin(value: unknown): Outcome<string, string> {
  const url = URL.parse(textOf(value));
  return url !== null &&
    /^https?:$/.test(url.protocol) &&
    url.href === `${url.origin}/` &&
    parseDomain(url.hostname).ok
    ? succeed(url.origin)
    : fail(
        `expected a URL with a domain name and no path, such as https://apps.example.net, not ${JSON.stringify(textOf(value))}`,
      );
}

/** `on` is refused, because it would not show that the operator knows of the terms. */
export function parseConsent(value: unknown): Outcome<boolean, string> {
  if (['accept-terms', 'off', 'false'].includes(textOf(value)))
    return succeed(textOf(value) === 'accept-terms');
  return fail(
    `expected "off", or "accept-terms" to accept the terms of the certificate authority (by default https://letsencrypt.org/repository/), not ${JSON.stringify(textOf(value))}`,
  );
}

export function parseIpAddress(value: unknown): Outcome<string, string> {
  const address = unbracket(textOf(value));
  return isIP(address) === 0
    ? fail(`expected an IP address without a port, such as 192.0.2.1, not ${JSON.stringify(textOf(value))}`)
    : succeed(address);
}

export function parseHttpsUrl(value: unknown): Outcome<string, string> {
  const url = URL.parse(textOf(value));
  return url?.protocol === 'https:' && url.username + url.password === '' && url.href.length <= MAX_URL_LENGTH
    ? succeed(url.href)
    : fail('expected an HTTPS URL without a user name, such as https://ca.example.net/acme/directory');
}

export function parseLlcGeometry(value: unknown): Outcome<NodeConfig['llcGeometry'], string> {
  const parsed = parseGeometry(textOf(value));
  return parsed.ok ? parsed : fail(parsed.error.message.replace(/\.$/, ''));
}

/** Parses a percentage such as `50` or `50%`. */
export const parsePercent = (value: unknown): Outcome<number, string> => {
  const parsed = parseCount(1, 100)(textOf(value).replace(/\s*%$/, ''));
  return parsed.ok ? parsed : fail('expected a percentage from 1% to 100%');
};

export const parseUrl = (value: unknown): Outcome<string, string> => {
  const text = textOf(value);
  return URL.canParse(text) && ['http:', 'https:'].includes(new URL(text).protocol)
    ? succeed(text)
    : fail(`expected a URL such as http://127.0.0.1:4318, not ${JSON.stringify(text)}`);
};

export const parseFile = parseText('the path of a file');
export const parseDirectory = parseText('the path of a directory');
