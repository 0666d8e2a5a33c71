/** The host names of function URLs. Each function has its own, and therefore its own browser origin. */
import { DEFAULT_TENANT } from './tenant.ts';

export const isHostLabel = (name: string): boolean => /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/.test(name);

/** The part of the host name before the listener's domain. */
export const hostPrefixOf = (name: string, tenant: string): string =>
  tenant === DEFAULT_TENANT ? name : `${name}.${tenant}`;

/** Null: the Host header is neither NAME.DOMAIN nor NAME.TENANT.DOMAIN. */
export function functionOfHost(host: string, domain: string): { name: string; tenant: string } | null {
  const hostName = host.toLowerCase().replace(/\.?(:\d+)?$/, '');
  if (!hostName.endsWith(`.${domain}`)) return null;
  const [name = '', ...tenant] = hostName.slice(0, -domain.length - 1).split('.');
  return isHostLabel(name) ? { name, tenant: tenant.length === 0 ? DEFAULT_TENANT : tenant.join('.') } : null;
}
