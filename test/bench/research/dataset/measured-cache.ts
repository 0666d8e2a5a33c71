/**
 * Caches the counts of finished executions, so that an interrupted measurement can resume. Each execution has one
 * small file, named by a hash of everything that the counts depend on.
 */
import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Tools } from './curve-files.ts';
import { L1_CACHE } from './curve-files.ts';
import { type Counts, ENVIRONMENT, type Execution, STACKS } from './measure.ts';
import { GCC_FLAGS } from './toolchain.ts';

export class MeasuredCache {
  readonly #folder: string;
  readonly #tools: Tools;

  /** @param options.folder the cache directory, which is created on the first write */
  constructor(options: { readonly folder: string }, { tools }: { readonly tools: Tools }) {
    this.#folder = options.folder;
    this.#tools = tools;
  }

  /** Returns the cached counts, or null if the execution has not been measured yet. */
  async read(execution: Execution): Promise<Counts | null> {
    try {
      return JSON.parse(await readFile(this.#pathOf(execution), 'utf8'));
    } catch {
      // The file is missing or truncated, so the execution is measured again.
      return null;
    }
  }

  async write(execution: Execution, counts: Counts): Promise<void> {
    const path = this.#pathOf(execution);
    await mkdir(join(path, '..'), { recursive: true });
    const half = `${path}.${randomUUID()}`;
    await writeFile(half, JSON.stringify(counts));
    await rename(half, path);
  }

  #pathOf({ program, inputSize }: Execution): string {
    const { name, hash, interpreter } = program;
    // Leave the interpreter's path out of the key, because the path may vary. The tool versions identify the
    // interpreter.
    const [, ...flags] = interpreter;
    const all = [hash, flags, GCC_FLAGS, ENVIRONMENT, L1_CACHE, STACKS, this.#tools, inputSize];
    const key = createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 32);
    return join(this.#folder, name, `${key}.json`);
  }
}
