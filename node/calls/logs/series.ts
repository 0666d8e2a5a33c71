/**
 * An append-only sequence of records: a queue in memory, then segment files of JSON lines. A segment is never appended
 * to after a restart or a failed write, so only the last line of a file can be incomplete.
 */

import { appendFile, readFile, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { STEP_MS } from '../../base/lib/guarded-clock.ts';

export interface Position {
  /** A number that increases with each record of a node, also across restarts. */
  readonly sequence: number;
  readonly atMs: number;
}

/** Consecutive lines of a series. `last` is an upper bound for the position of the last line. */
export interface Block {
  readonly first: Position;
  readonly last: Position;
  /** Reads the lines. Returns null if their segment has been deleted meanwhile. */
  lines(isForward: boolean): Promise<Iterable<string> | null>;
}

export interface SegmentLimits {
  readonly bytes: number;
  readonly spanMs: number;
}

interface Segment {
  readonly path: string;
  readonly first: Position;
  last: Position;
  bytes: number;
}

type Line = Position & { readonly text: string };

const DISK_BLOCK_BYTES = 4096;
/** The tolerance for file modification times, which come from a coarser clock than record times. */
const MTIME_SLACK_MS = 20;

const onDisk = (bytes: number): number => Math.ceil(bytes / DISK_BLOCK_BYTES) * DISK_BLOCK_BYTES;

export const lineOf = ({ sequence, atMs }: Position, fields: readonly unknown[]): Line => ({
  sequence,
  atMs,
  text: `${JSON.stringify([sequence, atMs, ...fields])}\n`,
});

/** Decodes one line at a time. */
function* linesOf(content: Buffer, isForward: boolean): Generator<string> {
  for (let from = 0, to = content.length; from < to;) {
    const start = isForward ? from : content.lastIndexOf(0x0a, to - 1) + 1;
    const end = isForward ? content.indexOf(0x0a, from) : to;
    yield content.toString('utf8', start, end === -1 ? to : end);
    if (isForward) from = end === -1 ? to : end + 1;
    else to = start - 1;
  }
}

export class Series {
  /** Records up to this time may have been deleted; 0 if none were. */
  deletedUntilMs = 0;
  diskBytes = 0;
  /** The size of the queue, approximated in characters. */
  queuedBytes = 0;
  readonly #directory: string;
  readonly #suffix: string;
  readonly #segments: Segment[] = [];
  #open: Segment | null = null;
  #queue: Line[] = [];
  #dropped: (Position & { readonly count: number }) | null = null;

  constructor(directory: string, kind: string) {
    this.#directory = directory;
    this.#suffix = `.${kind}`;
  }

  /**
   * When the oldest segment ends; infinite if there is none. A segment that a wrong clock dated in the future counts
   * as ending with the next one, so that it does not hold up the expiry of all later segments.
   */
  oldestEndMs(nowMs: number): number {
    return (
      this.#segments.find(({ last }) => last.atMs <= nowMs + STEP_MS)?.last.atMs ?? Number.POSITIVE_INFINITY
    );
  }

  get lastSequence(): number {
    return this.#segments.at(-1)?.last.sequence ?? 0;
  }

  /**
   * @param names the names of the files in the series' directory
   * @param spanMs the longest time that a segment covers
   */
  async load(names: readonly string[], spanMs: number): Promise<void> {
    for (const name of names.filter((each) => each.endsWith(this.#suffix)).sort()) {
      const [sequence = Number.NaN, atMs = Number.NaN] = name.split(/[-.]/, 2).map(Number);
      if (!Number.isSafeInteger(sequence) || !Number.isSafeInteger(atMs)) continue;
      const path = join(this.#directory, name);
      const { size, mtimeMs } = await stat(path);
      // A file that seems older than its first record was written while the system clock was behind.
      const isMisdated = mtimeMs < atMs - STEP_MS;
      const lastMs = Math.max(atMs, Math.ceil(isMisdated ? atMs + spanMs : mtimeMs) + MTIME_SLACK_MS);
      const previous = this.#segments.at(-1);
      if (previous) previous.last = { ...previous.last, sequence: sequence - 1 };
      const last = { sequence: Math.max(lastMs * 1000, sequence + size), atMs: lastMs };
      this.#segments.push({ path, first: { sequence, atMs }, last, bytes: size });
      this.diskBytes += onDisk(size);
    }
  }

  append(line: Line): void {
    this.#markDropped();
    this.#enqueue(line);
  }

  /**
   * Counts a record that was dropped instead of queued. The total is stored as a record whose only field is a number.
   */
  drop(at: Position): void {
    this.#dropped = { ...at, count: (this.#dropped?.count ?? 0) + 1 };
  }

  /** Returns everything appended so far, oldest first. Later changes to the series do not affect the result. */
  blocks(): Block[] {
    const blocks: Block[] = this.#segments.map(({ path, first, last, bytes }) => ({
      first,
      last,
      lines: (isForward) =>
        readFile(path).then(
          (content) => linesOf(content.subarray(0, bytes), isForward),
          (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? null : ['unreadable']),
        ),
    }));
    const lines = [...this.#queue, ...(this.#dropped ? [lineOf(this.#dropped, [this.#dropped.count])] : [])];
    const first = lines[0];
    const last = lines.at(-1);
    const read = async (isForward: boolean) =>
      (isForward ? lines : lines.toReversed()).values().map(({ text }) => text.slice(0, -1));
    if (first && last) blocks.push({ first, last, lines: read });
    return blocks;
  }

  /**
   * Writes the queued lines. If a write throws, the unwritten lines stay queued. A call must not overlap with another
   * call or with `evict`.
   */
  async write(limits: SegmentLimits): Promise<void> {
    for (let left = this.#queue.length; left > 0;) left -= await this.#writeSome(limits);
    this.#markDropped();
  }

  /** Deletes the oldest segment. */
  async evict(nowMs: number): Promise<void> {
    const endMs = Math.min(this.oldestEndMs(nowMs), nowMs + STEP_MS);
    const segment = this.#segments.shift();
    if (segment === undefined) return;
    if (segment === this.#open) this.#open = null;
    this.diskBytes -= onDisk(segment.bytes);
    this.deletedUntilMs = Math.max(this.deletedUntilMs, endMs);
    await rm(segment.path, { force: true });
  }

  #enqueue(line: Line): void {
    this.#queue.push(line);
    this.queuedBytes += line.text.length;
  }

  #markDropped(): void {
    if (this.#dropped !== null) this.#enqueue(lineOf(this.#dropped, [this.#dropped.count]));
    this.#dropped = null;
  }

  /** @returns the number of lines written */
  async #writeSome(limits: SegmentLimits): Promise<number> {
    const segment = this.#segmentFor(this.#queue[0] as Line, limits);
    let { last } = segment;
    let text = '';
    let count = 0;
    for (const line of this.#queue) {
      // Timestamps never decrease within a segment, so its first and last lines give its time range.
      if (count > 0 && (segment.bytes + text.length >= limits.bytes || line.atMs < last.atMs)) break;
      text += line.text;
      last = line;
      count += 1;
    }
    const bytes = Buffer.from(text);
    try {
      await appendFile(segment.path, bytes, { mode: 0o600 });
    } catch (error) {
      this.#open = null;
      const undo = segment.bytes === 0 ? rm(segment.path) : truncate(segment.path, segment.bytes);
      await undo.catch(() => undefined);
      throw error;
    }
    if (segment !== this.#open) this.#segments.push(segment);
    this.#open = segment;
    this.diskBytes += onDisk(segment.bytes + bytes.length) - onDisk(segment.bytes);
    segment.bytes += bytes.length;
    segment.last = { sequence: last.sequence, atMs: last.atMs };
    this.#queue = this.#queue.slice(count);
    this.queuedBytes -= text.length;
    return count;
  }

  #segmentFor({ sequence, atMs }: Position, limits: SegmentLimits): Segment {
    const open = this.#open;
    if (open && open.bytes < limits.bytes && atMs >= open.last.atMs && atMs < open.first.atMs + limits.spanMs)
      return open;
    const name = `${String(sequence).padStart(16, '0')}-${atMs}${this.#suffix}`;
    const first = { sequence, atMs };
    return { path: join(this.#directory, name), first, last: first, bytes: 0 };
  }
}
