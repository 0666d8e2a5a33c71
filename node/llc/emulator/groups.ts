/** The emulated kernel's bookkeeping: groups, their CLOSIDs and RMIDs, and the status of the last command. */
import type { Clock } from '../../base/lib/ports.ts';

const STATUS_BYTES = 512;

export interface ControlGroup {
  readonly kind: 'control';
  /** Empty for the root group. */
  readonly name: string;
  readonly closid: number;
  readonly rmid: number;
  mode: 'shareable' | 'exclusive';
  cpus: Set<number>;
  readonly monitors: Map<string, MonitorGroup>;
}

export interface MonitorGroup {
  readonly kind: 'monitor';
  name: string;
  readonly rmid: number;
  parent: ControlGroup;
  cpus: Set<number>;
}

export type Group = ControlGroup | MonitorGroup;

/** Allocates the lowest free CLOSID. 0 belongs to the root group. */
export class Closids {
  readonly #used = new Set([0]);
  readonly #count: number;

  constructor(count: number) {
    this.#count = count;
  }

  take(): number | null {
    let closid = 0;
    while (this.#used.has(closid)) closid++;
    if (closid >= this.#count) return null;
    this.#used.add(closid);
    return closid;
  }

  /** Marks the CLOSID of a restored group as used. */
  hold(closid: number): void {
    this.#used.add(closid);
  }

  free(closid: number): void {
    this.#used.delete(closid);
  }
}

/**
 * Allocates RMIDs. A freed RMID is in limbo, and cannot be reused, until its cache lines are evicted. In the emulator,
 * limbo lasts for `limboMs` or until `cleanAll` is called.
 */
export class Rmids {
  readonly #free: number[];
  #limbo: { readonly rmid: number; readonly cleanAtMs: number }[] = [];
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #limboMs: number;
  /**
   * The value of `info/L3_MON/max_threshold_occupancy`. The value can be read and written, but has no effect in the
   * emulator.
   */
  thresholdBytes: number;

  constructor(
    options: { readonly count: number; readonly limboMs: number; readonly thresholdBytes: number },
    clock: Pick<Clock, 'monotonicMs'>,
  ) {
    this.#free = Array.from({ length: Math.max(0, options.count - 1) }, (_, index) => index + 1);
    this.#limboMs = options.limboMs;
    this.thresholdBytes = options.thresholdBytes;
    this.#clock = clock;
  }

  /**
   * Allocates an RMID. If none is free, returns EBUSY when some RMIDs are freed but not yet reusable (in limbo), and
   * ENOSPC when all RMIDs are in use.
   */
  take(): number | 'EBUSY' | 'ENOSPC' {
    this.#clean(this.#clock.monotonicMs());
    return this.#free.shift() ?? (this.#limbo.length > 0 ? 'EBUSY' : 'ENOSPC');
  }

  /** Marks the RMID of a restored group as used. */
  hold(rmid: number): void {
    const index = this.#free.indexOf(rmid);
    if (index >= 0) this.#free.splice(index, 1);
  }

  free(rmid: number): void {
    if (this.#limboMs <= 0) this.#free.push(rmid);
    else this.#limbo.push({ rmid, cleanAtMs: this.#clock.monotonicMs() + this.#limboMs });
  }

  cleanAll(): void {
    this.#clean(Number.POSITIVE_INFINITY);
  }

  get inLimbo(): number {
    this.#clean(this.#clock.monotonicMs());
    return this.#limbo.length;
  }

  #clean(nowMs: number): void {
    const { clean = [], dirty = [] } = Object.groupBy(this.#limbo, ({ cleanAtMs }) =>
      cleanAtMs <= nowMs ? 'clean' : 'dirty',
    );
    this.#free.push(...clean.map(({ rmid }) => rmid));
    this.#limbo = dirty;
  }
}

export const controlOf = (group: Group): ControlGroup => (group.kind === 'control' ? group : group.parent);

/** The group's path relative to the mount point. */
export function pathOf(group: Group): string {
  if (group.kind === 'control') return group.name;
  const parent = pathOf(group.parent);
  return `${parent === '' ? '' : `${parent}/`}mon_groups/${group.name}`;
}

/**
 * `info/last_cmd_status`: a buffer of 512 bytes that some commands clear and other commands only append to. Once a
 * line does not fit, that line and all later lines are dropped until the buffer is cleared.
 */
export class LastCommandStatus {
  #text = '';
  #overflown = false;

  clear(): void {
    this.#text = '';
    this.#overflown = false;
  }

  add(line: string): void {
    const text = `${this.#text}${line}\n`;
    this.#overflown ||= Buffer.byteLength(text) >= STATUS_BYTES;
    if (!this.#overflown) this.#text = text;
  }

  read(): string {
    return this.#text === '' ? 'ok\n' : this.#text;
  }
}
