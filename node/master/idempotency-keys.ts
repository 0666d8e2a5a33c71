/** Maps a client's Idempotency-Key to the key in the run table, which all tenants share. */
import { createHash } from 'node:crypto';
import { dueOfKey } from '../../protocols/schema/schedule.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { Tables } from '../state/tables.ts';

export interface KeyScope {
  /** The tenant that is hashed into the key; null stores the key as it was sent. */
  readonly namespace: string | null;
  /** Whether the request could have created a run of this tenant. */
  readonly owns: (tenant: string) => boolean;
}

/** Headers are ASCII, so no client can send a key with this prefix. */
const FALLBACK_PREFIX = '§';

const digest = (namespace: string, key: string): string =>
  createHash('sha256').update(`${namespace}\n${key}`).digest('hex');

/**
 * The primary key keeps the format of stored runs, so that a retry still finds its run after an upgrade. That format can
 * collide across tenants: an operator may run any tenant's task by id, and an unhashed key may equal a hashed one. A
 * request whose primary key belongs to another tenant's run gets a fallback key.
 */
export function storedKey(
  tables: Pick<Tables, 'runWithKey'>,
  key: string | null,
  { namespace, owns }: KeyScope,
): string | null {
  if (key === null || dueOfKey(key) !== null) return key;
  const hashed = digest(namespace ?? '', key);
  const fallback = FALLBACK_PREFIX + hashed;
  const primary = namespace === null ? key : hashed;
  const holder = tables.runWithKey(primary);
  if (holder) return owns(tenantOf(holder.spec)) ? primary : fallback;
  // The run that forced the fallback may have expired since.
  return tables.runWithKey(fallback) ? fallback : primary;
}
