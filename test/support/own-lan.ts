/** A private network namespace in which a test's programs reach each other by multicast. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';

const UP = 'ip link set lo up multicast on && ip route add 224.0.0.0/4 dev lo';

export class OwnLan implements Disposable {
  readonly #holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async open(): Promise<OwnLan> {
    // This child keeps the namespace alive, and exits when its standard input closes.
    const holder = spawn('unshare', ['--net', 'sh', '-c', `${UP} && echo up && exec cat`], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await once(holder.stdout, 'data');
    return new OwnLan(holder);
  }

  /** A command prefix that execs a program in the namespace. */
  get command(): readonly string[] {
    return ['nsenter', `--net=/proc/${this.#holder.pid}/ns/net`];
  }

  [Symbol.dispose](): void {
    this.#holder.kill('SIGKILL');
  }
}

/** The reason to skip tests that need a private network namespace, or false if one can be created. */
export const NO_OWN_LAN: string | false =
  spawnSync('unshare', ['--net', 'sh', '-c', UP]).status === 0
    ? false
    : 'only root, with iproute2, can make a network of its own';
