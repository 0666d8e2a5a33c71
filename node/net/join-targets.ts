/** What people write to join: a member, a name in DNS that stands for several, or the LAN (`membership/discovery.ts`). */
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { DEFAULT_MESH_PORT, isHost, parseTarget } from './addresses.ts';

/** `--join` with this looks on the LAN. A machine of that name is written with its port. */
export const LAN = 'mdns';

export interface DnsName {
  readonly name: string;
  /** Null: SRV records tell it. */
  readonly port: number | null;
}

/** Reads `dns:NAME[:PORT]`; a name that begins with an underscore stands for its SRV records. Null: it is something else. */
export function parseDnsName(text: string): DnsName | null {
  const [, name = '', digits] = /^dns:([^:]+)(?::([0-9]{1,5}))?$/.exec(text) ?? [];
  if (!isHost(name) || /^[0-9]+$/.test(name)) return null;
  if (name.startsWith('_')) return digits === undefined ? { name, port: null } : null;
  const port = Number(digits ?? DEFAULT_MESH_PORT);
  return port > 0 && port <= 65_535 ? { name, port } : null;
}

/** Reads what `--join` takes: a target, `dns:NAME[:PORT]` or `mdns`. */
export async function checkJoin(text: string): Promise<Outcome<void, string>> {
  if (text === LAN || parseDnsName(text) !== null) return succeed(undefined);
  if (/^dns:[^0-9]/.test(text))
    return fail(`write dns:NAME, dns:NAME:PORT or dns:_SERVICE._tcp.NAME, not ${JSON.stringify(text)}`);
  const parsed = await parseTarget(text);
  return parsed.ok ? succeed(undefined) : parsed;
}

/** Whether it names a member, and not where members are found. */
export const isPlain = (text: string): boolean => text !== LAN && parseDnsName(text) === null;
