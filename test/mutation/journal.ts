/** Remembers finished steps in a file of JSON lines, so that an interrupted run can continue. */
import { hash } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

export class Journal {
  readonly #path: string | undefined;
  readonly #results = new Map<string, unknown>();

  /** Without a path, results last only as long as the process. */
  constructor(path: string | undefined) {
    this.#path = path;
    if (path === undefined || !existsSync(path)) return;
    for (const line of readFileSync(path, 'utf8').split('\n').slice(0, -1))
      this.#results.set(...(JSON.parse(line) as [string, unknown]));
  }

  /**
   * Returns the recorded result of the step, or runs the step and records its result.
   * @param inputs the step is repeated when any of these values changes
   */
  async once<T>(inputs: readonly unknown[], step: () => Promise<T>): Promise<T> {
    const key = hash('sha256', JSON.stringify(inputs));
    if (this.#results.has(key)) return this.#results.get(key) as T;
    const result = await step();
    this.#results.set(key, result);
    if (this.#path !== undefined) appendFileSync(this.#path, `${JSON.stringify([key, result])}\n`);
    return result;
  }
}
