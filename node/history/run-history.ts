/** Reads runs for the API and the master. */
import type { Tables } from '../state/tables.ts';
import type { RunLookup, RunLookupResult } from './lookup.ts';

export class RunHistory implements RunLookup {
  readonly #tables: Tables;

  constructor({ tables }: { readonly tables: Tables }) {
    this.#tables = tables;
  }

  async find(id: string): Promise<RunLookupResult> {
    const run = this.#tables.run(id);
    return run ? { status: 'found', run } : { status: 'unknown' };
  }

  findMany(ids: readonly string[]): Promise<RunLookupResult[]> {
    return Promise.all(ids.map((id) => this.find(id)));
  }
}
