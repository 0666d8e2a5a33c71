import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { openSource, withFiles } from '../../../cli/volume-files.ts';
import type { ListedVolume } from '../../../cli/volume-notes.ts';
import { findSource } from '../../../cli/volume-source.ts';
import { openLevelLogStore } from '../../../node/cluster/store/level-log-store.ts';
import { directoryWith } from '../../support/builders/directories.ts';

const SHOP = { name: 'shop', tenant: 'default' };
const listing = (id: string) => async () => [{ ...SHOP, id, status: 'ready' } as ListedVolume];

async function setUp(t: TestContext) {
  const root = directoryWith(t, {
    'volumes/v1/volume.json': JSON.stringify(SHOP),
    'volumes/v1/data/orders': 'three books',
  });
  /** A node counts as running while its log is locked. */
  const startNode = () => openLevelLogStore({ directory: join(root, 'log') });
  return { source: await findSource(root, SHOP), startNode };
}

test("a running node's files are read only if the cluster says that it does not use them", async (t) => {
  const { source, startNode } = await setUp(t);
  await using _node = await startNode();
  await assert.rejects(openSource(source, listing('v1')), /is in use/);
  await assert.rejects(
    openSource(source, () => Promise.reject(new Error('no master'))),
    /is in use/,
  );
  await using files = await openSource(source, listing('v2'));
  assert.ok((await buffer(files.pack())).includes('three books'));
});

test('an archive fails if the node has started meanwhile', async (t) => {
  const { source, startNode } = await setUp(t);
  await using files = await openSource(source, listing('v1'));
  await using _node = await startNode();
  await assert.rejects(buffer(files.pack()), /is in use/);
});

test('an archive fails if tar does', async (t) => {
  const { source } = await setUp(t);
  await using files = await openSource(source, listing('v1'));
  rmSync(source.path, { recursive: true });
  await assert.rejects(buffer(files.pack()), /could not pack/);
});

test('a piped archive of only zeros is refused at its end', async () => {
  const read = (...chunks: number[][]) =>
    Array.fromAsync(withFiles(Readable.from(chunks.map((each) => Buffer.from(each)))));
  assert.equal((await read([0, 1], [0])).length, 2);
  await assert.rejects(read([0, 0], [0]), /empty/);
});
