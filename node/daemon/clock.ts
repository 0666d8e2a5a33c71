/** The daemon's guarded wall clock: its anchor file, its health warning and the times of the other members. */
import { readFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { type Anchor, GuardedClock, STEP_MS } from '../base/lib/guarded-clock.ts';
import { Mutex } from '../base/lib/mutex.ts';
import { orNull } from '../base/lib/or-null.ts';
import type { Cancel, Clock, Logger } from '../base/lib/ports.ts';
import { writeDurably } from '../base/os/durable-file.ts';
import { readBootId } from '../base/os/procfs.ts';

const PERIOD_MS = 5_000;
/** The anchor is renewed this often. Its age matters only after a reboot, when it is the lower bound of the time. */
const SAVE_MS = 3_600_000;

const anchorFile = (dataDir: string): string => join(dataDir, 'clock');

/** Returns null if the file is missing or damaged. */
export function readAnchor(dataDir: string): Anchor | null {
  const { bootId, uptimeMs, atMs, isLowerBound } =
    orNull(() => JSON.parse(readFileSync(anchorFile(dataDir), 'utf8'))) ?? {};
  const isValid = typeof bootId === 'string' && [uptimeMs, atMs].every(Number.isSafeInteger);
  return isValid ? { bootId, uptimeMs, atMs, isLowerBound: isLowerBound === true } : null;
}

export const openClock = (dataDir: string, system: Clock): GuardedClock =>
  new GuardedClock(readAnchor(dataDir), {
    system,
    bootId: readBootId(),
    uptimeMs: () => 1000 * uptime(),
  });

const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export function stepWarning(clock: Pick<GuardedClock, 'ignoredStep'>): string | null {
  const step = clock.ignoredStep();
  if (step === null) return null;
  const [unit, unitMs] = UNITS.find(([, ms]) => Math.abs(step.byMs) >= 2 * ms) ?? ['s', 1000];
  const size = `${Math.round(Math.abs(step.byMs) / unitMs)} ${unit} ${step.byMs > 0 ? 'forwards' : 'backwards'}`;
  const minutes = Math.max(1, Math.ceil(step.confirmedInMs / 60_000));
  return `its system clock jumped ${size}, which is ignored for up to ${minutes} min more: if the new time is wrong, correct it`;
}

/** Saves the clock's anchor and logs its steps. Start it only while holding the lock on the data directory. */
export class ClockKeeper implements AsyncDisposable {
  readonly #dataDir: string;
  readonly #clock: GuardedClock;
  readonly #logger: Logger;
  readonly #mutex = new Mutex();
  #saved: Anchor | null = null;
  #ignoredMs = 0;
  #stop: Cancel | null = null;

  constructor(dataDir: string, dependencies: { readonly clock: GuardedClock; readonly logger: Logger }) {
    this.#dataDir = dataDir;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  start(): Promise<void> {
    this.#stop = this.#clock.every(PERIOD_MS, () => void this.#tick());
    return this.#tick();
  }

  /** Waits for a write that is under way. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#stop?.();
    return this.#mutex.take(async () => {});
  }

  async #tick(): Promise<void> {
    const byMs = this.#clock.ignoredStep()?.byMs ?? 0;
    if (byMs !== this.#ignoredMs) {
      if (byMs === 0) this.#logger.info({}, 'the system clock is followed again');
      else this.#logger.warn({ byMs }, 'a step of the system clock is ignored');
    }
    this.#ignoredMs = byMs;
    if (this.#saved === null || isOutdated(this.#saved, this.#clock.anchor())) await this.#save();
  }

  #save(): Promise<void> {
    return this.#mutex.take(async () => {
      const anchor = this.#clock.anchor();
      try {
        await writeDurably(anchorFile(this.#dataDir), JSON.stringify(anchor));
        this.#saved = anchor;
      } catch (error) {
        // A full or failing disk has its own warning, and the next tick tries again.
        this.#logger.debug({ err: error }, 'the time was not saved');
      }
    });
  }
}

function isOutdated(saved: Anchor, current: Anchor): boolean {
  const elapsedMs = current.uptimeMs - saved.uptimeMs;
  const movedMs = Math.abs(current.atMs - saved.atMs - elapsedMs);
  return elapsedMs >= SAVE_MS || movedMs > STEP_MS / 2 || saved.isLowerBound !== current.isLowerBound;
}
