import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { BULK_BYTES } from '../../../../../node/base/lib/bytes.ts';
import { isJson } from '../../../../../node/base/lib/json.ts';
import { Account, MeteredPace, Turns } from '../../../../../node/base/lib/turns.ts';
import { MAX_INLINE_BYTES, runJob } from '../../../../../node/base/os/payload-thread.ts';

const jsonOf = (bytes: number) => Buffer.from('1'.padEnd(bytes));
const MEDIUM = jsonOf(MAX_INLINE_BYTES + 1);

test('a small payload is parsed at once, and a larger one in a thread that leaves its bytes alone', async () => {
  assert.equal(runJob({ tenant: 'a' }, isJson, jsonOf(MAX_INLINE_BYTES)), true);
  const parsing = runJob({ tenant: 'a' }, isJson, MEDIUM);
  assert.ok(parsing instanceof Promise);
  assert.equal(await parsing, true);
  assert.deepEqual(MEDIUM, jsonOf(MAX_INLINE_BYTES + 1));
  assert.equal(await runJob({ tenant: 'a' }, isJson, MEDIUM.subarray(1)), false);
});

test("a tenant waits for one job of another tenant and its sub-tenants, and not for the other's backlog", async () => {
  const order: string[] = [];
  const tenants = ['hog', 'hog.a', 'hog.b', 'hog', 'other'];
  await Promise.all(
    tenants.map(async (tenant) => {
      await runJob({ tenant }, isJson, MEDIUM);
      order.push(tenant);
    }),
  );
  assert.deepEqual(order, ['hog', 'other', 'hog.a', 'hog.b', 'hog']);
});

test('a payload of medium size does not queue behind a large one', async () => {
  const hostile = Buffer.from(`[${'{},'.repeat(2_000_000)}0]`);
  const first = await Promise.race([
    Promise.resolve(runJob({ tenant: 'hog' }, isJson, hostile)).then(() => 'large'),
    Promise.resolve(runJob({ tenant: 'other' }, isJson, MEDIUM)).then(() => 'medium'),
  ]);
  assert.equal(first, 'medium');
});

test('a job that ends its thread fails alone', async () => {
  const unlisted = () => true;
  const failed = runJob({ tenant: 'a' }, unlisted, MEDIUM);
  const next = runJob({ tenant: 'b' }, isJson, MEDIUM);
  await assert.rejects(async () => failed, /unlisted is not a job/);
  assert.equal(await next, true);
});

function newAccount() {
  const clock = { monotonicMs: () => performance.now(), soon: setImmediate };
  const turns = new Turns({ clock, idleMs: () => 0 });
  const account = new Account(turns.root);
  account.isPausable = true;
  return { turns, account, pace: new MeteredPace(account, turns, clock) };
}

test("a paused account's job neither takes the thread nor keeps it from others", async () => {
  const { turns, account, pace } = newAccount();
  const ended: string[] = [];
  const run = async (tenant: string, owner = {}) => {
    await runJob({ tenant, ...owner }, isJson, jsonOf(2 * BULK_BYTES));
    ended.push(tenant);
  };
  const charged = mock.method(pace, 'chargeFor');
  turns.pause();
  const paused = run('paused', { pace });
  await run('other');
  await run('other');
  assert.equal(charged.mock.callCount(), 0);
  turns.resume();
  await paused;
  assert.deepEqual(ended, ['other', 'other', 'paused']);
  assert.equal(charged.mock.callCount(), 1);
  assert.equal(turns.pausableMs, account.usedMs);
});

test("a job's result waits for its account's turn", async () => {
  const { turns, pace } = newAccount();
  let isDelivered = false;
  turns.pause();
  const job = Promise.resolve(runJob({ tenant: 'a', pace }, isJson, MEDIUM)).then(() => (isDelivered = true));
  await runJob({ tenant: 'a' }, isJson, MEDIUM);
  assert.equal(isDelivered, false);
  turns.resume();
  assert.equal(await job, true);
});
