/** Migrates logs of formats 1 and 2, which had no checksums and no snapshots: entries, `hard`, and bare values. */

import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import { MalformedError } from '../consensus/byte-buffer.ts';
import { decodeEntry, decodeHardState } from '../consensus/codec.ts';
import { INITIAL_HARD_STATE, LogStoreError } from '../consensus/log-store.ts';
import type { Entry } from '../consensus/types.ts';
import { decodeCommand } from '../state/commands.ts';
import {
  type Database,
  entryKey,
  FORMAT,
  FORMAT_KEY,
  HEAD_KEY,
  type Operation,
  VALUE_PREFIX,
} from './log-keys.ts';
import { encodeHead, recordOf, seal } from './log-records.ts';

const HARD_STATE_KEY = 'hard';

/** @throws LogStoreError FOREIGN for a record that cannot be converted, before anything is written */
export async function upgradeFormat1(database: Database): Promise<void> {
  const { convertRecord } = await import('./log-format-1.ts');
  await upgradeFormat2(database, (key, bytes) => {
    try {
      return convertRecord(key, bytes);
    } catch (cause) {
      const problem = `record ${key}: ${cause instanceof Error ? cause.message : String(cause)}`;
      throw new LogStoreError(
        'FOREIGN',
        `cannot migrate the log in ${database.location} (${problem}); it is unchanged: start the previous version, or ${MOVE_AWAY} and rejoin the cluster`,
        { cause },
      );
    }
  });
}

/**
 * Migrates in one batch, so a crash leaves either the old log or the new one.
 * @throws MalformedError if the old log has gaps
 */
export async function upgradeFormat2(
  database: Database,
  convert = (_key: string, bytes: Uint8Array): Uint8Array => bytes,
): Promise<void> {
  const operations: Operation[] = [];
  let lastIndex = 0;
  let lastCheck = 0;
  let hardState = INITIAL_HARD_STATE;
  for await (const [key, stored] of database.iterator()) {
    if (key === FORMAT_KEY) continue;
    const bytes = convert(key, stored);
    if (key === HARD_STATE_KEY) {
      const read = decodeHardState(bytes);
      if (!read.ok) throw new MalformedError(`the hard state: ${read.error.message}`);
      hardState = read.value;
      operations.push({ type: 'del', key });
    } else if (key.startsWith(VALUE_PREFIX)) {
      operations.push({ type: 'put', key, value: seal(bytes) });
    } else {
      const entry = decodeEntry(bytes);
      if (!entry.ok) throw new MalformedError(`${key}: ${entry.error.message}`);
      if (key !== entryKey(entry.value.index) || entry.value.index !== lastIndex + 1)
        throw new MalformedError(`${key} does not follow entry ${lastIndex}`);
      const { record, check } = recordOf(withReadableCommand(entry.value), lastCheck);
      operations.push({ type: 'put', key, value: record });
      [lastIndex, lastCheck] = [entry.value.index, check];
    }
  }
  const head = encodeHead({ sequence: 0, lastIndex, lastCheck, hardState });
  operations.push({ type: 'put', key: HEAD_KEY, value: head });
  operations.push({ type: 'put', key: FORMAT_KEY, value: new TextEncoder().encode(FORMAT) });
  await database.batch(operations, { sync: true });
}

/**
 * Early commands of format 2 have no `secrets` field and would be skipped on replay. This relabels them as format 1,
 * whose decoder adds the field.
 */
function withReadableCommand(entry: Entry): Entry {
  if (entry.kind !== 'command' || entry.data[0] !== 2 || decodeCommand(entry.data) !== null) return entry;
  const data = entry.data.with(0, 1);
  return decodeCommand(data) === null ? entry : { ...entry, data };
}
