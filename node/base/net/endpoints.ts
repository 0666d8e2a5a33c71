/** Finds the host and port that a URL or a registry's name stands for. */
import { type HostPort, parseHostPort, unbracket } from './addresses.ts';

const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'https:': 443, 'amqp:': 5672, 'amqps:': 5671 };

/** Returns a URL's host, without brackets, and port. The URL parser has already normalized the host's spelling. */
export const endpointOf = ({ protocol, hostname, port }: URL): HostPort => ({
  host: unbracket(hostname),
  // Clients take port 0 for the default too.
  port: Number(port) || (DEFAULT_PORTS[protocol] ?? 80),
});

/** Parses `HOST:PORT`, an HTTP or HTTPS URL, or `HOST` (ports 80 and 443). Returns an empty list for anything else. */
export function parseRegistry(text: string): HostPort[] {
  const isUrl = /^https?:\/\//i.test(text);
  const hasPort = parseHostPort(text).ok;
  if (!isUrl && !hasPort && !parseHostPort(`${text}:1`).ok) return [];
  const urls = isUrl ? [text] : [`http://${text}`, ...(hasPort ? [] : [`https://${text}`])];
  return urls.flatMap((each) => URL.parse(each) ?? []).map(endpointOf);
}
