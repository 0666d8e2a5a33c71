/** Finds the process that owns a data directory or a listening port, from /proc (proc_locks(5), proc_pid_net(5)). */
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type HostPort, NAME_SERVERS } from '../../base/net/addresses.ts';

export interface Listener extends HostPort {
  /** The socket's inode. */
  readonly inode: string;
}

/** The pid of the node that is running in a data directory. Null if there is none or it is not visible. */
export async function nodeIn(dataDir: string): Promise<number | null> {
  const found = await stat(join(dataDir, 'log', 'LOCK')).catch(() => null);
  const locks = await readFile('/proc/locks', 'utf8').catch(() => '');
  const line = locks.split('\n').find((lock) => lock.includes(' WRITE ') && lock.includes(`:${found?.ino} `));
  const pid = Number(/ WRITE +(\d+) /.exec(line ?? '')?.[1]);
  return pid > 0 ? pid : null;
}

const LISTENING = '0A';

/** The listening sockets in a process's network namespace. @default this process */
async function listeners(pid: number | 'self' = 'self'): Promise<readonly Listener[]> {
  const tables = ['tcp', 'tcp6'].map((name) =>
    readFile(`/proc/${pid}/net/${name}`, 'latin1').catch(() => ''),
  );
  const rows = (await Promise.all(tables)).flatMap((table) => table.split('\n').slice(1));
  return rows.flatMap((row) => {
    const [, local = '', , state, , , , , , inode = ''] = row.trim().split(/\s+/);
    const [address = '', port = ''] = local.split(':');
    return state === LISTENING ? [{ host: decode(address), port: Number.parseInt(port, 16), inode }] : [];
  });
}

/** Decodes an IP address from /proc, which prints it as 32-bit words in the machine's byte order. */
function decode(hex: string): string {
  const words = hex.match(/.{8}/g) ?? [];
  const bytes = words.flatMap((word) => [...Buffer.from(word, 'hex').reverse()]);
  if (bytes.length === 4) return bytes.join('.');
  const groups = Array.from({ length: 8 }, (_, group) =>
    (((bytes[2 * group] ?? 0) << 8) | (bytes[2 * group + 1] ?? 0)).toString(16),
  );
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

async function socketsOf(pid: number | string): Promise<ReadonlySet<string>> {
  const folder = `/proc/${pid}/fd`;
  const names = await readdir(folder).catch(() => []);
  const links = await Promise.all(names.map((name) => readlink(join(folder, name)).catch(() => '')));
  return new Set(links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []));
}

/** The sockets on which a process listens, without the name server of each tenant. */
export async function listenersOf(pid: number): Promise<readonly Listener[]> {
  const own = await socketsOf(pid);
  return (await listeners(pid)).filter(({ inode, host }) => own.has(inode) && !NAME_SERVERS.includes(host));
}

/** The process that listens on a port, or null if this user cannot see it. */
export async function holderOf(
  port: number,
): Promise<{ readonly pid: number; readonly program: string; readonly isNode: boolean } | null> {
  const wanted = (await listeners()).filter((each) => each.port === port).map(({ inode }) => inode);
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const sockets = await socketsOf(pid);
    if (!wanted.some((inode) => sockets.has(inode))) continue;
    const program = (await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '')).trim();
    const words = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).split('\0');
    const isNode = /(^|\/)fsched(\.m?js)?$/.test(words[words.indexOf('start') - 1] ?? '');
    return { pid: Number(pid), program, isNode };
  }
  return null;
}
