import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defaultsOf } from '../../../../../node/daemon/config/config.ts';
import { BLOB_STORE_OPTIONS } from '../../../../../node/daemon/config/options/blob-store.ts';

const HOST = { name: 'host', homeDirectory: '/home', memoryBytes: 1 };
const parse = async (key: string, value: string) =>
  (await BLOB_STORE_OPTIONS.find((option) => option.key === key)?.parse(value, HOST)) ?? assert.fail();

test('--blob-store accepts only "quorum" or a valid s3://BUCKET URL with an optional prefix', async () => {
  for (const value of ['quorum', 's3://files', 's3://my.files/a/b_1'])
    assert.deepEqual(await parse('blobStore', value), { ok: true, value });
  for (const value of [
    '',
    'files',
    's3://',
    'gs://files',
    's3://Files',
    's3://files//a',
    's3://files/../a',
    's3://files/a b',
  ])
    assert.equal((await parse('blobStore', value)).ok, false, value);
});

test('credentials in a blob store URL are rejected and are not repeated in the error', async () => {
  for (const [key, value] of [
    ['blobStore', 's3://id:hunter2@files'],
    ['blobStoreEndpoint', 'https://id:hunter2@example.org'],
  ] as const) {
    const parsed = await parse(key, value);
    assert.ok(!parsed.ok && !parsed.error.includes('hunter2'));
  }
});

test('the blob store endpoint and region default to the AWS environment variables', () => {
  const variables = {
    AWS_ENDPOINT_URL: 'http://all',
    AWS_ENDPOINT_URL_S3: 'http://s3',
    AWS_DEFAULT_REGION: 'eu',
  };
  const { blobStoreEndpoint, blobStoreRegion } = defaultsOf(variables, HOST);
  assert.deepEqual([blobStoreEndpoint, blobStoreRegion], ['http://s3', 'eu']);
});
