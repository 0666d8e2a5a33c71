/** A hash of the replicated state. Nodes of different releases compare it, so the layout below is a fixed format. */
import { createHash } from 'node:crypto';
import type { State } from './registry.ts';
import type { Table } from './table.ts';

const sortKeys = (_key: string, value: unknown): unknown =>
  typeof value !== 'object' || value === null || Array.isArray(value)
    ? value
    : Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)));

/** A `Buffer` and a `Uint8Array` with the same content must give the same text. */
function encodeBytes(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  return original instanceof Uint8Array ? Buffer.from(original).toString('base64') : sortKeys(key, value);
}

/** Hashes the whole state. Tables that are not named here are hashed by their rows, so an empty one has no effect. */
export function fingerprintOf(state: State): string {
  const { members, tasks, profiles, runs, runTimes, models, tokens, audit, clusterKeys, ...rest } = state;
  const { versions, tenants, schedules, webhooks, files, arrays, archive, ...others } = rest;
  const parts = [
    members,
    tasks.all(),
    profiles.all(),
    [...runs.all()],
    [runTimes.all(), models],
    [tokens, audit, clusterKeys],
    versions.counters,
    ...[tenants, schedules, webhooks, files, arrays, archive].filter((table) => !table.isEmpty),
    ...versions.levelRows(),
  ];
  const hash = createHash('sha256').update(JSON.stringify(parts, sortKeys));
  for (const table of Object.values<Table>(others))
    for (const row of table.rows(versions.featureLevel)) hash.update(JSON.stringify(row, encodeBytes));
  return hash.digest('hex');
}
