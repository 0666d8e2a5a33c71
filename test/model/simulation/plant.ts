/** Copies the sources that the simulator needs, plants a mutant in the copy, and runs the simulator there. */
import { execFile } from 'node:child_process';
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Mutant } from './mutants.ts';

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, '../../..');
const COPIED = ['client', 'node', 'predictor', 'protocols', 'test', 'package.json'];

/** A temporary copy of the sources, in which one mutant at a time is planted. */
export class MutantWorkspace implements AsyncDisposable {
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async open(): Promise<MutantWorkspace> {
    const directory = await mkdtemp(join(tmpdir(), 'fsched-mutants-'));
    for (const path of COPIED) await cp(join(ROOT, path), join(directory, path), { recursive: true });
    await symlink(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
    return new MutantWorkspace(directory);
  }

  /** Returns the simulator's failure output, or null if it did not find the mutant within `seeds`. */
  async hunt(mutant: Mutant, seeds: number): Promise<string | null> {
    const hostile = mutant.hostility === undefined ? [] : ['--hostile', mutant.hostility];
    const features = mutant.features === undefined ? [] : ['--features', mutant.features];
    const from = ['--from', String(mutant.from ?? 1)];
    const main = mutant.on ? ['test/model/cluster/main.ts', mutant.on] : ['test/model/simulation/main.ts'];
    await using planted = new AsyncDisposableStack();
    for (const { file, find, replace } of [mutant, ...(mutant.also ?? [])]) {
      const path = join(this.#directory, file);
      const source = await readFile(path, 'utf8');
      if (source.split(find).length !== 2) throw new Error(`${file} doesn't hold exactly once: ${find}`);
      await writeFile(path, source.split(find).join(replace));
      planted.defer(() => writeFile(path, source));
    }
    try {
      // Node runs TypeScript natively here, because tsx would double the start-up time.
      const hunt = [...main, '--seeds', String(seeds), ...from, ...hostile, ...features];
      await run(process.execPath, hunt, { cwd: this.#directory });
      return null;
    } catch (error) {
      return String((error as { stderr?: unknown }).stderr ?? error);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true });
  }
}
