/** The table of arrays: applies their commands, and follows the runs of their items. */

import {
  type ArrayChunk,
  type ArrayCommand,
  type ArrayHeader,
  type ArraySpec,
  type ItemState,
  MAX_ARRAY_RETRIES,
} from '../../../protocols/schema/array.ts';
import type { StoredFile } from '../../../protocols/schema/files.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { ItemStates } from './array-items.ts';
import { type ArrayView, bytesOf, isActive, isFinished, runIdOf, stateOf } from './array-view.ts';
import { OK, STALE } from './results.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';
import type { ApplyResult } from './types.ts';

interface Entry {
  header: ArrayHeader;
  readonly items: ItemStates;
  chunks: ArrayChunk[];
  itemBytes: number;
}

const FAILURES: readonly ItemState[] = ['failed', 'timed_out', 'lost'];

export class ArrayTable implements Table {
  readonly rowTypes = ['array', 'array-chunk'] as const;
  readonly #arrays = new Map<string, Entry>();

  get isEmpty(): boolean {
    return this.#arrays.size === 0;
  }

  get(id: string): ArrayView | undefined {
    return this.#arrays.get(id);
  }

  /** Oldest first. */
  all(): readonly ArrayView[] {
    return [...this.#arrays.values()];
  }

  withKey(tenant: string, key: string | null): ArrayView | undefined {
    if (key === null) return undefined;
    return this.all().find(({ header: { spec } }) => spec.idempotencyKey === key && spec.tenant === tenant);
  }

  /** Whether an item that may still run, or be retried, has this upload as an input. */
  needsFile({ tenant, sha256 }: StoredFile): boolean {
    return this.all().some((array) => {
      const { spec } = array.header;
      const isInput = spec.template.inputs?.some((input) => 'sha256' in input && input.sha256 === sha256);
      return isInput && spec.tenant === tenant && stateOf(array) !== 'succeeded';
    });
  }

  apply(command: ArrayCommand): ApplyResult {
    if (command.type === 'array-create') return this.#create(command.array);
    const array = this.#arrays.get(command.arrayId);
    if (array === undefined) return { ok: false, code: 'NOT_FOUND' };
    const { header, items } = array;
    const update = (changes: Partial<ArrayHeader>): ApplyResult => {
      array.header = { ...header, updatedAtMs: command.atMs, ...changes };
      return OK;
    };
    switch (command.type) {
      case 'array-append': {
        const { chunk } = command;
        const uploaded = chunk.offset + chunk.items.length;
        if (header.cancelled || chunk.offset !== header.uploaded || uploaded > header.spec.size) return STALE;
        addChunk(array, chunk);
        return update({ uploaded });
      }
      case 'array-reject':
        for (const index of command.indexes ?? items.find(['pending']))
          if (items.state(index) === 'pending') items.set(index, command.state);
        return update({ error: command.error });
      case 'array-cancel':
        if (isFinished(array)) return OK;
        for (const index of items.find(['pending'])) items.set(index, 'cancelled');
        return update({ cancelled: true });
      case 'array-retry': {
        const { key, taskId, includeCancelled } = command;
        if (key !== null && header.retries.some((retry) => retry.key === key)) return OK;
        if (header.uploaded < header.spec.size || stateOf(array) === 'cancelling') return STALE;
        const indexes = items.find(includeCancelled ? [...FAILURES, 'cancelled'] : FAILURES);
        if (indexes.length === 0) return OK;
        if (header.retries.length >= MAX_ARRAY_RETRIES) return { ok: false, code: 'FULL' };
        const retries = [...header.retries, { key, count: indexes.length }];
        for (const index of indexes) items.reset(index, retries.length);
        return update({ spec: { ...header.spec, taskId }, retries, cancelled: false, error: null });
      }
      case 'array-secrets':
        if (header.spec.secrets.length === 0) return STALE;
        return update({
          spec: { ...header.spec, secrets: command.secrets },
          updatedAtMs: header.updatedAtMs,
        });
      case 'array-delete':
        if (isActive(array)) return { ok: false, code: 'IN_USE' };
        this.#arrays.delete(command.arrayId);
        return OK;
    }
  }

  #create(spec: ArraySpec): ApplyResult {
    if (this.#arrays.has(spec.id) || this.withKey(spec.tenant, spec.idempotencyKey))
      return { ok: false, code: 'EXISTS' };
    const uploaded = spec.range === null ? 0 : spec.size;
    const header = {
      spec,
      uploaded,
      cancelled: false,
      retries: [],
      error: null,
      updatedAtMs: spec.createdAtMs,
    };
    const zeros = new Uint8Array(spec.size);
    this.restore({ type: 'array', header, states: zeros, rounds: zeros });
    return OK;
  }

  /**
   * Whether a run may be created. False if its array item was cancelled, or got a run, while this run was being
   * proposed.
   */
  admits({ id, array: item, rivalOf }: RunSpec): boolean {
    if (item === undefined || rivalOf !== undefined) return true;
    const array = this.#arrays.get(item.id);
    return array?.items.state(item.index) === 'pending' && runIdOf(array, item.index) === id;
  }

  /**
   * Updates an array item to the state of its run. Speculative attempts are ignored, because the original run reports.
   */
  follow({ spec: { array: item, rivalOf }, state, finishedAtMs }: Run): void {
    const array = item && this.#arrays.get(item.id);
    if (item === undefined || array === undefined || rivalOf !== undefined) return;
    array.items.set(item.index, state === 'assigned' ? 'running' : state, { hasRun: true });
    if (finishedAtMs === null || !isFinished(array)) return;
    array.header = { ...array.header, updatedAtMs: finishedAtMs };
    if (stateOf(array) === 'succeeded') dropInputs(array);
  }

  deleteWhere(matches: (spec: ArraySpec) => boolean): void {
    for (const [id, { header }] of this.#arrays) if (matches(header.spec)) this.#arrays.delete(id);
  }

  rows(): readonly RowOf<'array' | 'array-chunk'>[] {
    return this.all().flatMap(({ header, items, chunks }) => [
      { type: 'array' as const, header, ...items.copy() },
      ...chunks.map((chunk) => ({ type: 'array-chunk' as const, arrayId: header.spec.id, chunk })),
    ]);
  }

  restore(row: RowOf<'array' | 'array-chunk'>): void {
    if (row.type === 'array') {
      this.#arrays.set(row.header.spec.id, {
        header: row.header,
        items: new ItemStates(row),
        chunks: [],
        itemBytes: 0,
      });
      return;
    }
    const array = this.#arrays.get(row.arrayId);
    if (array !== undefined) addChunk(array, row.chunk);
  }

  clear(): void {
    this.#arrays.clear();
  }

  toJSON(): unknown {
    return this.all().map(({ header, items, chunks }) => [
      header,
      Object.values(items.copy()).map((bytes) => Buffer.from(bytes).toString('base64')),
      chunks.map(({ digest }) => digest),
    ]);
  }
}

function addChunk(array: Entry, chunk: ArrayChunk): void {
  array.chunks.push(chunk);
  array.itemBytes += bytesOf(chunk.items);
}

/** Drops the parameters and secrets of a successful array, which has nothing left to retry. */
function dropInputs(array: Entry): void {
  const { spec } = array.header;
  const range = spec.range && { ...spec.range, parameters: '{}' };
  array.header = { ...array.header, spec: { ...spec, range, secrets: [] } };
  array.chunks = array.chunks.map((chunk) => ({ ...chunk, items: [] }));
  array.itemBytes = 0;
}
