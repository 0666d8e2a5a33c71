/** The object store on the real AWS SDK, against a mock store. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connectS3 } from '../../../../../node/cluster/store/blobs/connect-s3.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { useDummyKeys } from '../../../../support/dummy-aws-keys.ts';
import { eventually } from '../../../../support/eventually.ts';
import { MockS3 } from '../../../../support/mock-s3.ts';

const PART_BYTES = 8 * 1024 ** 2;
const DENIED = '<Error><Code>AccessDenied</Code></Error>';

async function setUp(t: TestContext) {
  useDummyKeys(t);
  const remote = await MockS3.start();
  const store = await connectS3({ bucket: 'files', endpoint: remote.endpoint, region: 'us-east-1' });
  const path = join(directoryWith(t), 'file');
  t.after(() => {
    store.close();
    remote[Symbol.dispose]();
  });
  const fileOf = (content: Buffer | string) => {
    writeFileSync(path, content);
    return { path };
  };
  return { remote, store, fileOf };
}

test('a listing has the objects of all pages', async (t) => {
  const { remote, store } = await setUp(t);
  const keys = ['p/a', 'p/bb', 'p/ccc', 'p/dddd', 'p/eeeee'];
  for (const key of [...keys, 'q/a']) remote.objects.set(key, Buffer.from(key));
  remote.pageSize = 2;
  assert.deepEqual(
    await Array.fromAsync(store.list('p/')),
    keys.map((key) => ({ key, size: key.length })),
  );
  assert.deepEqual(await Array.fromAsync(store.list('none/')), []);
});

test('an object is read from an offset, and only a missing object is null', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  const ranges: unknown[] = [];
  await store.put('bytes', Buffer.from('abc'));
  await store.put('file', fileOf('defg'));
  remote.intercept = ({ headers }) => ranges.push(headers.range) < 0;
  const read = async (key: string, offset: number) => text((await store.get(key, offset)) ?? assert.fail());
  assert.deepEqual([await read('bytes', 0), await read('file', 1)], ['abc', 'efg']);
  assert.deepEqual(ranges, [undefined, 'bytes=1-']);
  await store.delete('file');
  assert.equal(await store.get('file', 0), null);
  remote.intercept = (_, response) => Boolean(response.writeHead(403).end(DENIED));
  await assert.rejects(store.get('bytes', 0), { name: 'AccessDenied' });
});

test('a large file is uploaded in numbered parts, each signed with its hash', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  const content = Buffer.alloc(PART_BYTES + 5, 'abcdefg');
  const parts: Record<string, unknown> = {};
  remote.intercept = ({ url = '', headers }) => {
    const [, number] = /partNumber=([^&]*)/.exec(url) ?? [];
    if (number !== undefined) parts[number] = headers['x-amz-content-sha256'];
    return false;
  };
  await store.put('large', fileOf(content));
  assert.ok(remote.objects.get('large')?.equals(content));
  assert.deepEqual(parts, {
    1: hash('sha256', content.subarray(0, PART_BYTES)),
    2: hash('sha256', content.subarray(PART_BYTES)),
  });
});

test('an upload whose part is refused is aborted', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  remote.intercept = ({ method }, response) =>
    method === 'PUT' && Boolean(response.writeHead(403).end(DENIED));
  await assert.rejects(store.put('large', fileOf(Buffer.alloc(PART_BYTES + 1))), { name: 'AccessDenied' });
  await eventually('the upload to be aborted', () => remote.uploads.size === 0);
  assert.equal(remote.objects.size, 0);
});

test('a failed upload reports the error of its part, without waiting for the abort', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  remote.intercept = ({ method }, response) =>
    method === 'DELETE' || (method === 'PUT' && Boolean(response.writeHead(403).end(DENIED)));
  await assert.rejects(store.put('large', fileOf(Buffer.alloc(PART_BYTES + 1))), { name: 'AccessDenied' });
});

test('closing the store ends an upload of parts', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  remote.intercept = ({ method }) => {
    if (method !== 'PUT') return false;
    remote.intercept = () => false;
    store.close();
    return true;
  };
  await assert.rejects(store.put('large', fileOf(Buffer.alloc(PART_BYTES + 1))), { name: 'AbortError' });
});

test('a file that shrinks during its upload is not stored', async (t) => {
  const { remote, store, fileOf } = await setUp(t);
  const file = fileOf('');
  truncateSync(file.path, 5 * PART_BYTES);
  remote.intercept = () => {
    truncateSync(file.path, 5 * PART_BYTES - 1);
    return false;
  };
  await assert.rejects(store.put('large', file), /truncated/);
  assert.equal(remote.objects.size, 0);
});

test('unfinished uploads are listed by prefix, and can be aborted', async (t) => {
  const { remote, store } = await setUp(t);
  for (const key of ['p/a', 'q/b']) remote.uploads.set(`of ${key}`, { key, parts: new Map() });
  const upload = { key: 'p/a', id: 'of p/a' };
  assert.deepEqual(await Array.fromAsync(store.unfinishedUploads('p/')), [upload]);
  await store.abortUpload(upload);
  assert.deepEqual([...remote.uploads.keys()], ['of q/b']);
});

test('a request ends when its signal is aborted, or the store is closed', async (t) => {
  const { remote, store } = await setUp(t);
  const stop = new AbortController();
  for (const [signal, end] of [
    [stop.signal, () => stop.abort()],
    [undefined, () => store.close()],
  ] as const) {
    remote.intercept = () => {
      end();
      return true;
    };
    await assert.rejects(store.delete('a', signal), { name: 'AbortError' });
  }
});
