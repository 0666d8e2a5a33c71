import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { readRepository, timeOf } from '../../../cli/repository.ts';
import { scratch } from '../../support/builders/directories.ts';

const BUCKET = 's3:https://s3.example.org/backups/fsched';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' };

test('a repository is a directory or a bucket with its host, and no other address of restic', async () => {
  using root = scratch({ password: '\ufeffword\r\n', empty: ' \n' });
  const read = (address: string, environment = {}) =>
    readRepository(address, root.at('password'), environment);
  assert.deepEqual(await read('a b', KEYS), { address: resolve('a b'), credentials: { password: 'word' } });
  assert.deepEqual((await read(BUCKET, { ...KEYS, AWS_DEFAULT_REGION: 'eu' })).credentials, {
    password: 'word',
    access_key_id: 'id',
    secret_access_key: 'key',
    region: 'eu',
  });
  assert.ok(!('region' in (await read(BUCKET, { ...KEYS, AWS_REGION: '' })).credentials));
  for (const other of [
    '',
    's3://backups/a',
    's3:https://host',
    's3:https://a:b@host/c',
    'rclone:a:b',
    'sftp:a:/b',
  ])
    await assert.rejects(read(other, KEYS), /s3:https:\/\/HOST/, other);
  await assert.rejects(read(BUCKET), /AWS_ACCESS_KEY_ID/);
  await assert.rejects(read(BUCKET, { ...KEYS, AWS_SESSION_TOKEN: 't' }), /AWS_SESSION_TOKEN/);
  await assert.rejects(readRepository('a', root.at('empty'), {}), /empty/);
});

test('a time has a zone, or is an age', (t) => {
  t.mock.method(Date, 'now', () => 91 * 86_400_000);
  assert.equal(timeOf('90d'), 86_400_000);
  assert.equal(timeOf('1970-01-01T02:00+01:00'), 3_600_000);
  assert.equal(timeOf('1970-01-01 00:00:01Z'), 1000);
  for (const text of ['2026-01-01', '2026-01-01T03:00:00', '2026-02-31T03:00Z', '2026-13-01T03:00Z'])
    assert.throws(() => timeOf(text), /--at/, text);
});
