/** The fetched records of one partition. It has one batch in progress at a time, which keeps their order. Pure. */
import type {
  BlockedPartition,
  KafkaTopic,
  SourceSettings,
} from '../../../../protocols/schema/event-source.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Failure } from '../types.ts';
import type { FetchedRecord } from './records.ts';

export const RETRY: BackOffRange = { firstMs: 100, longestMs: 10_000 };
/** About what fits into one event as base64. */
export const MAX_BATCH_BYTES = 4 * 1024 ** 2;

/** What the objects of a record take on the heap, besides its content. */
export const RECORD_HEAP_BYTES = 512;

export type PartitionOptions = Pick<SourceSettings, 'batchSize' | 'batchWindowMs'> &
  Pick<KafkaTopic, 'maxRetries' | 'bisect'>;

export class Partition {
  readonly index: number;
  fetchOffset: bigint;
  /** Its place in the next fetch. A broker fills a reply in order, so the partition that was served last goes last. */
  turn = 0;
  readonly #options: PartitionOptions;
  #records: FetchedRecord[] = [];
  #bytes = 0;
  /** When the oldest record arrived, or a little later. */
  #sinceMs = 0;
  #isTaken = false;
  /** Set while the first record has failed. `size` limits the next batch. */
  #retry: { attempts: number; blamed: number; atMs: number; size: number; cause: string } | null = null;
  /** Set while fetches fail. */
  #unread: { readonly attempts: number; readonly cause: string; isWaiting: boolean } | null = null;

  constructor(index: number, offset: bigint, options: PartitionOptions) {
    this.index = index;
    this.fetchOffset = offset;
    this.#options = options;
  }

  /** The offset of the first record that has not been handled. */
  get position(): bigint {
    return this.#records[0]?.offset ?? this.fetchOffset;
  }

  /** The memory that its records take. */
  get size(): number {
    return this.#bytes + RECORD_HEAP_BYTES * this.#records.length;
  }

  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Whether it waits for `retryRead`. */
  get isUnreadable(): boolean {
    return this.#unread?.isWaiting === true;
  }

  /** One batch is fetched ahead of the one in progress. */
  get wantsRecords(): boolean {
    if (this.isUnreadable) return false;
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

  /** @param failedReads the failed fetches in a row that count as a blockage */
  blocked(failedReads = 1): BlockedPartition | null {
    const failure = this.#retry ?? ((this.#unread?.attempts ?? 0) >= failedReads ? this.#unread : null);
    if (failure === null) return null;
    const { attempts, cause } = failure;
    return { partition: this.index, offset: String(this.position), attempts, error: cause.slice(0, 1000) };
  }

  /** The first record, if it has used up its retries. */
  get exhausted(): FetchedRecord | undefined {
    const { maxRetries } = this.#options;
    return maxRetries !== null && (this.#retry?.blamed ?? 0) > maxRetries ? this.#records[0] : undefined;
  }

  append(records: readonly FetchedRecord[], next: bigint, nowMs: number): void {
    if (this.#records.length === 0) this.#sinceMs = nowMs;
    if (records.length > 0) this.#records = this.#records.concat(records);
    for (const { length } of records) this.#bytes += length;
    this.fetchOffset = next;
    this.#unread = null;
  }

  /** Lets the next batch start without waiting for more records. */
  endWindow(nowMs: number): void {
    this.#sinceMs = Math.min(this.#sinceMs, nowMs - this.#options.batchWindowMs);
  }

  noteUnreadable(cause: string): void {
    this.#unread = { attempts: (this.#unread?.attempts ?? 0) + 1, cause, isWaiting: true };
  }

  retryRead(): void {
    if (this.#unread !== null) this.#unread.isWaiting = false;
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
   * Schedules a retry from the first record. With a retry limit or `bisect`, a failed call of several records is halved
   * until the failing record is known, so that only that one becomes a dead letter or blocks the partition.
   */
  fail({ ids, cause, blame }: Failure, nowMs: number): void {
    if (blame === 'nobody') return;
    const { attempts = 0, blamed = 0, size = this.#options.batchSize } = this.#retry ?? {};
    const isSplit = blame === 'call' && (this.#options.maxRetries !== null || this.#options.bisect === true);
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
