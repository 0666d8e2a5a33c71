/** The directory of one function: its logs, statistics and requests, and a file that identifies their owner. */

import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import Type from 'typebox';
import { isValid } from '../../../protocols/schema/check.ts';
import { moment, type Value } from '../../../protocols/schema/fields.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { writeDurably } from '../../base/os/durable-file.ts';
import { Series } from './series.ts';

const OWNER_FILE = 'function.json';

const Owner = Type.Object({
  tenant: Type.String(),
  name: Type.String(),
  taskIds: Type.Array(Type.String()),
  deletedUntilMs: Type.Object({
    logs: moment(),
    stats: moment(),
    requests: Type.Optional(moment()),
    preferred: Type.Optional(moment()),
  }),
});

function parseOwner(text: string): Value<typeof Owner> | null {
  const owner: unknown = orNull(() => JSON.parse(text));
  return isValid(Owner, owner) ? owner : null;
}

/** Requests have their own limits in memory and on disk, so that visitors cannot displace a function's output. */
export type Budget = 'output' | 'requests';

export class FunctionFiles {
  readonly tenant: string;
  readonly name: string;
  readonly logs: Series;
  readonly stats: Series;
  readonly requests: Series;
  /** The failed and the slow requests. They are apart from `requests`, so that those cannot displace them. */
  readonly preferred: Series;
  /** The task ids of the function's versions, as last seen. Unlike names, task ids are never reused. */
  taskIds: readonly string[] = [];
  /** Whether the function has been deleted. */
  isDeleted = false;
  readonly #directory: string;
  #saved = '';

  constructor(directory: string, { tenant, name }: { readonly tenant: string; readonly name: string }) {
    this.#directory = directory;
    this.tenant = tenant;
    this.name = name;
    this.logs = new Series(directory, 'logs');
    this.stats = new Series(directory, 'stats');
    this.requests = new Series(directory, 'requests');
    this.preferred = new Series(directory, 'preferred');
  }

  /** Loads a directory. Returns null if it has no owner, as after a crash during its creation or deletion. */
  static async load(directory: string, spanMs: number): Promise<FunctionFiles | null> {
    const names = await readdir(directory);
    const text = names.includes(OWNER_FILE) ? await readFile(join(directory, OWNER_FILE), 'utf8') : '';
    const owner = parseOwner(text);
    if (owner === null) return null;
    const files = new FunctionFiles(directory, owner);
    files.#saved = text;
    files.taskIds = owner.taskIds;
    for (const kind of ['logs', 'stats', 'requests', 'preferred'] as const) {
      files[kind].deletedUntilMs = owner.deletedUntilMs[kind] ?? 0;
      await files[kind].load(names, spanMs);
    }
    return files;
  }

  get series(): readonly Series[] {
    return [this.logs, this.stats, this.requests, this.preferred];
  }

  budgetOf(series: Series): Budget {
    return series === this.logs || series === this.stats ? 'output' : 'requests';
  }

  /** Creates the directory and its owner file, or updates the file if it is out of date. */
  async saveOwner(): Promise<void> {
    const { tenant, name, taskIds, logs, stats, requests, preferred } = this;
    const deletedUntilMs = {
      logs: logs.deletedUntilMs,
      stats: stats.deletedUntilMs,
      requests: requests.deletedUntilMs,
      preferred: preferred.deletedUntilMs,
    };
    const text = JSON.stringify({ tenant, name, taskIds, deletedUntilMs });
    if (text !== this.#saved) await writeDurably(join(this.#directory, OWNER_FILE), text);
    this.#saved = text;
  }

  /** Makes the next save rewrite the owner file. Call it after a failed write, since the directory may be gone. */
  forgetSaved(): void {
    this.#saved = '';
  }

  remove(): Promise<void> {
    return rm(this.#directory, { recursive: true, force: true });
  }
}
