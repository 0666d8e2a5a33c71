/** Limits the hosts to which a browser sends a function's cookies. Pure. */
import type { Header } from '../../../../protocols/schema/call-stream.ts';

/**
 * Removes each Domain attribute whose value is not allowed, because browsers would also send that cookie to other
 * tenants' functions. Browsers ignore the value's case and one leading dot (RFC 6265, 5.2.3).
 */
export const withCookieDomains = (headers: readonly Header[], allowed: readonly string[]): Header[] =>
  headers.map((header) => {
    const [name, value] = header;
    if (name !== 'set-cookie') return header;
    const isAllowed = (domain: string): boolean =>
      allowed.includes(domain.trim().replace(/^\./, '').toLowerCase());
    return [
      name,
      value.replace(/;\s*domain\s*=([^;]*)/gi, (whole, domain) => (isAllowed(domain) ? whole : '')),
    ];
  });
