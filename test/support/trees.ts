/** Generates, builds and describes trees of files. Names and contents are bytes, written as Latin-1. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import * as fc from 'fast-check';

export interface TreeEntry {
  readonly path: readonly string[];
  readonly kind: 'file' | 'directory' | 'symbolic link' | 'hard link' | 'fifo' | 'nothing';
  readonly mode: number;
  readonly mtimeNs: string;
  readonly attributes: readonly (readonly [name: string, value: string])[];
  readonly extents: readonly (readonly [offset: number, text: string])[];
  /** The length of the hole at the end of a file. */
  readonly tail: number;
  readonly target: string;
}

export type Tree = Readonly<Record<string, { readonly mode: string } & Readonly<Record<string, unknown>>>>;

const IS_ROOT = process.geteuid?.() === 0;
const ODD_NAMES = [
  '-rf',
  '--help',
  ' a ',
  'a\nb',
  '\xff\xfe',
  '\xc3\xa4',
  '*',
  'a\\n"??!%s\x012',
  'n'.repeat(255),
];
const name = fc.oneof(fc.constantFrom('a', 'b'), fc.constantFrom(...ODD_NAMES));
const bytes = fc.uint8Array({ maxLength: 40 }).map((each) => Buffer.from(each).toString('latin1'));
const OFFSETS = [0, 0, 0, 5000, 3 * 2 ** 20];
const TIMES = ['0', '1000000000', '1700000000123456789', '-86400000000000', '9000000000000000001'];

const entry: fc.Arbitrary<TreeEntry> = fc.record({
  path: fc.oneof(
    { arbitrary: fc.array(name, { minLength: 1, maxLength: 3 }), weight: 9 },
    name.map((last) => [...Array(14).fill('d'.repeat(250)), last]),
  ),
  kind: fc.constantFrom(
    'file',
    'file',
    'file',
    'directory',
    'directory',
    'symbolic link',
    'hard link',
    'fifo',
    'nothing',
  ),
  mode: fc.oneof(fc.constantFrom(0, 0o400, 0o555, 0o644, 0o1777, 0o2775), fc.nat(0o7777)),
  mtimeNs: fc.constantFrom(...TIMES),
  attributes: fc.array(fc.tuple(fc.constantFrom('a', 'b=c', '%3D', 'rsync.%stat', 'x y\n', '\xff'), bytes), {
    maxLength: 2,
  }),
  extents: fc.array(fc.tuple(fc.constantFrom(...OFFSETS), bytes), { maxLength: 3 }),
  tail: fc.constantFrom(...OFFSETS, 20 * 2 ** 20),
  target: fc.oneof(
    name,
    fc.constantFrom('/usr', '/etc/passwd', '..', '../../x', '.', '/to', 't/'.repeat(900)),
  ),
});

/** Few names are used, so entries often replace those of the same or an earlier tree. */
export const anyTree: fc.Arbitrary<TreeEntry[]> = fc.array(entry, {
  minLength: 1,
  maxLength: 40,
  size: 'max',
});

export const anEntry = (path: string, changes: Partial<TreeEntry> = {}): TreeEntry => ({
  path: path.split('/'),
  kind: 'file',
  mode: 0o755,
  mtimeNs: '1000000000',
  attributes: [],
  extents: [[0, 'text']],
  tail: 0,
  target: '',
  ...changes,
});

function python(action: string, directory: string, input: unknown): Tree {
  const script = ['python3', '-IS', join(import.meta.dirname, 'trees.py'), action, directory];
  const words = IS_ROOT ? script : ['unshare', '--map-root-user', ...script];
  const options = { input: JSON.stringify(input), env: { PATH: '/usr/bin:/bin' }, maxBuffer: 2 ** 26 };
  return JSON.parse(execFileSync('env', words, options).toString());
}

/** The new files get the owner of the directory. */
export const buildTree = (directory: string, entries: readonly TreeEntry[]): void =>
  void python('build', directory, entries);

export const describeTree = (directory: string): Tree => python('describe', directory, null);

export const shuffleArchive = (directory: string, seed: number): void =>
  void python('shuffle', directory, seed);
