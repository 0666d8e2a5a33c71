/** The host names of function URLs. Each function has its own host name, and therefore its own browser origin. */
import Type from 'typebox';
import { oneOf, type Value } from './fields.ts';
import { DEFAULT_TENANT } from './tenant.ts';

const HOST_LABEL = /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/;

export const HostLabel = Type.String({
  pattern: HOST_LABEL.source,
  description: 'The first part of the host name.',
  'x-expected': 'a name of at most 63 lower-case letters, digits, "-" and "_", without "-" at either end',
  examples: ['shop'],
});
export const isHostLabel = (name: string): boolean => HOST_LABEL.test(name);

export const PayloadFormat = oneOf(['1.0', '2.0'], {
  description: "Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs.",
  'x-expected': 'the string "1.0" or "2.0"',
});
export type PayloadFormat = Value<typeof PayloadFormat>;

/** The part of the host name before the listener's domain. */
export const hostPrefixOf = (name: string, tenant: string): string =>
  tenant === DEFAULT_TENANT ? name : `${name}.${tenant}`;

/** The name in a Host header: in lower case, and without a final dot or a port. */
export function hostNameOf(host: string): string {
  const colon = host.lastIndexOf(':');
  const name = colon >= 0 && /^\d*$/.test(host.slice(colon + 1)) ? host.slice(0, colon) : host;
  return (name.endsWith('.') ? name.slice(0, -1) : name).toLowerCase();
}

/**
 * Returns the function that a Host header names, or null if the host is neither NAME.DOMAIN nor NAME.TENANT.DOMAIN.
 */
export function functionOfHost(host: string, domain: string): { name: string; tenant: string } | null {
  const hostName = hostNameOf(host);
  if (!hostName.endsWith(`.${domain}`)) return null;
  const [name = '', ...tenant] = hostName.slice(0, -domain.length - 1).split('.');
  return isHostLabel(name) ? { name, tenant: tenant.length === 0 ? DEFAULT_TENANT : tenant.join('.') } : null;
}
