/** Persists the record of how far a damaged log had been acknowledged (`lost-log.ts`). */

import { MalformedError } from './byte-buffer.ts';
import { decodeLost, encodeLost } from './codec.ts';
import type { LostLog } from './core-state.ts';
import { type LogStore, LogStoreError } from './log-store.ts';

const NAME = 'lost';

/** Loads the record, or returns null if there is none. Throws `LogStoreError` if it cannot be read. */
export async function loadLost(store: Pick<LogStore, 'get'>): Promise<LostLog | null> {
  const bytes = await store.get(NAME);
  if (bytes === null) return null;
  const lost = decodeLost(bytes);
  if (lost.ok) return lost.value;
  const message = "the record of this node's damaged log is also damaged";
  throw new LogStoreError('DAMAGED', message, { cause: new MalformedError(lost.error.message) });
}

/** Saves the record. Pass null to delete it once no entries are missing, or the missing entries no longer matter. */
export const saveLost = (store: Pick<LogStore, 'put'>, lost: LostLog | null): Promise<void> =>
  store.put(NAME, lost && encodeLost(lost));
