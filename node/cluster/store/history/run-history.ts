/**
 * Reads runs from the state store and the archive. Each method checks both in the same turn of the event loop, so it
 * cannot miss a run that is being archived.
 */
import type { Segment } from '../../../../protocols/schema/archive.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { hasHash, hashOf } from '../../state/hash-list.ts';
import type { StateStore } from '../../state/state-store.ts';
import type { RunLookup, RunLookupResult } from './lookup.ts';
import { SegmentReader, type SegmentSource } from './segment-reader.ts';

type RunIndex = ReadonlyMap<string | null, Run>;

export class RunHistory implements RunLookup {
  readonly #stateStore: StateStore;
  readonly segments: SegmentReader;
  /** Lookup indexes for each segment's runs. An index lives as long as its segment is cached. */
  readonly #indexes: Record<'ids' | 'keys', WeakMap<readonly Run[], RunIndex>> = {
    ids: new WeakMap(),
    keys: new WeakMap(),
  };

  constructor(dependencies: SegmentSource & { readonly stateStore: StateStore }) {
    this.#stateStore = dependencies.stateStore;
    this.segments = new SegmentReader(dependencies);
  }

  async find(id: string): Promise<RunLookupResult> {
    return this.#classify(id, await this.run(id));
  }

  async findMany(ids: readonly string[]): Promise<RunLookupResult[]> {
    const found = await this.#search('ids', ids);
    return ids.map((id) => this.#classify(id, found.get(id)));
  }

  /** Returns the run, or undefined if it is expired or unknown. */
  async run(id: string): Promise<Run | undefined> {
    return this.#stateStore.run(id) ?? (await this.#search('ids', [id])).get(id);
  }

  /** Looks up runs by their stored idempotency keys. A key that was never used needs no disk access. */
  withKeys(keys: readonly string[]): Promise<ReadonlyMap<string, Run>> {
    return this.#search('keys', keys);
  }

  #classify(id: string, run: Run | undefined): RunLookupResult {
    if (run !== undefined) return { status: 'found', run };
    const tenant = this.#stateStore.archive.expiredIn(id);
    return tenant === null ? { status: 'unknown' } : { status: 'expired', tenant };
  }

  #indexOf(index: 'ids' | 'keys', runs: readonly Run[]): RunIndex {
    const byName =
      this.#indexes[index].get(runs) ??
      new Map(runs.map((run) => [index === 'ids' ? run.spec.id : run.spec.idempotencyKey, run]));
    this.#indexes[index].set(runs, byName);
    return byName;
  }

  async #search(
    index: keyof Pick<Segment, 'ids' | 'keys'>,
    names: readonly string[],
  ): Promise<Map<string, Run>> {
    const found = new Map<string, Run>();
    const missing = new Map<string, number>();
    for (const name of names) {
      const run = index === 'ids' ? this.#stateStore.run(name) : this.#stateStore.runWithKey(name);
      if (run) found.set(name, run);
      else missing.set(name, hashOf(name));
    }
    let hashes = [...missing.values()];
    for (const segment of this.#stateStore.archive.segments.toReversed()) {
      if (hashes.length === 0) break;
      if (!hashes.some((hash) => hasHash(segment[index], hash))) continue;
      const byName = this.#indexOf(index, await this.segments.read(segment));
      for (const name of missing.keys()) {
        const run = byName.get(name);
        if (run === undefined) continue;
        found.set(name, run);
        missing.delete(name);
      }
      hashes = [...missing.values()];
    }
    return found;
  }
}
