/** What the firewall needs from the machine besides nftables: its name servers, its addresses and its connections. */
import { execFile } from 'node:child_process';
import { delimiter } from 'node:path';
import { promisify } from 'node:util';
import type { Clock } from '../../base/lib/ports.ts';
import { canonicalAddress } from '../../base/net/address-ranges.ts';
import { formatHostPort } from '../../base/net/addresses.ts';
import type { HostNameDependencies } from '../../base/net/host-names.ts';
import { lookUp } from '../../base/net/lookup.ts';
import { listAddresses } from '../../base/os/interfaces.ts';
import { resolveProgram } from '../command.ts';
import { type NameServer, type NameServerEvents, openNameServer } from './name-server.ts';
import type { NameShare } from './name-shares.ts';
import type { Endpoint } from './policy.ts';
import { openTable, type Table, type TableEvents } from './table.ts';

export interface Machine extends Pick<HostNameDependencies, 'lookup'> {
  openTable(events: TableEvents): Promise<Table>;
  openNameServer(events: NameServerEvents, share: NameShare): Promise<NameServer>;
  readAddresses(): readonly string[];
  listConnections(): Promise<readonly Connection[]>;
  /** Aborts the TCP and UDP connections that `isRefused` selects. */
  closeConnections(isRefused: (uid: number, peer: Endpoint) => boolean): Promise<void>;
}

const run = promisify(execFile);
const SS_OPTIONS = { timeout: 10_000, maxBuffer: 256 * 1024 ** 2 };
const CLOSED_AT_A_TIME = 200;

export interface Connection {
  readonly uid: number;
  readonly local: Endpoint;
  readonly peer: Endpoint;
}

/** Parses the output of `ss -tunHe`. It leaves out the sockets of root, which have no `uid:`. */
export function parseConnections(text: string): Connection[] {
  const endpointOf = (word = ''): Endpoint => ({
    host: canonicalAddress(word.slice(0, word.lastIndexOf(':')).replace(/[[\]]|%.*/g, '')),
    port: Number(word.slice(word.lastIndexOf(':') + 1)),
  });
  return text.split('\n').flatMap((line) => {
    const uid = / uid:(\d+)/.exec(line)?.[1];
    const [local, peer] = line.split(/\s+/).slice(4);
    return uid === undefined ? [] : [{ uid: Number(uid), local: endpointOf(local), peer: endpointOf(peer) }];
  });
}

const listConnections = async (ss: string): Promise<Connection[]> =>
  parseConnections((await run(ss, ['-tunHe'], SS_OPTIONS)).stdout);

async function closeConnections(
  ss: string,
  isRefused: (uid: number, peer: Endpoint) => boolean,
): Promise<void> {
  const filters = (await listConnections(ss))
    .filter(({ uid, peer }) => isRefused(uid, peer))
    .map(({ local, peer }) => `( src ${formatHostPort(local)} and dst ${formatHostPort(peer)} )`);
  while (filters.length > 0)
    await run(ss, ['-tunHK', filters.splice(0, CLOSED_AT_A_TIME).join(' or ')], SS_OPTIONS);
}

/** Returns null if nftables or iproute2 is not installed. */
export async function findMachine(
  searchPath: string,
  launcher: string,
  clock: Clock,
): Promise<Machine | null> {
  const directories = [searchPath, '/usr/sbin', '/sbin'].join(delimiter);
  const nft = await resolveProgram('nft', directories, '/');
  const ss = await resolveProgram('ss', directories, '/');
  if (!nft.ok || !ss.ok) return null;
  return {
    openTable: (events) => openTable({ nft: nft.value, launcher }, events, clock),
    lookup: lookUp,
    openNameServer: (events, share) => openNameServer(events, share, clock),
    listConnections: () => listConnections(ss.value),
    readAddresses: listAddresses,
    closeConnections: (isRefused) => closeConnections(ss.value, isRefused),
  };
}
