/** Records which steps and test files have passed or failed on one tree, so that `.ci/run` can resume. */
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { listFiles } from './affected.ts';

/** Hashes the names, modes and contents of the files that git does not ignore. Returns null without git. */
export function hashTree(root: string): string | null {
  const files = listFiles(['ls-files', '-z', '--cached', '--others', '--exclude-standard'], root);
  if (files === null) return null;
  const hash = createHash('sha256');
  for (const file of files.sort()) {
    const path = join(root, file);
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat === undefined || stat.isDirectory()) continue;
    hash.update(`${file}\0${stat.mode}\0${stat.size}\0`);
    hash.update(stat.isSymbolicLink() ? readlinkSync(path) : readFileSync(path));
  }
  return hash.digest('hex');
}

/** A file that gets a line for each result at once, so that it survives an interruption. The last result counts. */
export class WorkRecord {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  add(name: string, hasPassed: boolean): void {
    appendFileSync(this.path, `${hasPassed ? '+' : '-'}${name}\n`);
  }

  #names(sign: string): string[] {
    const lines = existsSync(this.path) ? readFileSync(this.path, 'utf8').split('\n').slice(0, -1) : [];
    const signs = new Map(lines.map((line) => [line.slice(1), line[0]]));
    return [...signs.keys()].filter((name) => signs.get(name) === sign);
  }

  passed(): string[] {
    return this.#names('+');
  }

  failed(): string[] {
    return this.#names('-');
  }
}

/**
 * Returns the failed files of a test process that has failed.
 * @param places the files that define its failed tests. One that is not among `files` may belong to any of them.
 */
export const blame = (files: readonly string[], places: readonly string[]): readonly string[] =>
  places.length > 0 && places.every((place) => files.includes(place)) ? places : files;
