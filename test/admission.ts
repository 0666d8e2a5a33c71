/**
 * Lets another test process begin only while a CPU is idle. Tests often wait, so it can take many processes to keep
 * the CPUs busy. But any more than that make every test last longer, and its daemons use CPU time even while they idle.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const SAMPLE_MS = 500;
/** The idle time in a sample, in CPUs, from which there is room for another process. */
const ROOM_CPUS = 0.6;
const POLL_MS = 50;

const MACHINE = {
  cpus: availableParallelism(),
  idleMs: (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0),
};

/** Runs in the test process. */
export async function untilAdmitted(entry: string): Promise<void> {
  const runner = process.ppid;
  while (!existsSync(`${entry}.admitted`)) {
    if (process.ppid !== runner) process.exit(1);
    await sleep(POLL_MS);
  }
}

export class Admission implements Disposable {
  readonly #waiting: string[];
  readonly #admittedAtMs = new Map<string, number>();
  readonly #seconds = new Map<string, number>();
  /** One process per CPU always runs, so that the tests also advance beside other work. */
  readonly #least: number;
  readonly #timer: NodeJS.Timeout;

  /**
   * @param entries the processes' entry files, in start order
   * @param limit the most processes that run at a time
   */
  constructor(entries: readonly string[], limit: number, machine = MACHINE) {
    this.#waiting = [...entries];
    this.#least = Math.min(limit, machine.cpus);
    let before = machine.idleMs();
    this.#timer = setInterval(() => {
      const now = machine.idleMs();
      if (now - before > ROOM_CPUS * SAMPLE_MS && this.#admittedAtMs.size < limit) this.#admit();
      before = now;
    }, SAMPLE_MS);
    this.#fill();
  }

  /** Ignores names that are not those of running processes. */
  ended(entry: string): void {
    const atMs = this.#admittedAtMs.get(entry);
    if (atMs === undefined) return;
    this.#admittedAtMs.delete(entry);
    this.#seconds.set(entry, (performance.now() - atMs) / 1000);
    this.#fill();
  }

  /** The wall-clock time from a process's admission to its end. */
  secondsOf(entry: string): number {
    return this.#seconds.get(entry) ?? 0;
  }

  #fill(): void {
    while (this.#admittedAtMs.size < this.#least && this.#waiting.length > 0) this.#admit();
  }

  #admit(): void {
    const entry = this.#waiting.shift();
    if (entry === undefined) return;
    this.#admittedAtMs.set(entry, performance.now());
    writeFileSync(`${entry}.admitted`, '');
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
