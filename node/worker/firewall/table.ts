/**
 * One nftables table with the flag `owner`, which no other program can change or flush. It exists for as long as either
 * of two processes does: the `nft -i` that changes it, and the launcher in its role as keeper (launcher/firewall.c).
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { Mutex } from '../../base/lib/mutex.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { startProcess } from '../../base/os/start-process.ts';
import type { Endpoint } from './policy.ts';
import { changeCommands, createCommands, EMPTY, type Ruleset } from './ruleset.ts';

export interface Refusal extends Endpoint {
  readonly uid: number;
  readonly protocol: 'TCP' | 'UDP';
}

export interface TableEvents {
  onRefusal(refusal: Refusal): void;
  /** One of the table's processes has ended. */
  onBroken(): void;
}

export interface Table {
  /** False once the table should be replaced. */
  readonly isSound: boolean;
  /** Changes the table atomically. Calls must not overlap. Rejects if the table is unchanged or its state unknown. */
  apply(ruleset: Ruleset): Promise<void>;
  /** Resolves when all earlier refusals have been reported. Never rejects. */
  sync(): Promise<void>;
  /** Resolves when the table is gone. */
  close(): Promise<void>;
}

export interface TablePrograms {
  readonly nft: string;
  readonly launcher: string;
}

const REPLY_TIMEOUT_MS = 10_000;
/** `nft -i` keeps every line in its history, and walks that for each command. A new table starts with none. */
export const HISTORY = { maxChanges: 2_000, maxBytes: 32 * 2 ** 20 };
/** nft prints nothing for a command that succeeds, so each is followed by one with a known answer. */
const PING = { command: 'describe meta mark', answer: /^meta expression, datatype mark/ };
const PROTOCOLS: Readonly<Record<string, Refusal['protocol']>> = { 6: 'TCP', 17: 'UDP' };

type Child = ChildProcessByStdio<Writable, Readable, null> & { readonly pid: number };

/** A process that answers each request with lines. */
class Helper {
  readonly child: Child;
  readonly exited: Promise<unknown>;
  readonly #clock: Clock;
  readonly #turns = new Mutex();
  readonly #lines: string[] = [];
  #onLine: (() => void) | null = null;
  isAlive = true;

  /** @param takes returns true for a line that answers no request */
  constructor(child: Child, clock: Clock, takes: (line: string) => boolean) {
    this.child = child;
    this.#clock = clock;
    child.stdin.on('error', () => undefined);
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (takes(line)) return;
      this.#lines.push(line);
      this.#onLine?.();
    });
    this.exited = once(child, 'close').then(() => {
      this.isAlive = false;
      this.#onLine?.();
    });
  }

  static async start(
    [program = '', ...words]: readonly string[],
    clock: Clock,
    takes: (line: string) => boolean = () => false,
  ): Promise<Helper> {
    // A session of its own keeps Ctrl-C away from it. nft would write its history to HOME.
    const started = await startProcess(() =>
      spawn(program, words, {
        cwd: '/',
        env: { HOME: '/nonexistent' },
        detached: true,
        stdio: ['pipe', 'pipe', 'ignore'],
      }),
    );
    if (!started.ok) throw started.error;
    return new Helper(started.value, clock, takes);
  }

  /** Resolves with the lines up to the one that matches `last`. */
  ask(request: string, last: RegExp): Promise<string[]> {
    return this.#turns.take(async () => {
      const answered = Promise.withResolvers<string[]>();
      const cancel = this.#clock.after(REPLY_TIMEOUT_MS, () => this.child.kill('SIGKILL'));
      this.#onLine = () => {
        if (last.test(this.#lines.at(-1) ?? '')) answered.resolve(this.#lines.splice(0));
        else if (!this.isAlive) answered.reject(new Error(this.#lines[0] ?? 'a helper process has ended'));
      };
      this.child.stdin.write(request);
      this.#onLine();
      return answered.promise.finally(cancel);
    });
  }
}

async function transact(nft: Helper, commands: readonly string[]): Promise<void> {
  const lines = await nft.ask(`${commands.join('; ')}\n${PING.command}\n`, PING.answer);
  const error = lines.find((line) => line.includes('Error:'));
  if (error !== undefined) throw new Error(`nft says "${error.slice(0, 200)}"`);
}

function parseRefusal(line: string): Refusal | null {
  const [word, uid, number = '', host = '', port] = line.split(' ');
  const protocol = PROTOCOLS[number];
  return word === 'refused' && protocol ? { uid: Number(uid), protocol, host, port: Number(port) } : null;
}

/** @throws if the table cannot be created, and then leaves nothing behind */
export async function openTable(programs: TablePrograms, events: TableEvents, clock: Clock): Promise<Table> {
  const helpers: Helper[] = [];
  let isClosed = false;
  const close = async (): Promise<void> => {
    isClosed = true;
    for (const { child } of helpers) child.kill('SIGKILL');
    await Promise.all(helpers.map(({ exited }) => exited));
  };
  try {
    // A service manager signals all processes of a service at once, while functions still run.
    const script = 'trap "" TERM INT HUP; exec "$0" -i 2>&1';
    const nft = await Helper.start(['/bin/sh', '-c', script, programs.nft], clock);
    helpers.push(nft);
    // Once nft answers, it has the socket that the keeper copies.
    await transact(nft, []);
    const keeper = await Helper.start(
      [programs.launcher, '--firewall', String(nft.child.pid)],
      clock,
      (line) => {
        const refusal = parseRefusal(line);
        if (refusal !== null) events.onRefusal(refusal);
        return line.startsWith('refused ');
      },
    );
    helpers.push(keeper);
    const group = Number((await keeper.ask('', /^group \d+$/)).at(-1)?.split(' ')[1]);
    // Only one program in a network namespace can have a group, so the name is unique too.
    const name = `inet fsched_${group}_${nft.child.pid}`;
    await transact(nft, createCommands(name, group));
    void Promise.race([nft.exited, keeper.exited]).then(() => isClosed || events.onBroken());
    let applied = EMPTY;
    const history = { changes: 0, bytes: 0 };
    return {
      get isSound() {
        const isFull = history.changes >= HISTORY.maxChanges || history.bytes >= HISTORY.maxBytes;
        return nft.isAlive && keeper.isAlive && !isFull;
      },
      async apply(ruleset) {
        const commands = changeCommands(name, applied, ruleset);
        if (commands.length === 0) return;
        history.changes += 1;
        history.bytes += commands.reduce((sum, { length }) => sum + length, 0);
        await transact(nft, commands);
        applied = ruleset;
      },
      sync: async () => void (await keeper.ask('\n', /^synced$/).catch(() => undefined)),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
