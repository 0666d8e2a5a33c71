/** What a function's log says about the connections and queries that its tenant's rules refuse. Pure. */
import { formatHostPort } from '../../base/net/addresses.ts';
import { type Exposure, keepClosed } from '../../base/net/exposure.ts';
import { commandsToAllow, type Level, mayResolve } from '../../base/net/tenant-rules.ts';
import type { Endpoint } from './policy.ts';

export const LOG = { lines: 10, windowMs: 60_000 };

/** Gives one process each refusal once in a window, and only so many. */
export class RefusalLimit {
  readonly #loggedAtMs = new Map<string, number>();

  take(protocol: string, { host, port }: Endpoint, nowMs: number): boolean {
    for (const [key, atMs] of this.#loggedAtMs)
      if (nowMs - atMs >= LOG.windowMs) this.#loggedAtMs.delete(key);
    const key = `${protocol} ${host} ${port}`;
    if (this.#loggedAtMs.has(key) || this.#loggedAtMs.size >= LOG.lines) return false;
    this.#loggedAtMs.set(key, nowMs);
    return true;
  }
}

export const describeRefusedQuery = (levels: readonly Level[]): string =>
  mayResolve(levels)
    ? 'fsched: a DNS query was refused, because the tenant sends too many; reuse connections, or cache the answers\n'
    : "fsched: the tenant's network rules allow nothing, so a DNS query was refused\n";

/**
 * The line in a function's log. `refusing` is empty if the rules have been widened since.
 * @param asked the name that has led the process to the address, which makes the better rule
 */
export function describeRefusal(
  protocol: string,
  endpoint: Endpoint,
  refusing: readonly string[],
  {
    exposure,
    asked = '',
  }: { readonly exposure?: Exposure | undefined; readonly asked?: string | undefined } = {},
): string {
  const refused = `fsched: the tenant's network rules refused ${protocol} to ${formatHostPort(endpoint)}`;
  if (exposure && refusing.length > 0) return `${refused}, which ${keepClosed(exposure)}\n`;
  return refusing.length === 0
    ? `${refused}, and allow it now\n`
    : `${refused}; an admin can allow it with: ${commandsToAllow(refusing, endpoint, asked)}\n`;
}
