/** Read access to the files around a project file, by paths relative to its directory. */
import { closeSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { decodeText } from '../../../node/code/bundle/text.ts';
import type { Inputs } from './reading.ts';

export interface ProjectTree {
  /** Whether there is a file or a directory at `path`. */
  has(path: string): boolean;
  /** Whether there is a Linux executable at `path`. */
  isElf(path: string): boolean;
  /** The content of a file, or null if there is none. */
  text(path: string): string | null;
}

export const treeOf = ({ has, isElf, read }: Pick<Inputs, 'has' | 'isElf' | 'read'>): ProjectTree => ({
  has,
  isElf,
  text(path) {
    const bytes = read(path);
    return bytes && decodeText(bytes);
  },
});

export const projectTree = (root: string): ProjectTree => ({
  has: (path) => orNull(() => statSync(resolve(root, path))) !== null,
  isElf: (path) => orNull(() => magicOf(resolve(root, path))) === '\x7fELF',
  text(path) {
    const file = resolve(root, path);
    return orNull(() => (statSync(file).isFile() ? decodeText(readFileSync(file)) : null));
  },
});

function magicOf(file: string): string | null {
  if (!statSync(file).isFile()) return null;
  const descriptor = openSync(file, 'r');
  const magic = Buffer.alloc(4);
  try {
    readSync(descriptor, magic);
    return magic.toString('latin1');
  } finally {
    closeSync(descriptor);
  }
}
