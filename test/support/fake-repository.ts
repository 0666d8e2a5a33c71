/** A restic repository in memory. `test/unit/node/cluster/recovery/repository/repository.slow.test.ts` has its contract. */
import { text } from 'node:stream/consumers';
import {
  catalogOf,
  type Part,
  type SavedFile,
  tagsOf,
} from '../../node/cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../node/cluster/recovery/repository/repository.ts';
import { failureOf } from '../../node/cluster/recovery/repository/restic-error.ts';

export class FakeRepository implements BackupRepository {
  snapshots: { id: string; time: string; tags: string[]; file: string; content: string }[] = [];
  repositoryId: string | null = null;
  /** By method. A hook runs first, and may throw or wait. */
  readonly before: Partial<Record<keyof BackupRepository, () => unknown>> = {};
  readonly calls: string[] = [];
  readonly #nowMs: () => number;
  #ids = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  async #enter(method: keyof BackupRepository) {
    this.calls.push(method);
    await this.before[method]?.();
  }

  #add(backup: string, part: Part, file: string, content: string) {
    const time = new Date(this.#nowMs()).toISOString();
    this.snapshots.push({ id: `s${++this.#ids}`, time, tags: tagsOf(backup, part), file, content });
    return { snapshot: `s${this.#ids}`, file };
  }

  id = () => this.#enter('id').then(() => this.repositoryId);
  unlock = () => this.#enter('unlock');
  readonly turns: (number | 'all')[] = [];

  check(turn: number | 'all') {
    this.turns.push(turn);
    return this.#enter('check');
  }

  async create() {
    await this.#enter('create');
    this.repositoryId = 'repository';
  }

  async catalog() {
    await this.#enter('catalog');
    return catalogOf(this.snapshots) ?? Promise.reject(new Error('a later format'));
  }

  async saveStream(backup: string, part: Part, file: string, input: AsyncIterable<Uint8Array>) {
    await this.#enter('saveStream');
    return this.#add(backup, part, file, await text(input));
  }

  async saveFile(backup: string, part: Part, path: string) {
    await this.#enter('saveFile');
    return this.#add(backup, part, path, '');
  }

  async *read(snapshot: string, file: string) {
    await this.#enter('read');
    const found = this.snapshots.find((each) => each.id === snapshot && each.file === file);
    if (found === undefined) throw new Error('no such file');
    yield Buffer.from(found.content);
  }

  /** The files that cannot be read. */
  readonly damaged = new Set<string>();
  readonly verified: string[] = [];
  isSnapshotDamaged = false;
  hasUnreadableSnapshot = async () => this.isSnapshotDamaged;

  async verify({ snapshot, file }: SavedFile) {
    await this.#enter('verify');
    this.verified.push(file);
    if (this.damaged.has(file)) throw failureOf('ciphertext verification failed', '/backups');
    if (!this.snapshots.some((each) => each.id === snapshot && each.file === file))
      throw new Error('no such file');
  }

  async remove(snapshots: readonly string[]) {
    await this.#enter('remove');
    this.snapshots = this.snapshots.filter(({ id }) => !snapshots.includes(id));
  }
}
