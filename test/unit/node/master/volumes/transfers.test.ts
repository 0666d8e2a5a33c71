import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import type { ImportRequest } from '../../../../../node/master/volumes/transfers.ts';
import { REPORT_WAIT_MS } from '../../../../../node/master/volumes/volume-service.ts';
import { ARCHIVE_CHUNK_BYTES } from '../../../../../protocols/schema/volume.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { NODE_B } from '../runs/scheduling-fixture.ts';
import { codeOf, volumeCluster } from './fixture.ts';

function setUp(level?: number) {
  const world = volumeCluster(level);
  const stop = new AbortController();
  const { signal } = stop;
  world.replies.pack = () => ({ type: 'volume', archiveBytes: 2 });
  world.replies.read = ({ step }) => ({
    type: 'volume',
    chunk: Buffer.from(`${'offset' in step && step.offset}`),
  });
  const put = async (changes: Partial<ImportRequest> = {}) =>
    codeOf(
      await world.transfers.import({
        tenant: 'default',
        name: 'data',
        content: Readable.from([Buffer.from('x')]),
        node: undefined,
        sizeBytes: undefined,
        force: true,
        signal,
        ...changes,
      }),
    );
  const get = (tenant = 'default') => world.transfers.export({ tenant, name: 'data' }, signal);
  return { ...world, stop, put, get };
}

test('an archive is sent in whole chunks, however it arrives', async () => {
  const { put, replies, rows, steps } = setUp();
  const parts = [3, 2 * ARCHIVE_CHUNK_BYTES, 5].map((size, at) => Buffer.alloc(size, at + 1));
  const chunks: Uint8Array[] = [];
  replies.write = ({ step }) => {
    assert.ok(step.type === 'write' && step.offset === chunks.length * ARCHIVE_CHUNK_BYTES);
    chunks.push(step.chunk);
    return { type: 'volume' };
  };
  assert.equal(await put({ content: Readable.from(parts), force: false }), 'OK');
  assert.ok(Buffer.concat(chunks).equals(Buffer.concat(parts)));
  assert.deepEqual([rows(), steps.at(-1)], [['data a 1024 ready'], 'unpack']);
});

test('an import waits for a member that has not reported yet, but not for long', async () => {
  const { put, hosts, clock, rows } = setUp();
  const joining = hosts.splice(1);
  const late = put({ node: 'b' });
  clock.advance(REPORT_WAIT_MS);
  assert.equal(await late, 'NOT_FOUND');
  assert.equal(await put({ name: 'other' }), 'OK', 'another node will do');
  const early = put({ node: 'b' });
  hosts.push(...joining);
  clock.advance(100);
  assert.equal(await early, 'OK');
  assert.ok(rows().includes('data b 1024 ready'));
});

test('a failed import changes nothing', async () => {
  const { put, apply, refuse, stateStore, open } = setUp();
  apply(putVolume());
  assert.deepEqual(
    [await put({ force: false }), await put({ node: 'c' }), await put({ content: Readable.from([]) })],
    ['CONFLICT', 'NOT_FOUND', 'BAD_REQUEST'],
  );
  assert.equal(
    await put({
      content: new Readable({
        read() {
          this.destroy(new Error('reset'));
        },
      }),
    }),
    'BAD_REQUEST',
  );
  refuse('write');
  assert.equal(await put(), 'CONFLICT');
  await settled();
  assert.deepEqual([stateStore.volumes.all(), open.size], [[aVolume()], 0]);
});

test('an import keeps the node and the size, unless it names others or the node is drained', async () => {
  const { put, apply, rows, drain } = setUp();
  const after = (changes = {}) => put(changes).then(rows);
  apply(putVolume({ node: NODE_B }));
  assert.deepEqual(await after(), ['data b 16 ready']);
  assert.deepEqual(await after({ node: 'a', sizeBytes: 32 * MIB }), ['data a 32 ready']);
  apply({ type: 'task-create', task: mounting() });
  drain();
  assert.deepEqual(await after(), ['data b 32 ready']);
  apply({ type: 'task-create', task: mounting({ id: 'f2', needs: { cpus: 5 } }) });
  assert.equal(await put(), 'CONFLICT');
});

test('an export is complete, or fails', async () => {
  const { get, apply, replies, refuse } = setUp();
  const download = async () => {
    const answer = await get();
    return answer.ok ? text(answer.value.content) : answer.error.code;
  };
  assert.equal(await download(), 'NOT_FOUND');
  apply(putVolume());
  assert.equal(await download(), '01');
  replies.read = () => ({ type: 'volume', chunk: Buffer.alloc(0) });
  await assert.rejects(download(), /early/);
  refuse('read');
  await assert.rejects(download(), /broken/);
  refuse('pack');
  assert.equal(await download(), 'CONFLICT');
});

test('a tenant has two transfers at a time, and an abandoned one ends', async () => {
  const { get, put, apply, stop, open } = setUp();
  apply(putVolume());
  assert.deepEqual([await get(), await get(), await get('default.a'), await get('red')].map(codeOf), [
    'OK',
    'OK',
    'CONFLICT',
    'NOT_FOUND',
  ]);
  assert.equal(await put(), 'CONFLICT');
  stop.abort();
  await settled();
  assert.deepEqual([open.size, codeOf(await get('default.a'))], [0, 'NOT_FOUND']);
});
