import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { lstatSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import * as fc from 'fast-check';
import { hasSeedMarker } from '../../../../../node/worker/volumes/seed-marker.ts';
import { ARCHIVE, MIRRORED } from '../../../../../node/worker/volumes/tool-scripts.ts';
import { seeded } from '../../../../support/payloads.ts';
import { NO_SERVER_SANDBOX } from '../../../../support/server-sandbox.ts';
import {
  anEntry,
  anyTree,
  buildTree,
  describeTree,
  shuffleArchive,
  type Tree,
  type TreeEntry,
} from '../../../../support/trees.ts';
import { NEEDS_ROOT } from '../isolation/machine.ts';
import { toolBench } from './tool-bench.ts';

type Bench = Awaited<ReturnType<typeof toolBench>>;
const GIB = 2 ** 30;

async function imported(bench: Bench, archive: string): Promise<Tree> {
  await using volume = await bench.volume();
  await bench.run('unpack', archive, volume.source);
  await volume.usage();
  return describeTree(volume.directory);
}

async function packed(bench: Bench, from: string, argument = ''): Promise<string> {
  const archive = await bench.temporary();
  await bench.run('pack', from, archive, argument);
  return archive;
}

/** Backs a volume up in two passes, between which it changes. */
async function backedUp(bench: Bench, source: string, change: () => void): Promise<Tree> {
  const mirror = await bench.temporary();
  // File times are coarse, and the existing files must not count as changed.
  await delay(20);
  const since = ((Date.now() - 10) / 1000).toFixed(3);
  await bench.run('mirrorRunning', source, mirror);
  change();
  await bench.run('mirrorFrozen', source, mirror, since);
  return imported(bench, await packed(bench, mirror, MIRRORED));
}

/** @param expect what remains of a tree */
async function assertInverses(
  bench: Bench,
  [entries, changes, order]: readonly [TreeEntry[], TreeEntry[], number],
  expect = (tree: Tree): Tree => tree,
): Promise<void> {
  await using volume = await bench.volume();
  buildTree(volume.directory, entries);
  const tree = describeTree(volume.directory);
  await volume.usage();
  assert.deepEqual(describeTree(volume.directory), tree);

  const archive = await packed(bench, volume.source);
  shuffleArchive(archive, order);
  assert.deepEqual({ imported: await imported(bench, archive) }, { imported: expect(tree) });

  await using larger = await bench.volume();
  await bench.run('copy', volume.source, larger.source);
  assert.deepEqual({ grown: describeTree(larger.directory) }, { grown: expect(tree) });

  const restored = await backedUp(bench, volume.source, () => buildTree(volume.directory, changes));
  assert.deepEqual({ restored }, { restored: expect(describeTree(volume.directory)) });
}

const anyCase = fc.tuple(anyTree, anyTree, fc.nat());

describe('the tools of volumes', { skip: NO_SERVER_SANDBOX }, () => {
  let bench: Bench;
  before(async () => {
    bench = await toolBench();
  });
  after(() => bench[Symbol.asyncDispose]());

  test('an import, a larger copy and a backup equal the tree', async () =>
    await fc.assert(
      fc.property(anyCase, (each) => assertInverses(bench, each)),
      { ...seeded(20), endOnFailure: true },
    ));

  const ROWS: Readonly<Record<string, TreeEntry[]>> = {
    'read-only entries with attributes': [
      anEntry('d/f', { mode: 0o444, attributes: [['a', 'b']] }),
      anEntry('d', { kind: 'directory', mode: 0o555, attributes: [['a', 'b']] }),
    ],
    'entries of mode 000': [anEntry('d/f', { mode: 0 }), anEntry('d', { kind: 'directory', mode: 0 })],
    'sticky and setgid bits': [anEntry('d', { kind: 'directory', mode: 0o3775 })],
    'sparse files beyond the size of the volume': [
      anEntry('f', { tail: 2 * GIB }),
      anEntry('d/g', { extents: [[1024 * GIB, 'end']] }),
    ],
  };
  for (const [name, entries] of Object.entries(ROWS))
    test(`they keep ${name}`, () => assertInverses(bench, [entries, entries, 1]));

  test('a backup notices directories that were swapped, although their files have equal sizes and times', async () => {
    await using volume = await bench.volume();
    buildTree(volume.directory, [anEntry('a/f'), anEntry('b/f', { extents: [[0, 'next']] })]);
    const move = (from: string, to: string) =>
      renameSync(join(volume.directory, from), join(volume.directory, to));
    const restored = await backedUp(bench, volume.source, () => {
      move('a', 'old');
      move('b', 'a');
    });
    assert.deepEqual(restored, describeTree(volume.directory));
  });

  test('a backup follows no link that a directory has replaced', async () => {
    const link = anEntry('a', { kind: 'symbolic link', target: '/usr' });
    await assertInverses(bench, [[link], [anEntry('a/bin/sh')], 1]);
  });

  test('usage counts the blocks behind unreadable directories, once and without holes', async () => {
    await using volume = await bench.volume();
    const { usedBytes: empty } = await volume.usage();
    buildTree(volume.directory, [
      anEntry('a/b\n/f', { mode: 0, extents: [[GIB, 'x'.repeat(2 ** 21)]] }),
      anEntry('a/g', { kind: 'hard link' }),
      anEntry('a/b\n', { kind: 'directory', mode: 0o400 }),
      anEntry('a', { kind: 'directory', mode: 0 }),
    ]);
    assert.equal(Math.floor(((await volume.usage()).usedBytes - empty) / 2 ** 20), 2);
    assert.equal(lstatSync(join(volume.directory, 'a')).mode & 0o777, 0);
  });

  test('a path beyond PATH_MAX makes them fail, and is never left out', async () => {
    await using volume = await bench.volume();
    execFileSync('mkdir', ['-p', `${'d'.repeat(250)}/`.repeat(18)], { cwd: volume.directory });
    if (!NEEDS_ROOT) execFileSync('chown', ['-R', '--reference=.', '.'], { cwd: volume.directory });
    const short = /^Error: a path has over 4,000 bytes.{0,300}$/;
    await assert.rejects(bench.run('copy', volume.source, await bench.temporary()), short);
    // The first pass fails, so that the function is not frozen in vain.
    await assert.rejects(bench.run('mirrorRunning', volume.source, await bench.temporary()), short);
    await assert.rejects(bench.run('mirrorFrozen', volume.source, await bench.temporary()), short);
    await assert.rejects(imported(bench, await packed(bench, volume.source)), short);
  });

  test('the archive of a volume that awaits its seed is marked, and has no files', async () => {
    await using volume = await bench.volume();
    const empty = await packed(bench, volume.source);
    buildTree(volume.directory, [anEntry('part-of-a-seed')]);
    const marked = await bench.temporary();
    await bench.run('packUnseeded', volume.source, marked);
    assert.equal(await hasSeedMarker(join(marked, ARCHIVE)), true);
    assert.equal(await hasSeedMarker(join(empty, ARCHIVE)), false);
    assert.deepEqual(Object.keys(await imported(bench, marked)), Object.keys(await imported(bench, empty)));
  });

  test("they cannot read another user's file", { skip: NEEDS_ROOT }, async () => {
    await using volume = await bench.volume();
    writeFileSync(join(volume.directory, 'of-root'), 'secret', { mode: 0o600 });
    await assert.rejects(packed(bench, volume.source), /of-root.*Permission denied/);
  });

  test('an archive is refused if it ends between two members of a later part', async () => {
    const archive = await bench.temporary();
    const script = 'echo a > a; { tar -c a; tar -c a | head -c 1024; } > archive';
    execFileSync('sh', ['-c', script], { cwd: archive });
    await assert.rejects(imported(bench, archive), /truncated/);
  });

  const skip = process.arch !== 'x64' && 'the filter is for x86-64';
  test('under RestrictSUIDSGID, only the setuid and setgid bits are lost', { skip }, async () => {
    await using restricted = await toolBench({ isRestricted: true });
    const withoutIds = (tree: Tree): Tree =>
      Object.fromEntries(
        Object.entries(tree).map(([path, facts]) => [
          path,
          { ...facts, mode: facts.mode.replaceAll('s', 'x').replaceAll('S', '-') },
        ]),
      );
    await fc.assert(
      fc.property(anyCase, (each) => assertInverses(restricted, each, withoutIds)),
      { ...seeded(12), endOnFailure: true },
    );
  });

  const asUser = ['--reuid=54398', '--regid=54398', '--clear-groups', process.execPath];
  const cannotDrop =
    spawnSync('setpriv', [
      ...asUser,
      '--check',
      import.meta.filename.replace(/test\/unit.*/, 'dist/fsched.js'),
    ]).status !== 0;
  test('all this holds without root', {
    skip: cannotDrop && 'needs root, and a checkout that others can read',
  }, () => {
    const env = { PATH: '/usr/bin:/bin', TEST_THOROUGH: process.env.TEST_THOROUGH };
    const { status, stdout } = spawnSync('setpriv', [...asUser, import.meta.filename], {
      env,
      encoding: 'utf8',
    });
    assert.equal(status, 0, stdout);
  });
});
