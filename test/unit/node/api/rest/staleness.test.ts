/** Stale reads are served only on request, and report their age. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noMasterAuthority, other, startRest } from './harness.ts';

const allows = (directive: string) => ({ 'cache-control': directive });

test('without a master, a node serves reads from local state if the client allows staleness', async () => {
  await using rest = await startRest();
  const { stub } = rest;
  stub.authorityNow = noMasterAuthority;
  stub.stale = 61_900;
  assert.equal((await rest.call('GET', '/runs')).status, 503);
  const old = await rest.call('GET', '/runs', undefined, allows('max-stale'));
  assert.deepEqual([old.status, old.headers.age], [200, '61']);
  assert.equal((await rest.call('GET', '/runs', undefined, allows('no-cache, max-stale=62'))).status, 200);
  for (const strict of ['max-stale=61', 'no-cache', 'max-stale=x'])
    assert.equal((await rest.call('GET', '/runs', undefined, allows(strict))).status, 503, strict);
  stub.stale = null;
  const unknown = await rest.call('GET', '/runs/r1', undefined, allows('max-stale'));
  assert.deepEqual([unknown.status, unknown.headers.age], [200, String(2 ** 31)]);
  assert.equal((await rest.call('GET', '/runs', undefined, allows('max-stale=9999999999'))).status, 503);
});

test('a follower serves a read with max-stale itself, but forwards a write with max-stale to the master', async () => {
  await using master = await startRest();
  await using follower = await startRest();
  follower.stub.authorityNow = other(master, 'master');
  const asked = await follower.call('GET', '/runs', undefined, allows('max-stale'));
  assert.equal(asked.headers['fsched-served-by'], undefined);
  const submitted = await follower.call('POST', '/submit', { function_name: 'x' }, allows('max-stale'));
  assert.equal(submitted.headers['fsched-served-by'], 'master');
});
