/**
 * No advice may destroy a volume. `advice.txt` lists each clause of the product and the manual that tells a user to
 * remove, empty or replace something. FSCHED_REWRITE=1 adds new ones with the kind `?`, which fails until it is changed
 * to one of `KINDS`.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { adviceIn, findAdvice } from '../support/advice-scan.ts';
import { scratch } from '../support/builders/directories.ts';

const LIST = join(import.meta.dirname, 'advice.txt');
const DESTROYS_DIRECTORY =
  /(?<!not |never )\b(remove|delete|wipe|erase|clear|empty) (the node and )?(its|the|this|that|their) (whole |old )?(data )?director/i;
const SAVES =
  /MOVE_AWAY|onlyCopyAdvice|(keep|move) (its|the|their) [\w ]*director|fsched volume export|export it/i;

/** What the whole message must satisfy for each kind. */
const KINDS: Readonly<Record<string, (text: string) => boolean>> = {
  /** Its object is no volume, node or data directory. */
  unrelated: (text) => !/volume|data[ -]dir|node remove|remove (the|this|that|a) node/i.test(text),
  /** It says how the volumes are saved first. */
  saves: (text) => SAVES.test(text),
  /** It leads to `fsched node remove`, which deletes no file, and asks if the node has volumes. */
  member: (text) => /node|member|worker/i.test(text),
  /** It describes a command or flag that the user chooses in order to delete or replace those files. */
  chosen: (text) => /volume|--force/.test(text),
  /** It mentions volumes or data directories, but following it deletes no file of a volume. */
  harmless: () => true,
};

test('every advice to remove something is classified, and keeps the volumes', () => {
  const found = findAdvice().map((each) => ({ ...each, key: `${each.file}: ${each.clause}` }));
  const lines = readFileSync(LIST, 'utf8').trimEnd().split('\n');
  const kinds = new Map(lines.map((line) => [line.replace(/^\S+ +/, ''), line.split(' ')[0] ?? '']));
  const keys = new Set(found.map(({ key }) => key));
  if (process.env.FSCHED_REWRITE)
    writeFileSync(LIST, [...keys].map((key) => `${(kinds.get(key) ?? '?').padEnd(9)} ${key}\n`).join(''));
  const unsafe = found.filter(
    ({ key, text }) => DESTROYS_DIRECTORY.test(text) || !KINDS[kinds.get(key) ?? '']?.(text),
  );
  assert.deepEqual(
    unsafe.map(({ key, text }) => ({ key, text })),
    [],
  );
  assert.deepEqual(
    [...kinds.keys()].filter((key) => !keys.has(key)),
    [],
    'these lines are outdated',
  );
});

test('the search finds advice in the parts of a message and in pages, but not in comments', () => {
  const clauses = (file: string, source: string) => adviceIn(file, source).map(({ clause }) => clause);
  assert.deepEqual(clauses('a.ts', "// Then delete it.\nfail('it is broken: ' + 'wipe the disk, please')"), [
    'wipe the disk',
  ]);
  assert.deepEqual(clauses('a.tsx', '<p>Stop it and remove its files.</p>'), ['remove its files']);
  assert.deepEqual(clauses('a.md', '1. **Delete** the folder.\nIt deletes nothing.'), ['Delete the folder']);
  assert.match('stop it, remove its data directory, and rejoin', DESTROYS_DIRECTORY);
});

test('purging the package keeps the volumes, and only them', () => {
  const node = 'var/lib/fsched/node';
  using root = scratch({
    [`${node}/peer-key`]: '',
    [`${node}/volumes/v/volume.json`]: '',
    [`${node}/volumes/v/disk.img`]: 'rows',
  });
  const script = readFileSync(join(import.meta.dirname, '../../packaging/debian/postrm'), 'utf8');
  const confined = script.replace(/\/(var|etc|usr|run|opt|srv|home)\//g, (top) => root.at(top));
  execFileSync('sh', ['-c', confined, 'postrm', 'purge'], { stdio: 'pipe' });
  assert.deepEqual(readdirSync(root.at(node)), ['volumes']);
  assert.equal(readFileSync(root.at(`${node}/volumes/v/disk.img`), 'utf8'), 'rows');
});
