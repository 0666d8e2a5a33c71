/** What backups and restores do with a restic repository. `catalog.ts` has its layout. */
import { basename, dirname } from 'node:path';
import type { RepositoryCredentials } from '../../../../protocols/schema/backup-plan.ts';
import type { Secret } from '../../../../protocols/schema/secret.ts';
import { type Catalog, catalogOf, type Part, type SavedFile, type Snapshot, tagsOf } from './catalog.ts';
import { type Restic, type ResticCall, SILENCE_MS, textOf } from './restic.ts';
import { ResticError } from './restic-error.ts';

const MISSING = /unable to open config file.*(?:no such file|does not exist)|repository does not exist/i;
const FORGOTTEN_AT_ONCE = 1000;
const CHECKED_PARTS = 32;

export const secretsOf = (credentials: RepositoryCredentials): Secret[] =>
  Object.entries(credentials).map(([name, value]) => ({ name, value: Buffer.from(value) }));

export const credentialsIn = (secrets: readonly Secret[]): RepositoryCredentials => ({
  password: '',
  ...Object.fromEntries(secrets.map(({ name, value }) => [name, Buffer.from(value).toString()])),
});

export type BackupRepository = Pick<Repository, keyof Repository>;

/** Reads take no lock, so they work with read-only credentials, and while a dead master's lock remains. */
export class Repository {
  readonly #restic: Restic;

  constructor(restic: Restic) {
    this.#restic = restic;
  }

  /** Null if there is no repository. */
  async id(): Promise<string | null> {
    try {
      const config = await textOf(
        this.#restic(['cat', 'config', '--no-lock'], { silenceMs: SILENCE_MS.opening }),
      );
      return String(JSON.parse(config).id);
    } catch (error) {
      // biome-ignore lint/plugin: The message is restic's.
      if (error instanceof ResticError && MISSING.test(error.message)) return null;
      throw error;
    }
  }

  async create(): Promise<void> {
    await textOf(this.#restic(['init'], { silenceMs: SILENCE_MS.opening }));
  }

  async #snapshots(): Promise<Snapshot[]> {
    return JSON.parse(await textOf(this.#restic(['snapshots', '--json', '--no-lock']))) ?? [];
  }

  /** Whether the catalog lacks a snapshot because its file is damaged. restic skips such a file, and succeeds. */
  async hasUnreadableSnapshot(): Promise<boolean> {
    const files = (await textOf(this.#restic(['list', 'snapshots', '--no-lock']))).match(/^\w{64}$/gm) ?? [];
    const readable = new Set((await this.#snapshots()).map(({ id }) => id));
    return files.some((id) => !readable.has(id));
  }

  async catalog(): Promise<Catalog> {
    const catalog = catalogOf(await this.#snapshots());
    if (catalog === null)
      throw new ResticError('a later release has written to the repository: upgrade fsched');
    return catalog;
  }

  /** Removes the locks of processes that have died. restic knows that at once on their machine, and elsewhere after 30 minutes. */
  async unlock(): Promise<void> {
    await textOf(this.#restic(['unlock']));
  }

  /** Saves nothing if `input` throws. */
  saveStream(backup: string, part: Part, file: string, input: AsyncIterable<Uint8Array>): Promise<SavedFile> {
    return this.#save([...saving(backup, part), '--stdin', '--stdin-filename'], file, { input });
  }

  saveFile(backup: string, part: Part, path: string): Promise<SavedFile> {
    return this.#save(saving(backup, part), basename(path), { cwd: dirname(path) });
  }

  async #save(words: readonly string[], file: string, call: ResticCall): Promise<SavedFile> {
    const summary = (await textOf(this.#restic([...words, file], call))).trim().split('\n').at(-1);
    return { snapshot: String(JSON.parse(summary ?? '').snapshot_id), file };
  }

  /** restic verifies each piece, and the stream throws unless it is complete. */
  read(snapshot: string, file: string): AsyncIterable<Uint8Array> {
    return this.#restic(['dump', '--no-lock', snapshot, `/${file}`]);
  }

  /** Reads a file to its end, as a restore on a new machine would. @throws unless that works */
  async verify({ snapshot, file }: SavedFile): Promise<void> {
    for await (const _ of this.#restic(['dump', '--no-lock', snapshot, `/${file}`], { skipsCache: true }));
  }

  async remove(snapshots: readonly string[]): Promise<void> {
    const call = { silenceMs: SILENCE_MS.upkeep };
    for (let at = 0; at < snapshots.length; at += FORGOTTEN_AT_ONCE)
      await textOf(this.#restic(['forget', ...snapshots.slice(at, at + FORGOTTEN_AT_ONCE)], call));
    if (snapshots.length > 0) await textOf(this.#restic(['prune'], call));
  }

  /**
   * Checks the structure of all backups, and a part of their data.
   * @param turn selects the part
   */
  async check(turn: number | 'all'): Promise<void> {
    const subset =
      turn === 'all' ? '--read-data' : `--read-data-subset=${(turn % CHECKED_PARTS) + 1}/${CHECKED_PARTS}`;
    await textOf(this.#restic(['check', subset], { silenceMs: SILENCE_MS.upkeep, skipsCache: true }));
  }
}

const saving = (backup: string, part: Part): string[] => [
  ...['backup', '--json', '--host', 'fsched'],
  ...tagsOf(backup, part).flatMap((tag) => ['--tag', tag]),
];
