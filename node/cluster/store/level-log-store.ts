/**
 * The Raft log on disk, stored in LevelDB under the keys of `log-keys.ts`.
 *
 * Each write is one batch with `sync: true`. LevelDB appends it to its write-ahead log with a checksum and calls
 * fdatasync before it responds, so a batch is atomic across a crash. LevelDB does not report other data loss, which is
 * detected by `log-mark.ts` and by the checksums of the entries.
 */

import { mkdir, readdir } from 'node:fs/promises';
import { Level } from 'level';
import { BASE_LEVEL, SUPPORTED_LEVEL, upgradeAdvice } from '../../../protocols/schema/features.ts';
import { Mutex } from '../../base/lib/mutex.ts';
import { lacksDescriptors } from '../../base/os/open-files.ts';
import { MalformedError } from '../consensus/byte-buffer.ts';
import { ORIGIN } from '../consensus/configuration.ts';
import {
  INITIAL_HARD_STATE,
  type LogStart,
  type LogStore,
  LogStoreError,
  type LogWrite,
  type StoredLog,
} from '../consensus/log-store.ts';
import type { Entry } from '../consensus/types.ts';
import { damaged, foreign, openFailure, outOfDescriptors, storeFailure } from './log-errors.ts';
import {
  BASE_KEY,
  type Database,
  entryKey,
  FORMAT_KEY,
  formatAt,
  HEAD_KEY,
  IMAGE_END,
  IMAGE_PREFIX,
  imageKey,
  LOG_END,
  LOG_PREFIX,
  type Operation,
  readFeatureLevel,
  VALUE_PREFIX,
} from './log-keys.ts';
import { LogMark } from './log-mark.ts';
import {
  type Base,
  checkOf,
  decodeBase,
  decodeHead,
  encodeBase,
  encodeHead,
  entryOf,
  type Head,
  recordOf,
  seal,
  termOf,
  unseal,
} from './log-records.ts';
import { upgradeFormat1, upgradeFormat2 } from './log-upgrade.ts';

/** Number of keys deleted per batch. */
const DELETED_AT_ONCE = 2_000;

/**
 * LevelDB skips a write-ahead log that it cannot open, and then deletes it. So it is opened only with several times the
 * descriptors that it needs, of which other threads may take some meanwhile.
 */
const DESCRIPTORS_TO_OPEN = 32;

const NOTHING: Head = { sequence: 0, lastIndex: 0, lastCheck: 0, hardState: INITIAL_HARD_STATE };
const FROM_THE_FIRST: Base = { base: ORIGIN, check: 0, image: null };

export interface LevelLogStoreOptions {
  /**
   * The log's directory. It is created if missing, and must contain nothing else. The mark file is stored next to it
   * as `DIRECTORY.mark`.
   */
  readonly directory: string;
}

/** @throws LogStoreError LOCKED, FOREIGN, DAMAGED, FULL, DESCRIPTORS or DISK */
export async function openLevelLogStore({ directory }: LevelLogStoreOptions): Promise<LogStore> {
  await refuseForeign(directory);
  if (lacksDescriptors(DESCRIPTORS_TO_OPEN)) throw outOfDescriptors(directory);
  const database: Database = new Level(directory, { keyEncoding: 'utf8', valueEncoding: 'view' });
  try {
    await database.open();
  } catch (error) {
    throw openFailure(directory, error);
  }
  try {
    const isNew = await checkFormat(database, directory);
    const head = await readRecord(database, HEAD_KEY, decodeHead, NOTHING);
    const marked = await LogMark.read(`${directory}.mark`);
    if (marked !== null && marked.sequence > head.sequence) {
      const end = isNew ? 'it is empty' : `it ends at entry ${head.lastIndex}`;
      throw damaged(directory, `${end}, and once had ${marked.lastIndex}`);
    }
    if (marked === null && head.sequence > 0) throw damaged(directory, `${directory}.mark is missing`);
    const mark = await LogMark.open(`${directory}.mark`, head);
    const base = await readRecord(database, BASE_KEY, decodeBase, FROM_THE_FIRST);
    return new LevelLogStore({ database, directory, mark, head, base });
  } catch (error) {
    await database.close();
    throw error instanceof MalformedError
      ? damaged(directory, error.message, error)
      : storeFailure(directory, error);
  }
}

async function refuseForeign(directory: string): Promise<void> {
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const names = await readdir(directory);
    // LevelDB creates CURRENT last, so a crash during the first start can leave only LOCK and LOG.
    const foreignFiles = names.filter(
      (name) => !/^(CURRENT|LOCK|LOG|LOG\.old|MANIFEST-\d+|\d+\.(log|ldb|sst|dbtmp)|lost)$/.test(name),
    );
    if (foreignFiles.length > 0) throw foreign(directory, `${foreignFiles[0]} doesn't belong there`);
  } catch (error) {
    throw storeFailure(directory, error);
  }
}

/** Checks the stored format and migrates older ones. @returns whether the database is new */
async function checkFormat(database: Database, directory: string): Promise<boolean> {
  const level = await readFeatureLevel(database);
  if (level !== null && level > SUPPORTED_LEVEL)
    throw new LogStoreError('FOREIGN', `cannot open ${directory}: ${upgradeAdvice(SUPPORTED_LEVEL, level)}`);
  if (level !== null) return false;
  const format = await database.get(FORMAT_KEY);
  const found = format === undefined ? null : new TextDecoder().decode(format);
  if (found === 'fsched-log-1') {
    await upgradeFormat1(database);
    return false;
  }
  if (found === 'fsched-log-2') {
    await upgradeFormat2(database);
    return false;
  }
  if (found !== null) throw foreign(directory, `it has the format ${JSON.stringify(found.slice(0, 40))}`);
  for await (const key of database.keys({ limit: 1 })) {
    throw foreign(
      directory,
      `it is another program's database, with the key ${JSON.stringify(key.slice(0, 40))}`,
    );
  }
  await database.put(FORMAT_KEY, formatAt(BASE_LEVEL), { sync: true });
  return true;
}

/** @throws MalformedError that names the record */
async function readRecord<T>(
  database: Database,
  key: string,
  read: (record: Uint8Array) => T,
  missing: T,
): Promise<T> {
  const record = await database.get(key);
  try {
    return record === undefined ? missing : read(record);
  } catch (cause) {
    throw cause instanceof MalformedError ? new MalformedError(`${key}: ${cause.message}`, { cause }) : cause;
  }
}

interface Opened {
  readonly database: Database;
  readonly directory: string;
  readonly mark: LogMark;
  readonly head: Head;
  readonly base: Base;
}

class LevelLogStore implements LogStore {
  readonly #database: Database;
  readonly #directory: string;
  readonly #mark: LogMark;
  /** Serializes writes. LevelDB runs batches on several threads, so concurrent batches could be reordered. */
  readonly #turns = new Mutex();
  #head: Head;
  #base: Base;
  #closed = false;
  #pruning: Promise<void> = Promise.resolve();
  /**
   * The error of a failed write. Such a write can leave a torn record that would hide later records, so nothing more
   * is written until the store is reopened.
   */
  #failure: unknown = null;

  constructor({ database, directory, mark, head, base }: Opened) {
    this.#database = database;
    this.#directory = directory;
    this.#mark = mark;
    this.#head = head;
    this.#base = base;
  }

  load(): Promise<StoredLog> {
    return this.#inTurn(async () => {
      const { base, image } = this.#base;
      const entries: Entry[] = [];
      let index = base.index;
      let check = this.#base.check;
      const range = { gte: entryKey(base.index + 1), lt: LOG_END };
      for await (const [key, record] of this.#database.iterator(range)) {
        if (key !== entryKey(index + 1)) throw this.#damaged(`${key} does not follow entry ${index}`);
        const read = orDamaged(
          () => entryOf(record, check),
          (message) => this.#damaged(`${key}: ${message}`),
        );
        entries.push(read.entry);
        index += 1;
        check = read.check;
      }
      const { lastIndex, lastCheck, hardState } = this.#head;
      if (index !== lastIndex || check !== lastCheck)
        throw this.#damaged(`it ends at entry ${index} instead of ${lastIndex}`);
      return { hardState, base, entries, image };
    });
  }

  async write({ hardState, entries }: LogWrite): Promise<void> {
    await this.#inTurn(async () => {
      const operations: Operation[] = [];
      let { lastIndex, lastCheck } = this.#head;
      const first = entries[0];
      if (first !== undefined) lastCheck = await this.#checkAt(first.index - 1);
      for (const entry of entries) {
        const { record, check } = recordOf(entry, lastCheck);
        operations.push({ type: 'put', key: entryKey(entry.index), value: record });
        lastCheck = check;
      }
      const last = entries.at(-1)?.index ?? lastIndex;
      for (let index = last + 1; index <= lastIndex; index++)
        operations.push({ type: 'del', key: entryKey(index) });
      lastIndex = last;
      await this.#commit(operations, { hardState, lastIndex, lastCheck });
    });
  }

  async writeChunk(index: number, number: number, chunk: Uint8Array): Promise<void> {
    // Delete the chunks of any abandoned snapshot at this index, because that snapshot may have had more chunks.
    if (number === 0)
      await this.#guarded(() => this.#deleteRange(imageKey(index, 0), imageKey(index + 1, 0)));
    await this.#inTurn(() =>
      this.#batch([{ type: 'put', key: imageKey(index, number), value: seal(chunk) }], true),
    );
  }

  async begin({ image, base, hardState }: LogStart): Promise<void> {
    await this.#inTurn(async () => {
      const isHeld = base.index <= this.#head.lastIndex && (await this.#termAt(base.index)) === base.term;
      const next: Base = { base, image, check: isHeld ? await this.#checkAt(base.index) : 0 };
      const operations: Operation[] = [{ type: 'put', key: BASE_KEY, value: encodeBase(next) }];
      const head = { hardState: hardState ?? this.#head.hardState };
      if (isHeld) {
        await this.#commit(operations, { ...this.#head, ...head });
      } else {
        for await (const key of this.#database.keys({ gte: LOG_PREFIX, lt: LOG_END }))
          operations.push({ type: 'del', key });
        await this.#commit(operations, { ...head, lastIndex: base.index, lastCheck: 0 });
      }
      this.#base = next;
      this.#pruning = this.#pruning.then(() => this.#prune(next, image.at.index));
    });
  }

  async readChunk(index: number, number: number): Promise<Uint8Array | null> {
    return index < (this.#base.image?.at.index ?? 0) ? null : this.#read(imageKey(index, number));
  }

  async clear(): Promise<void> {
    await this.#inTurn(async () => {
      const operations: Operation[] = [
        { type: 'del', key: BASE_KEY },
        { type: 'put', key: FORMAT_KEY, value: formatAt(BASE_LEVEL) },
      ];
      for (const [gte, lt] of [
        [LOG_PREFIX, LOG_END],
        [IMAGE_PREFIX, IMAGE_END],
      ] as const) {
        for await (const key of this.#database.keys({ gte, lt })) operations.push({ type: 'del', key });
      }
      await this.#commit(operations, NOTHING);
      this.#base = FROM_THE_FIRST;
    });
  }

  requireFeatureLevel(level: number): Promise<void> {
    return this.#inTurn(async () => {
      const recorded = (await readFeatureLevel(this.#database)) ?? BASE_LEVEL;
      if (level > recorded) await this.#database.put(FORMAT_KEY, formatAt(level), { sync: true });
    });
  }

  get(name: string): Promise<Uint8Array | null> {
    return this.#read(VALUE_PREFIX + name);
  }

  async put(name: string, value: Uint8Array | null): Promise<void> {
    const key = VALUE_PREFIX + name;
    const operation: Operation =
      value === null ? { type: 'del', key } : { type: 'put', key, value: seal(value) };
    await this.#inTurn(() => this.#commit([operation], this.#head));
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#turns.done();
    await this.#pruning;
    await this.#mark.close();
    await this.#database.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Writes one batch, then advances the high-water mark (`log-mark.ts`). The caller must hold the write lock. */
  async #commit(operations: readonly Operation[], next: Omit<Head, 'sequence'>): Promise<void> {
    const head: Head = { ...next, sequence: this.#head.sequence + 1 };
    const batch = [...operations, { type: 'put' as const, key: HEAD_KEY, value: encodeHead(head) }];
    await this.#batch(batch, true);
    this.#head = head;
    await this.#mark.advance(head);
  }

  /** The checksum of an entry in the log, or of the base entry that precedes the log. */
  async #checkAt(index: number): Promise<number> {
    if (index === this.#head.lastIndex) return this.#head.lastCheck;
    if (index === this.#base.base.index) return this.#base.check;
    const record = await this.#database.get(entryKey(index));
    if (record === undefined) throw this.#damaged(`entry ${index} is missing`);
    return checkOf(record);
  }

  async #termAt(index: number): Promise<number | null> {
    if (index === this.#base.base.index) return this.#base.base.term;
    const record = await this.#database.get(entryKey(index));
    if (record === undefined) return null;
    return termOf(record);
  }

  /**
   * Deletes the entries and older snapshots that a snapshot replaced. This runs in the background, because appends
   * wait for `begin` to finish, and a leader steps down if its appends stall. If a crash interrupts the deletion, the
   * next snapshot deletes the rest.
   */
  async #prune(current: Base, imageIndex: number): Promise<void> {
    // Stop deleting after `clear` or another snapshot, because the same keys may then hold new data.
    const isCurrent = (): boolean => this.#base === current;
    try {
      await this.#deleteRange(LOG_PREFIX, entryKey(current.base.index + 1), isCurrent);
      await this.#deleteRange(IMAGE_PREFIX, imageKey(imageIndex, 0), isCurrent);
    } catch (error) {
      this.#failure ??= error;
    }
  }

  /**
   * Deletes a key range in small batches. Listing keys takes many turns of the event loop, so the write lock is held
   * only during each batch.
   */
  async #deleteRange(gte: string, lt: string, isWanted = (): boolean => true): Promise<void> {
    for (let from: string | undefined = gte; from !== undefined && isWanted();) {
      const keys: string[] = await this.#database.keys({ gte: from, lt, limit: DELETED_AT_ONCE }).all();
      await this.#exclusively(async () => {
        if (isWanted())
          await this.#batch(
            keys.map((key) => ({ type: 'del', key })),
            false,
          );
      });
      from = keys[DELETED_AT_ONCE - 1];
    }
  }

  async #batch(operations: Operation[], sync: boolean): Promise<void> {
    try {
      await this.#database.batch(operations, { sync });
    } catch (error) {
      this.#failure = error;
      throw error;
    }
  }

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.take(async () => {
      if (this.#failure !== null) throw this.#failure;
      return work();
    });
  }

  #read(key: string): Promise<Uint8Array | null> {
    return this.#guarded(async () => {
      const record = await this.#database.get(key);
      if (record === undefined) return null;
      return orDamaged(
        () => unseal(record),
        (message) => this.#damaged(`${key}: ${message}`),
      );
    });
  }

  #damaged(detail: string): LogStoreError {
    return damaged(this.#directory, detail);
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#guarded(() => this.#exclusively(work));
  }

  async #guarded<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed) throw new LogStoreError('CLOSED', 'the log store is closed');
    try {
      return await work();
    } catch (error) {
      throw storeFailure(this.#directory, error);
    }
  }
}

function orDamaged<T>(read: () => T, damage: (message: string) => LogStoreError): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof MalformedError ? damage(error.message) : error;
  }
}
