/**
 * Builds a valid log from the intact part of a damaged one. The result may lack entries that this node acknowledged.
 * It is therefore safe only for founding a new cluster (`fsched recover`), or for a node that abstains until the other
 * members have replicated the rest to it (`consensus/lost-log.ts`).
 */

import { rm } from 'node:fs/promises';
import { Level } from 'level';
import { orNull } from '../../base/lib/or-null.ts';
import { MalformedError } from '../consensus/byte-buffer.ts';
import { ORIGIN } from '../consensus/configuration.ts';
import { LogStoreError } from '../consensus/log-store.ts';
import type { HardState, NodeId, Snapshot } from '../consensus/types.ts';
import { openLevelLogStore } from './level-log-store.ts';
import { damaged, openFailure } from './log-errors.ts';
import {
  BASE_KEY,
  type Database,
  entryKey,
  HEAD_KEY,
  IMAGE_END,
  IMAGE_PREFIX,
  imageKey,
  LOG_END,
  LOG_PREFIX,
  readFeatureLevel,
} from './log-keys.ts';
import { LogMark, type Progress } from './log-mark.ts';
import {
  type Base,
  decodeBase,
  decodeHead,
  encodeBase,
  encodeHead,
  entryOf,
  type Head,
  unseal,
} from './log-records.ts';

export interface Salvage {
  /** A description of the damage. */
  readonly why: string;
  /** Index of the last surviving entry, or 0 if none survived. */
  readonly lastIndex: number;
  /** Index of the last entry before the damage, or null if unknown. */
  readonly hadIndex: number | null;
  /** The node's term before the damage. Null if the term, and therefore the node's vote, is unknown. */
  readonly promisedTerm: number | null;
  /** The voters of the newest readable configuration. Empty if none is readable. */
  readonly voters: readonly NodeId[];
}

type Rest = Pick<Head, 'lastIndex' | 'lastCheck'> & Pick<Salvage, 'voters'>;

/** @throws LogStoreError LOCKED while a node has the log open */
export async function assertUnused(directory: string): Promise<void> {
  const database = new Level(directory);
  try {
    await database.open();
  } catch (error) {
    const failure = openFailure(directory, error);
    if (failure.code === 'LOCKED') throw failure;
  }
  await database.close();
}

/**
 * Rebuilds a damaged log from its intact part. Returns null and changes nothing if the log is intact.
 * @throws LogStoreError if the log cannot be rebuilt at all
 */
export async function salvageLog(directory: string): Promise<Salvage | null> {
  try {
    await using store = await openLevelLogStore({ directory });
    const { image } = await store.load();
    for (let number = 0; number < (image?.chunks ?? 0); number += 1) {
      if ((await store.readChunk(image?.at.index ?? 0, number)) === null)
        throw damaged(directory, 'its snapshot is incomplete');
    }
    return null;
  } catch (error) {
    if (!(error instanceof LogStoreError) || error.code !== 'DAMAGED') throw error;
    return rebuild(directory, error.message);
  }
}

async function rebuild(directory: string, why: string): Promise<Salvage> {
  const database = await openAnyhow(directory);
  try {
    if ((await readFeatureLevel(database)) === null) throw damaged(directory, 'nothing is left of it');
    const marked = await LogMark.read(`${directory}.mark`).catch(() => null);
    const head = await read<Head | null>(database, HEAD_KEY, decodeHead, null);
    const { lastIndex, lastCheck, voters } = await cutOff(database);
    const sequence = Math.max(marked?.sequence ?? 0, head?.sequence ?? 0) + 1;
    const hardState = newest([marked, head], lastIndex);
    const next: Head = { sequence, lastIndex, lastCheck, hardState };
    await database.put(HEAD_KEY, encodeHead(next), { sync: true });
    await rm(`${directory}.mark`, { force: true });
    await (await LogMark.open(`${directory}.mark`, next)).close();
    const had = Math.max(marked?.lastIndex ?? 0, head?.lastIndex ?? 0);
    const promisedTerm = marked === null ? null : hardState.term;
    return { why, lastIndex, hadIndex: had > 0 ? had : null, promisedTerm, voters };
  } finally {
    await database.close();
  }
}

/** Deletes everything from the first damaged record onwards, and returns the new end of the log. */
async function cutOff(database: Database): Promise<Rest> {
  const nothing: Base = { base: ORIGIN, check: 0, image: null };
  const begins = await read<Base>(database, BASE_KEY, decodeBase, nothing);
  let voters = begins?.base.configuration.configuration.voters ?? [];
  if (begins === null || !(await holdsImage(database, begins.image))) {
    for (const [gte, lt] of [
      [LOG_PREFIX, LOG_END],
      [IMAGE_PREFIX, IMAGE_END],
    ] as const)
      await database.clear({ gte, lt });
    await database.del(BASE_KEY);
    return { lastIndex: 0, lastCheck: 0, voters };
  }
  let lastIndex = begins.base.index;
  let lastCheck = begins.check;
  for await (const [key, record] of database.iterator({ gte: entryKey(lastIndex + 1), lt: LOG_END })) {
    if (key !== entryKey(lastIndex + 1)) break;
    try {
      const { entry, check } = entryOf(record, lastCheck);
      lastCheck = check;
      if (entry.kind === 'configuration') voters = entry.configuration.voters;
    } catch (error) {
      if (error instanceof MalformedError) break;
      throw error;
    }
    lastIndex += 1;
  }
  const { image } = begins;
  if (image === null || lastIndex >= image.at.index) {
    await database.clear({ gte: entryKey(lastIndex + 1), lt: LOG_END });
    return { lastIndex, lastCheck, voters };
  }
  // The snapshot is newer than the last surviving entry, so it replaces the whole log.
  await database.clear({ gte: LOG_PREFIX, lt: LOG_END });
  await database.put(BASE_KEY, encodeBase({ base: image.at, check: 0, image }));
  return { lastIndex: image.at.index, lastCheck: 0, voters: image.at.configuration.configuration.voters };
}

async function holdsImage(database: Database, image: Snapshot | null): Promise<boolean> {
  for (let number = 0; number < (image?.chunks ?? 0); number += 1) {
    const key = imageKey(image?.at.index ?? 0, number);
    if ((await read<Uint8Array | null>(database, key, unseal, null)) === null) return false;
  }
  return true;
}

/** Opens the database. If LevelDB's own metadata is corrupt, it is first rebuilt from the remaining files. */
async function openAnyhow(directory: string): Promise<Database> {
  const open = async (): Promise<Database> => {
    const database: Database = new Level(directory, { keyEncoding: 'utf8', valueEncoding: 'view' });
    await database.open();
    return database;
  };
  try {
    return await open();
  } catch {
    // In Node.js, `level` is classic-level, which has `repair`. The types of `level` omit it.
    await (Level as unknown as { repair(directory: string): Promise<void> }).repair(directory);
    return open();
  }
}

/** Returns `missing` if the key is absent, and null if its record cannot be decoded. */
async function read<T>(
  database: Database,
  key: string,
  decode: (record: Uint8Array) => T,
  missing: T,
): Promise<T | null> {
  const record = await database.get(key);
  return orNull(() => (record === undefined ? missing : decode(record)));
}

function newest(known: readonly (Pick<Progress, 'hardState'> | null)[], lastIndex: number): HardState {
  const states = known.flatMap((each) => (each === null ? [] : [each.hardState]));
  const [latest] = states.toSorted((left, right) => right.term - left.term);
  const { term = 0, votedFor = null, commitIndex = 0 } = latest ?? {};
  return { term, votedFor, commitIndex: Math.min(commitIndex, lastIndex) };
}
