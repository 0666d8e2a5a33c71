import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isJson } from '../../../../../node/base/lib/json.ts';
import { MAX_INLINE_BYTES, runJob } from '../../../../../node/base/os/payload-thread.ts';

const jsonOf = (bytes: number) => Buffer.from('1'.padEnd(bytes));
const MEDIUM = jsonOf(MAX_INLINE_BYTES + 1);

test('a small payload is parsed at once, and a larger one in a thread that leaves its bytes alone', async () => {
  assert.equal(runJob('a', isJson, jsonOf(MAX_INLINE_BYTES)), true);
  const parsing = runJob('a', isJson, MEDIUM);
  assert.ok(parsing instanceof Promise);
  assert.equal(await parsing, true);
  assert.deepEqual(MEDIUM, jsonOf(MAX_INLINE_BYTES + 1));
  assert.equal(await runJob('a', isJson, MEDIUM.subarray(1)), false);
});

test("a tenant waits for one job of another tenant and its sub-tenants, and not for the other's backlog", async () => {
  const order: string[] = [];
  const tenants = ['hog', 'hog.a', 'hog.b', 'hog', 'other'];
  await Promise.all(
    tenants.map(async (tenant) => {
      await runJob(tenant, isJson, MEDIUM);
      order.push(tenant);
    }),
  );
  assert.deepEqual(order, ['hog', 'other', 'hog.a', 'hog.b', 'hog']);
});

test('a payload of medium size does not queue behind a large one', async () => {
  const hostile = Buffer.from(`[${'{},'.repeat(2_000_000)}0]`);
  const first = await Promise.race([
    Promise.resolve(runJob('hog', isJson, hostile)).then(() => 'large'),
    Promise.resolve(runJob('other', isJson, MEDIUM)).then(() => 'medium'),
  ]);
  assert.equal(first, 'medium');
});

test('a job that ends its thread fails alone', async () => {
  const unlisted = () => true;
  const failed = runJob('a', unlisted, MEDIUM);
  const next = runJob('b', isJson, MEDIUM);
  await assert.rejects(async () => failed, /unlisted is not a job/);
  assert.equal(await next, true);
});
