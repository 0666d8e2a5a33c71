/**
 * The API trusts loopback connections of the daemon's own user. On a node that is not root, a sandboxed run with
 * network access has that user too. While such a run may exist, a connection only counts as that user's if a process
 * in the daemon's PID namespace has the socket open. Every sandbox has its own PID namespace and cannot leave it.
 */
import { readdir, readlink } from 'node:fs/promises';
import { Mutex } from '../lib/mutex.ts';
import type { Clock } from '../lib/ports.ts';
import type { Endpoint, SocketOwners } from './socket-owners.ts';

/** A request can still be in a socket buffer when its run is gone. */
const LINGER_MS = 60_000;

interface LoopbackGuardDependencies {
  readonly sockets: Pick<SocketOwners, 'socketOf'>;
  readonly clock: Clock;
}

export class LoopbackGuard {
  readonly #deps: LoopbackGuardDependencies;
  /** One search at a time, so that a flood of connections cannot occupy the thread pool. */
  readonly #searches = new Mutex();
  #runs = 0;
  #lingersUntilMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: LoopbackGuardDependencies) {
    this.#deps = dependencies;
  }

  /** Call this before such a run starts, and call the result once when the run is gone. */
  enter(): () => void {
    this.#runs++;
    return () => {
      this.#runs--;
      this.#lingersUntilMs = this.#deps.clock.monotonicMs() + LINGER_MS;
    };
  }

  /** The user at the remote end of a loopback connection; null if it is unknown or may be a run. */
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
  // The caller is usually among the newest processes.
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
