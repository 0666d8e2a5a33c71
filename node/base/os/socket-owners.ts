/**
 * Finds the local user at the other end of a loopback TCP connection, from the kernel's socket tables (`/proc/net/tcp`
 * and `tcp6`, proc_pid_net(5)). The tables name the user who created the socket, and a program cannot forge that
 * entry.
 */
import { open } from 'node:fs/promises';
import { endianness } from 'node:os';

/** One end of a connection, as Node reports it. */
export interface Endpoint {
  readonly address: string | undefined;
  readonly port: number | undefined;
}

export const TABLES = { ipv4: '/proc/net/tcp', ipv6: '/proc/net/tcp6' } as const;
/** ESTABLISHED, and FIN_WAIT1 and FIN_WAIT2 of a client that has closed only its sending side. */
const CONNECTED = ['01', '04', '05'];
const LISTENING = '0A';
/** Enough for about 400,000 sockets. The owners of sockets beyond that are unknown, so their clients need a token. */
const MAX_TABLE_BYTES = 64 * 1024 ** 2;
/** The maximum number of table reads per lookup. One read can miss a row if other sockets open or close meanwhile. */
const MAX_SCANS = 2;

interface OwnedSocket {
  readonly uid: number;
  readonly inode: string;
}

interface Search {
  /**
   * The start of the wanted row in each kernel socket table: the connection's remote address, then its local address.
   */
  readonly keys: { readonly ipv4: string | null; readonly ipv6: string };
  owner: OwnedSocket | null;
  readonly done: () => void;
}

export class SocketOwners {
  readonly #tablePaths: { readonly ipv4: string; readonly ipv6: string };
  #waiting: Search[] = [];
  #isScanning = false;

  /** The paths of the socket tables can be overridden for tests. */
  constructor(tablePaths: { readonly ipv4: string; readonly ipv6: string } = TABLES) {
    this.#tablePaths = tablePaths;
  }

  /**
   * Returns the uid at the remote end of a connection. Null if the connection is not on loopback, is gone, or has no
   * known owner. Only one scan runs at a time, and it serves all waiting callers.
   */
  async ownerOf(local: Endpoint, remote: Endpoint): Promise<number | null> {
    return (await this.socketOf(local, remote))?.uid ?? null;
  }

  /** Like `ownerOf`, with the inode of the remote socket. */
  async socketOf(local: Endpoint, remote: Endpoint): Promise<OwnedSocket | null> {
    const ours = toRow(local);
    const theirs = toRow(remote);
    if (ours === null || theirs === null) return null;
    const { promise, resolve } = Promise.withResolvers<void>();
    const ipv4 = ours.ipv4 && theirs.ipv4 && `${theirs.ipv4} ${ours.ipv4}`;
    const keys = { ipv4, ipv6: `${theirs.ipv6} ${ours.ipv6}` };
    const search: Search = { keys, owner: null, done: resolve };
    this.#waiting.push(search);
    if (!this.#isScanning) void this.#scan();
    await promise;
    return search.owner;
  }

  /** Returns the uids that listen on a local port, at any address. @throws if the tables cannot be read */
  async listenersOn(port: number): Promise<readonly number[]> {
    const owners: number[] = [];
    const suffix = `:${toHex(port, 4)}`;
    for (const path of Object.values(this.#tablePaths)) {
      await eachRow(path, (row) => {
        const [, local, , state] = row.trim().split(/\s+/);
        if (state === LISTENING && local?.endsWith(suffix)) owners.push(Number(row.trim().split(/\s+/)[7]));
        return false;
      });
    }
    return owners;
  }

  async #scan(): Promise<void> {
    this.#isScanning = true;
    while (this.#waiting.length > 0) {
      // Callers that arrive during this scan wait for the next scan, because their row may appear in a part of the
      // table that this scan has already read.
      const batch = this.#waiting.splice(0);
      for (let scan = 0; scan < MAX_SCANS && batch.some(({ owner }) => owner === null); scan++) {
        await this.#search(batch, 'ipv4').catch(() => {});
        await this.#search(batch, 'ipv6').catch(() => {});
      }
      for (const { done } of batch) done();
    }
    this.#isScanning = false;
  }

  async #search(batch: readonly Search[], family: 'ipv4' | 'ipv6'): Promise<void> {
    const wanted = new Map<string, Search>();
    for (const search of batch) {
      const key = search.keys[family];
      if (search.owner === null && key !== null) wanted.set(key, search);
    }
    const [first] = wanted.keys();
    if (first === undefined) return;
    await eachRow(this.#tablePaths[family], (row) => {
      const start = row.indexOf(':') + 2;
      const key = row.slice(start, start + first.length);
      const search = wanted.get(key);
      if (search === undefined) return false;
      search.owner = ownerIn(row.slice(start));
      if (search.owner !== null) wanted.delete(key);
      return wanted.size === 0;
    });
  }
}

/**
 * The kernel reports uid 0 and inode 0 for a socket that no process holds any more (closed with unsent data, or in
 * TIME_WAIT). Such a socket has no owner.
 */
function ownerIn(row: string): OwnedSocket | null {
  const [, , state = '', , , , user, , inode = '0'] = row.split(/\s+/);
  return CONNECTED.includes(state) && inode !== '0' ? { uid: Number(user), inode } : null;
}

/** @param visit returns true to stop reading */
export async function eachRow(path: string, visit: (row: string) => boolean): Promise<void> {
  await using file = await open(path, 'r');
  const buffer = Buffer.allocUnsafe(64 * 1024);
  let rest = '';
  for (let seen = 0; seen < MAX_TABLE_BYTES;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
    if (bytesRead === 0) return;
    seen += bytesRead;
    const rows = (rest + buffer.toString('latin1', 0, bytesRead)).split('\n');
    rest = rows.pop() ?? '';
    for (const row of rows) if (visit(row)) return;
  }
}

const toHex = (value: number, digits: number): string =>
  value.toString(16).toUpperCase().padStart(digits, '0');
/** The kernel prints each 32-bit word of an address in the machine's byte order. */
const wordOf = (bytes: readonly number[]): string =>
  (endianness() === 'LE' ? bytes.toReversed() : bytes).map((byte) => toHex(byte, 2)).join('');

const ZEROS = wordOf([0, 0, 0, 0]);
const MAPPED = ZEROS + ZEROS + wordOf([0, 0, 255, 255]);
const LOOPBACK_6 = ZEROS + ZEROS + ZEROS + wordOf([0, 0, 0, 1]);

/**
 * Formats an endpoint as in the tables, or returns null if it is not on loopback. An IPv6 socket can carry IPv4 too.
 */
function toRow({ address = '', port = 0 }: Endpoint): { ipv4: string | null; ipv6: string } | null {
  const suffix = `:${toHex(port, 4)}`;
  if (address === '::1') return { ipv4: null, ipv6: LOOPBACK_6 + suffix };
  const bytes = /^(?:::ffff:)?(127)\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/i.exec(address)?.slice(1).map(Number);
  if (bytes === undefined) return null;
  return { ipv4: wordOf(bytes) + suffix, ipv6: MAPPED + wordOf(bytes) + suffix };
}
