/** The fetched records of one partition. It has one batch in progress at a time, which keeps their order. Pure. */
import type { BlockedPartition, SourceSettings } from '../../../../protocols/schema/event-source.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Failure } from '../types.ts';
import type { FetchedRecord } from './records.ts';

export const RETRY: BackOffRange = { firstMs: 100, longestMs: 10_000 };
/** About what fits into one event as base64. */
export const MAX_BATCH_BYTES = 4 * 1024 ** 2;

type Options = Pick<SourceSettings, 'batchSize' | 'batchWindowMs'> & { readonly maxRetries: number | null };

export class Partition {
  readonly index: number;
  fetchOffset: bigint;
  readonly #options: Options;
  #records: FetchedRecord[] = [];
  #bytes = 0;
  /** When the oldest record arrived, or a little later. */
  #sinceMs = 0;
  #isTaken = false;
  /** Set while the first record has failed. `size` limits the next batch. */
  #retry: { attempts: number; blamed: number; atMs: number; size: number; cause: string } | null = null;

  constructor(index: number, offset: bigint, options: Options) {
    this.index = index;
    this.fetchOffset = offset;
    this.#options = options;
  }

  /** The offset of the first record that has not been handled. */
  get position(): bigint {
    return this.#records[0]?.offset ?? this.fetchOffset;
  }

  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** One batch is fetched ahead of the one in progress. */
  get wantsRecords(): boolean {
    return this.#records.length < 2 * this.#options.batchSize && this.#bytes < MAX_BATCH_BYTES;
  }

  /** When the next batch may start. */
  get dueAtMs(): number {
    const { batchSize, batchWindowMs } = this.#options;
    if (this.#isTaken || this.#records.length === 0) return Number.POSITIVE_INFINITY;
    if (this.#retry !== null) return this.#retry.atMs;
    const isFull = this.#records.length >= batchSize || this.#bytes >= MAX_BATCH_BYTES;
    return this.#sinceMs + (isFull ? 0 : batchWindowMs);
  }

  get blocked(): BlockedPartition | null {
    if (this.#retry === null) return null;
    const { attempts, cause } = this.#retry;
    return { partition: this.index, offset: String(this.position), attempts, error: cause.slice(0, 1000) };
  }

  /** The first record, if it has used up its retries. */
  get exhausted(): FetchedRecord | undefined {
    const { maxRetries } = this.#options;
    return maxRetries !== null && (this.#retry?.blamed ?? 0) > maxRetries ? this.#records[0] : undefined;
  }

  append(records: readonly FetchedRecord[], next: bigint, nowMs: number): void {
    if (this.#records.length === 0) this.#sinceMs = nowMs;
    this.#records = this.#records.concat(records);
    for (const { length } of records) this.#bytes += length;
    this.fetchOffset = next;
  }

  take(): readonly FetchedRecord[] {
    this.#isTaken = true;
    const most = this.#records.slice(0, this.#retry?.size ?? this.#options.batchSize);
    let bytes = 0;
    return most.filter(({ length }, index) => {
      bytes += length;
      return index === 0 || bytes <= MAX_BATCH_BYTES;
    });
  }

  /** Ends a batch of `count` records. Those that failed are its last ones, and they stay. */
  settle(count: number, failure: Failure | null, nowMs: number): void {
    this.advance(count - (failure?.ids.size ?? 0), nowMs);
    if (failure !== null) this.fail(failure, nowMs);
  }

  /** Drops the first records, which have been handled. */
  advance(count: number, nowMs: number): void {
    if (count === 0) return;
    for (const { length } of this.#records.splice(0, count)) this.#bytes -= length;
    this.#retry = null;
    // Partitions with a backlog take turns. A remainder has already waited for its window.
    if (this.#records.length >= this.#options.batchSize) this.#sinceMs = nowMs;
  }

  /**
   * Schedules a retry from the first record. With a retry limit, a failed call of several records is halved until the
   * failing record is known, so that only that one becomes a dead letter.
   */
  fail({ ids, cause, blame }: Failure, nowMs: number): void {
    if (blame === 'nobody') return;
    const { attempts = 0, blamed = 0, size = this.#options.batchSize } = this.#retry ?? {};
    const isSplit = blame === 'call' && this.#options.maxRetries !== null;
    this.#retry = {
      attempts: attempts + 1,
      blamed: blamed + Number(blame === 'message'),
      atMs: nowMs + backOff(RETRY, isSplit ? 0 : this.#options.maxRetries === null ? attempts : blamed),
      size: isSplit ? Math.ceil(ids.size / 2) : size,
      cause,
    };
  }

  /** Keeps the exhausted record, because its dead letter was refused. Its next failure sends the letter again. */
  keepExhausted(reason: string): void {
    if (this.#retry !== null)
      this.#retry.cause = `its dead letter was not stored: ${reason}; ${this.#retry.cause}`;
  }

  release(): void {
    this.#isTaken = false;
  }
}
