import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { aVolume, putVolume } from '../../../../support/builders/volumes.ts';
import { volumeCluster } from '../../master/volumes/fixture.ts';
import { startRest } from './harness.ts';

test('a caller reaches only the volumes of its tenant', async () => {
  const { apply, service, transfers, stateStore } = volumeCluster();
  await using rest = await startRest();
  Object.assign(rest.stub.master, { volumes: service, volumeTransfers: transfers });
  const statusOf = async (method: string, path: string, body?: string) =>
    (
      await rest.call(method, path, body, {
        'fsched-tenant': 'acme',
        ...(body && { 'content-type': 'application/x-tar' }),
      })
    ).status;
  apply(putTenant('acme'));
  apply(putVolume());
  assert.deepEqual((await rest.call('GET', '/volumes', undefined, { 'fsched-tenant': 'acme' })).json, {
    volumes: [],
  });
  assert.deepEqual(
    [await statusOf('POST', '/volumes/data/export'), await statusOf('DELETE', '/volumes/data')],
    [404, 404],
  );
  assert.equal(await statusOf('PUT', '/volumes/data?force=true', 'tar'), 200);
  assert.deepEqual(
    [await statusOf('POST', '/volumes/data/export'), await statusOf('DELETE', '/volumes/data')],
    [200, 200],
  );
  assert.deepEqual(stateStore.volumes.all(), [aVolume()]);
});

test('an archive may exceed the limit of uploads', async () => {
  const { service, transfers } = volumeCluster();
  await using rest = await startRest({ maxUploadBytes: 1, maxFileBytes: 1 });
  Object.assign(rest.stub.master, { volumes: service, volumeTransfers: transfers });
  const { status } = await rest.call('PUT', '/volumes/data?force=true', 'x'.repeat(2 ** 22), {
    'content-type': 'application/x-tar',
  });
  assert.equal(status, 200);
});

test('an export that fails before its first byte names the cause', async () => {
  const { apply, service, transfers, replies, refuse } = volumeCluster();
  await using rest = await startRest();
  Object.assign(rest.stub.master, { volumes: service, volumeTransfers: transfers });
  apply(putVolume());
  replies.pack = () => ({ type: 'volume', archiveBytes: 1000 });
  refuse('read');
  const { status, json } = await rest.call('POST', '/volumes/data/export');
  assert.deepEqual([status, json.code], [409, 'CONFLICT']);
  assert.match(String(json.message), /broken/);
});
