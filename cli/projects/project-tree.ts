/** Read access to the files around a project file, by paths relative to its directory. */
import { readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { decodeText } from '../../node/bundle/text.ts';
import { orNull } from '../../node/lib/or-null.ts';
import type { Inputs } from './reading.ts';

export interface ProjectTree {
  /** Whether there is a file or a directory at `path`. */
  has(path: string): boolean;
  /** The content of a file, or null if there is none. */
  text(path: string): string | null;
}

export const treeOf = ({ has, read }: Pick<Inputs, 'has' | 'read'>): ProjectTree => ({
  has,
  text(path) {
    const bytes = read(path);
    return bytes && decodeText(bytes);
  },
});

export const projectTree = (root: string): ProjectTree => ({
  has: (path) => orNull(() => statSync(resolve(root, path))) !== null,
  text(path) {
    const file = resolve(root, path);
    return orNull(() => (statSync(file).isFile() ? decodeText(readFileSync(file)) : null));
  },
});
