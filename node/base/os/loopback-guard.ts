/**
 * The API trusts loopback connections from the daemon's own user. If the daemon is not root, a sandboxed run with
 * network access runs as that user too. While such a run may exist, a connection is trusted only if a process in the
 * daemon's PID namespace has the client's socket open. Every sandbox has its own PID namespace and cannot leave it.
 */
import { readdir, readlink } from 'node:fs/promises';
import { Mutex } from '../lib/mutex.ts';
import type { Clock } from '../lib/ports.ts';
import type { Endpoint, SocketOwners } from './socket-owners.ts';

/** The guard stays active this long after a run ends, because the run's request may still be in a socket buffer. */
const LINGER_MS = 60_000;

interface LoopbackGuardDependencies {
  readonly sockets: Pick<SocketOwners, 'socketOf'>;
  readonly clock: Clock;
}

export class LoopbackGuard {
  readonly #deps: LoopbackGuardDependencies;
  /**
   * Only one search for a socket's process runs at a time, so that a connection flood cannot occupy the thread pool.
   */
  readonly #searches = new Mutex();
  #runs = 0;
  #lingersUntilMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: LoopbackGuardDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Call this before starting a run that has the daemon's user and network access. Call the returned function once,
   * when the run has ended.
   */
  enter(): () => void {
    this.#runs++;
    return () => {
      this.#runs--;
      this.#lingersUntilMs = this.#deps.clock.monotonicMs() + LINGER_MS;
    };
  }

  /**
   * Returns the uid at the remote end of a loopback connection, or null if the user is unknown or the caller may be a
   * run.
   */
  async ownerOf(local: Endpoint, remote: Endpoint): Promise<number | null> {
    const askedAtMs = this.#deps.clock.monotonicMs();
    const socket = await this.#deps.sockets.socketOf(local, remote);
    if (socket === null) return null;
    const isActive = this.#runs > 0 || askedAtMs < this.#lingersUntilMs;
    if (!isActive || socket.uid !== process.geteuid?.()) return socket.uid;
    return (await this.#searches.take(() => isOpenOutsideSandboxes(socket.inode))) ? socket.uid : null;
  }
}

async function isOpenOutsideSandboxes(inode: string): Promise<boolean> {
  const ownNamespace = await target('/proc/self/ns/pid');
  if (ownNamespace === null) return false;
  const pids = (await list('/proc')).map(Number).filter(Number.isInteger);
  // Search the highest PIDs first, because the client is usually among the newest processes.
  for (const pid of pids.sort((a, b) => b - a)) {
    const isOutside = async (): Promise<boolean> => (await target(`/proc/${pid}/ns/pid`)) === ownNamespace;
    if (!(await isOutside())) continue;
    for (const fd of await list(`/proc/${pid}/fd`)) {
      // The namespace is checked again, because the PID may have been reused.
      if ((await target(`/proc/${pid}/fd/${fd}`)) === `socket:[${inode}]`) return isOutside();
    }
  }
  return false;
}

const target = (link: string): Promise<string | null> => readlink(link).catch(() => null);
const list = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);
