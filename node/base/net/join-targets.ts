/** Parses `--join` targets: a member, a DNS name for several members, or the LAN (see `membership/discovery.ts`). */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_MESH_PORT, isHost, parseTarget } from './addresses.ts';

/** The `--join` value that searches the LAN. To join a host that is itself named `mdns`, write `mdns:PORT`. */
export const LAN = 'mdns';

export interface DnsName {
  readonly name: string;
  /** The port to dial, or null if the port comes from SRV records. */
  readonly port: number | null;
}

/** Parses `dns:NAME[:PORT]`, or returns null. A name that starts with an underscore refers to SRV records. */
export function parseDnsName(text: string): DnsName | null {
  const [, name = '', digits] = /^dns:([^:]+)(?::([0-9]{1,5}))?$/.exec(text) ?? [];
  if (!isHost(name) || /^[0-9]+$/.test(name)) return null;
  if (name.startsWith('_')) return digits === undefined ? { name, port: null } : null;
  const port = Number(digits ?? DEFAULT_MESH_PORT);
  return port > 0 && port <= 65_535 ? { name, port } : null;
}

/** Validates a `--join` value: a dial target, `dns:NAME[:PORT]` or `mdns`. */
export async function checkJoin(text: string): Promise<Outcome<void, string>> {
  if (text === LAN || parseDnsName(text) !== null) return succeed(undefined);
  if (/^dns:[^0-9]/.test(text))
    return fail(`write dns:NAME, dns:NAME:PORT or dns:_SERVICE._tcp.NAME, not ${JSON.stringify(text)}`);
  const parsed = await parseTarget(text);
  return parsed.ok ? succeed(undefined) : parsed;
}

/** Whether the target is a member's address instead of a discovery method. */
export const isPlain = (text: string): boolean => text !== LAN && parseDnsName(text) === null;
