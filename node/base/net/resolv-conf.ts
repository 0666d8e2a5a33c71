/** Reads the resolver's settings as glibc does (resolv.conf(5)). Pure. */
import { isIP } from 'node:net';

export const RESOLV_CONF = '/etc/resolv.conf';

export interface ResolverSettings {
  /** A link-local address keeps its zone. */
  readonly servers: readonly string[];
  readonly searchDomains: readonly string[];
  /** A name with fewer dots is tried in the search domains first. */
  readonly ndots: number;
  readonly timeoutMs: number;
  readonly attempts: number;
}

/** Without a `nameserver` line, the resolver asks the local machine. The last search list counts. */
export function parseResolverSettings(text: string): ResolverSettings {
  const servers = [...text.matchAll(/^[ \t]*nameserver[ \t]+([^\s#;]+)/gm)]
    .map(([, address = '']) => address)
    .filter((address) => isIP(address) !== 0);
  const [, domains = ''] = [...text.matchAll(/^[ \t]*(?:search|domain)[ \t]+([^\n#;]*)/gm)].at(-1) ?? [];
  const options = text.match(/^[ \t]*options[ \t][^\n#;]*/gm)?.join(' ') ?? '';
  const option = (name: string, usual: number, most: number): number =>
    Math.min(Number([...options.matchAll(RegExp(`\\s${name}:(\\d+)`, 'g'))].at(-1)?.[1] ?? usual), most);
  return {
    servers: servers.length === 0 ? ['127.0.0.1'] : servers,
    searchDomains: domains.toLowerCase().match(/[^\s.]+(?:\.[^\s.]+)*/g) ?? [],
    ndots: option('ndots', 1, 15),
    timeoutMs: Math.max(option('timeout', 5, 30), 1) * 1000,
    attempts: Math.max(option('attempts', 2, 5), 1),
  };
}
