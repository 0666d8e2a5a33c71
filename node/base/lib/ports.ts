/**
 * Interfaces to the outside world, which pure cores receive as dependencies. The real implementations are in
 * `os/adapters.ts`. Tests and the simulator supply their own.
 */

/** Cancels a timer or subscription. Calling it twice is harmless. */
export type Cancel = () => void;

export interface Clock {
  /**
   * Wall-clock time in milliseconds since the Unix epoch, for records, display and the bound on Raft terms. Never use
   * it to measure a duration. The daemon's clock ignores brief steps of the system clock (`guarded-clock.ts`).
   */
  nowMs(): number;
  /** Only a guarded clock has these two. Read them with the functions of the same names. */
  certainMs?(): number;
  systemMs?(): number;
  /** Monotonic milliseconds since an arbitrary start, for measuring and for deadlines. */
  monotonicMs(): number;
  /** Calls `task` once after `delayMs` milliseconds. */
  after(delayMs: number, task: () => void): Cancel;
  /** Calls `task` at the end of this turn of the event loop, after all pending I/O callbacks. */
  soon(task: () => void): void;
  /** Calls `task` every `periodMs` milliseconds until cancelled. */
  every(periodMs: number, task: () => void): Cancel;
}

/** A time that has certainly passed, at most `nowMs`. Use it to delete or give up something because of its age. */
export const certainMs = (clock: Pick<Clock, 'nowMs' | 'certainMs'>): number =>
  clock.certainMs?.() ?? clock.nowMs();

/** The unguarded time, for a value that another process compares with its own clock. Never store it. */
export const systemMs = (clock: Pick<Clock, 'nowMs' | 'systemMs'>): number =>
  clock.systemMs?.() ?? clock.nowMs();

export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
  /** Returns a unique id: 128 random bits in lower-case hexadecimal. */
  id(): string;
}

/** The subset of a pino logger that modules use. The object holds the fields, and the message names the event. */
export interface Logger {
  error(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  info(fields: object, message: string): void;
  debug(fields: object, message: string): void;
  child(fields: object): Logger;
}
