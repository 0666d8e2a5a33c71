/**
 * Shares a range of uids between the daemons of one machine. A daemon that finds no free uid posts a request beside the
 * claims, and daemons that hold more uids of that range give some up. A request is a symbolic link whose target is
 * `FIRST-LAST:HELD:EXPIRY`. Older daemons ignore it.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { type Clock, systemMs } from '../../base/lib/ports.ts';
import { formatUidRange, type UidRange } from '../../base/os/uid-range.ts';

const PREFIX = 'request-';
const TARGET = /^(\d+)-(\d+):(\d+):(\d+)$/;
/** How long a request is valid, and how often it is renewed and read. */
const REQUEST_MS = { valid: 2500, renew: 1000, read: 250 };
/** The most uids that a daemon gives up for one request. */
const MAX_STEP = 8;
/** A daemon that holds less than this share of its range is not the cause of a shortage, and reads no requests. */
const MIN_SHARE = 1 / 64;

/** How many uids a daemon gives up for another one. The other daemon always gets its first uid. */
export const stepFor = (held: number, otherHeld: number): number =>
  Math.max(0, Math.min(MAX_STEP, (otherHeld === 0 ? Math.ceil : Math.floor)((held - otherHeld) / 2)));

export class UidSharing {
  readonly #range: UidRange;
  readonly #directory: string;
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly #name = `${PREFIX}${randomBytes(8).toString('hex')}`;
  #postedAtMs = Number.NEGATIVE_INFINITY;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** For each valid request of another daemon: how many uids this daemon may keep. */
  #allowed = new Map<string, number>();

  constructor(
    options: { readonly range: UidRange; readonly directory: string },
    clock: Pick<Clock, 'nowMs' | 'monotonicMs'>,
  ) {
    this.#range = options.range;
    this.#directory = options.directory;
    this.#clock = clock;
  }

  /** Asks the other daemons for uids. A request that cannot be written is dropped. */
  request(held: number): void {
    const { first, last } = this.#range;
    if (held > last - first || this.#clock.monotonicMs() - this.#postedAtMs < REQUEST_MS.renew) return;
    this.#postedAtMs = this.#clock.monotonicMs();
    this.close();
    const target = `${formatUidRange(this.#range)}:${held}:${Math.round(systemMs(this.#clock)) + REQUEST_MS.valid}`;
    orNull(() => symlinkSync(target, join(this.#directory, this.#name)));
  }

  /** How many uids this daemon may hold now. It is infinite unless another daemon has a valid request. */
  allowance(held: number): number {
    const { first, last } = this.#range;
    if (this.#clock.monotonicMs() - this.#readAtMs >= REQUEST_MS.read) {
      this.#readAtMs = this.#clock.monotonicMs();
      const isSmall = held < MIN_SHARE * (last - first + 1);
      this.#allowed = new Map(isSmall ? [] : this.#names().flatMap((name) => this.#answer(name, held)));
    }
    return Math.min(...this.#allowed.values());
  }

  close(): void {
    orNull(() => rmSync(join(this.#directory, this.#name)));
  }

  /** Answers each request once, because the request does not show the uids that its daemon has taken since. */
  #answer(name: string, held: number): [request: string, allowed: number][] {
    const path = join(this.#directory, name);
    const target = orNull(() => readlinkSync(path)) ?? '';
    const [, first = 0, last = 0, otherHeld = 0, expiryMs = 0] = TARGET.exec(target)?.map(Number) ?? [];
    const leftMs = expiryMs - systemMs(this.#clock);
    if (leftMs < -REQUEST_MS.valid && target !== '') orNull(() => rmSync(path));
    const overlaps = first <= this.#range.last && last >= this.#range.first;
    if (leftMs <= 0 || leftMs > 2 * REQUEST_MS.valid || !overlaps) return [];
    const key = `${name} ${target}`;
    const step = stepFor(held, otherHeld);
    const allowed = this.#allowed.get(key) ?? (step > 0 ? held - step : otherHeld + 1);
    return [[key, allowed]];
  }

  #names(): string[] {
    const names = orNull(() => readdirSync(this.#directory)) ?? [];
    return names.filter((name) => name.startsWith(PREFIX) && name !== this.#name);
  }
}
