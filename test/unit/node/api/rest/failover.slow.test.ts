import assert from 'node:assert/strict';
import { once } from 'node:events';
import { duplexPair, PassThrough } from 'node:stream';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { noMasterAuthority, other, type Rest, startFollower, startRest, until } from './harness.ts';

const RUN = '/controller/task/run';
const body = { command: 'python3', task_id: 't1', input_size: 1 };
const MiB = 1024 * 1024;

/** Sends a run through the follower, and waits until it has reached the master, which never responds. */
async function runStalledAt(master: Rest, follower: Rest) {
  const old = other(master, 'old');
  follower.stub.authorityNow = old;
  master.stub.onRun = () => new Promise(() => {});
  const pending = follower.call('POST', RUN, body);
  await until(() => master.stub.runRequests.length === 1);
  return { old, pending };
}

test('if the master is lost before responding, the next master gets the request with the same idempotency key', async () => {
  await using first = await startRest();
  await using second = await startRest();
  await using follower = await startRest();
  const { old, pending } = await runStalledAt(first, follower);
  follower.stub.authorityNow = noMasterAuthority;
  old.streams[0]?.destroy();
  const asked = follower.stub.authorityAsked;
  await until(() => follower.stub.authorityAsked > asked + 2, 'a check for the next master');
  follower.stub.authorityNow = other(second, 'new');
  const reply = await pending;
  assert.equal(reply.status, 200);
  assert.equal(reply.headers['fsched-served-by'], 'new');
  const keys = [first, second].map((node) => node.stub.runRequests.map((run) => run.idempotencyKey));
  assert.equal(keys[0]?.length, 1);
  assert.match(String(keys[0]?.[0]), /^[0-9a-f]{32}$/);
  assert.deepEqual(keys[1], keys[0]);
});

test('forwarding preserves the idempotency key of the client', async () => {
  await using master = await startRest();
  await using follower = await startFollower(master);
  await follower.call('POST', RUN, body, { 'idempotency-key': 'mine' });
  assert.equal(master.stub.runRequests[0]?.idempotencyKey, 'mine');
});

test('a request to an unresponsive master is resent when another master is elected', async () => {
  await using silent = await startRest();
  await using next = await startRest();
  await using follower = await startRest();
  const { pending } = await runStalledAt(silent, follower);
  follower.stub.authorityNow = other(next, 'next');
  assert.equal((await pending).headers['fsched-served-by'], 'next');
});

test('any request is resent to the next master if no stream to the old master could be opened', async () => {
  await using next = await startRest();
  await using follower = await startRest();
  let opened = 0;
  follower.stub.authorityNow = {
    kind: 'other',
    master: 'gone',
    open: async () => {
      opened += 1;
      throw new Error('unreachable');
    },
  };
  const form = new FormData();
  form.set('file', new Blob(['print(1)']), 'a.py');
  const pending = follower.form(form);
  await until(() => opened > 1, 'a second try');
  follower.stub.authorityNow = other(next);
  assert.equal((await pending).status, 200);
  assert.equal(next.stub.uploads[0]?.bytes, 8);
});

test('a request is resent to the next master if its stream breaks before anything is sent', async () => {
  await using next = await startRest();
  await using follower = await startRest();
  let opened = 0;
  follower.stub.authorityNow = {
    kind: 'other',
    master: 'gone',
    open: async () => {
      const [near] = duplexPair();
      near.destroy();
      await once(near, 'close');
      opened += 1;
      return near;
    },
  };
  const pending = follower.call('POST', RUN, body);
  await until(() => opened > 1, 'a second try');
  follower.stub.authorityNow = other(next);
  assert.equal((await pending).status, 200);
});

test('a node that becomes master while forwarding a request serves the request itself, with the same idempotency key', async () => {
  await using first = await startRest();
  await using follower = await startRest();
  const { old, pending } = await runStalledAt(first, follower);
  follower.stub.authorityNow = { kind: 'self' };
  old.streams[0]?.destroy();
  const reply = await pending;
  assert.equal(reply.status, 200);
  assert.equal(reply.headers['fsched-served-by'], undefined);
  assert.deepEqual(follower.stub.runRequests, first.stub.runRequests);
});

test('a master that is deposed during a request resends the request to the next master with the same idempotency key', async () => {
  await using next = await startRest();
  await using old = await startRest({ electionGraceMs: 5_000 });
  const keys: unknown[] = [];
  for (const given of [undefined, 'mine']) {
    old.stub.authorityNow = { kind: 'self' };
    old.stub.onSubmit = async ({ idempotencyKey }) => {
      keys.push(idempotencyKey);
      // The deposed master learns of its successor shortly after refusing the request.
      setTimeout(() => {
        old.stub.authorityNow = other(next, 'next');
      }, 5);
      return fail({ code: 'NO_MASTER', message: 'not master any more' });
    };
    const headers = given === undefined ? {} : { 'idempotency-key': given };
    const body = '{"function_name": "f", "parameters": ["é", 1.0]}';
    const reply = await old.call('POST', '/submit', body, headers);
    assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [202, 'next']);
    keys.push(next.stub.submissions.at(-1)?.idempotencyKey);
    assert.equal(next.stub.submissions.at(-1)?.parameters, '["é", 1.0]');
  }
  assert.ok(keys[0] !== null && keys[0] === keys[1]);
  assert.deepEqual(keys.slice(2), ['mine', 'mine']);
});

test('a request forwarded to a deposed master is resent to its successor', async () => {
  await using deposed = await startRest();
  await using next = await startRest();
  await using follower = await startRest();
  follower.stub.authorityNow = other(deposed, 'deposed');
  deposed.stub.authorityNow = noMasterAuthority;
  const pending = follower.call('POST', RUN, body);
  await until(() => deposed.stub.authorityAsked > 0);
  follower.stub.authorityNow = other(next, 'next');
  const reply = await pending;
  assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [200, 'next']);
  // The request is also resent if the master is deposed while the run is in progress.
  follower.stub.authorityNow = other(deposed, 'deposed');
  deposed.stub.authorityNow = { kind: 'self' };
  deposed.stub.onRun = async () => {
    follower.stub.authorityNow = other(next, 'next');
    return fail({ code: 'NO_MASTER', message: 'not master any more' });
  };
  const again = await follower.call('POST', RUN, body);
  assert.deepEqual([again.status, again.headers['fsched-served-by']], [200, 'next']);
  assert.equal(again.headers['fsched-not-master'], undefined);
});

test('a master that discovers it was deposed does not serve reads from its state', async () => {
  await using deposed = await startRest();
  await using next = await startRest();
  deposed.stub.leads = async () => {
    deposed.stub.authorityNow = other(next, 'next');
    return false;
  };
  const reply = await deposed.call('GET', '/tasks');
  assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [200, 'next']);
  deposed.stub.authorityNow = { kind: 'self' };
  deposed.stub.leads = async () => {
    deposed.stub.authorityNow = noMasterAuthority;
    return false;
  };
  const refused = await deposed.call('GET', '/runs/r1');
  assert.deepEqual([refused.status, refused.json.code], [503, 'NO_MASTER']);
  assert.equal((await deposed.call('GET', '/healthz')).status, 200, 'local routes still work');
});

test('a request gets 503 with Retry-After if no master is elected in time', async () => {
  await using first = await startRest();
  await using follower = await startRest({ masterWaitMs: 40 });
  const { old, pending } = await runStalledAt(first, follower);
  follower.stub.authorityNow = noMasterAuthority;
  old.streams[0]?.destroy();
  const reply = await pending;
  assert.deepEqual([reply.status, reply.json.code, reply.headers['retry-after']], [503, 'NO_MASTER', '1']);
});

test('a forwarded request that cannot be resent, such as an upload, gets 503 when the master is lost', async () => {
  await using first = await startRest();
  await using follower = await startRest();
  const old = other(first);
  follower.stub.authorityNow = old;
  first.stub.onUpload = () => new Promise(() => {});
  const form = new FormData();
  form.set('file', new Blob([Buffer.alloc(5 * MiB)]), 'a.bin');
  const pending = follower.form(form);
  await until(() => first.stub.uploads.length === 1);
  old.streams[0]?.destroy();
  const reply = await pending;
  assert.deepEqual([reply.status, reply.json.code, reply.headers['retry-after']], [503, 'NO_MASTER', '1']);
  assert.equal(first.stub.uploads.length, 1);
});

test('losing the master during a response breaks the connection instead of ending the body', async () => {
  await using first = await startRest();
  await using follower = await startRest();
  const old = other(first);
  follower.stub.authorityNow = old;
  const program = new PassThrough();
  first.stub.onOutput = async () => succeed(program);
  const response = await fetch(`${follower.url}/runs/r1/output?follow=true`);
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  program.write('half');
  await reader.read();
  old.streams[0]?.destroy();
  await assert.rejects(reader.read());
});

test('two nodes that consider each other the master do not forward a request in a loop', async () => {
  await using one = await startRest({ masterWaitMs: 40 });
  await using two = await startRest({ masterWaitMs: 40 });
  one.stub.authorityNow = other(two, 'two');
  const back = other(one, 'one');
  two.stub.authorityNow = back;
  const reply = await one.call('GET', '/tasks');
  assert.deepEqual([reply.status, reply.json.code], [503, 'NO_MASTER']);
  const form = new FormData();
  form.set('file', new Blob(['x']), 'a.py');
  assert.equal((await one.form(form)).status, 503);
  assert.equal(back.streams.length, 0);
});

test('the wait for the next master is timed from the loss of the old master, not from the request', async () => {
  await using first = await startRest();
  await using second = await startRest();
  const masterWaitMs = 60_000;
  let skippedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  await using follower = await startRest({ masterWaitMs }, undefined, { clock });
  const { old, pending } = await runStalledAt(first, follower);
  skippedMs += 2 * masterWaitMs;
  follower.stub.authorityNow = noMasterAuthority;
  old.streams[0]?.destroy();
  const asked = follower.stub.authorityAsked;
  await until(() => follower.stub.authorityAsked > asked, 'a check for the next master');
  follower.stub.authorityNow = other(second, 'new');
  assert.equal((await pending).headers['fsched-served-by'], 'new');
});

test('a waiting request is sent as soon as the next master is known', async () => {
  // With these delays, a retry by timer would never happen within the test.
  await using follower = await startRest({ masterRetryMs: 3_600_000, masterWaitMs: 3_600_000 });
  await using deposed = await startRest();
  await using silent = await startRest();
  await using next = await startRest();
  deposed.stub.authorityNow = noMasterAuthority;
  follower.stub.authorityNow = other(deposed, 'deposed');
  const pending = follower.call('POST', RUN, body);
  await until(() => deposed.stub.authorityAsked > 0);
  follower.stub.authorityNow = noMasterAuthority;
  silent.stub.onRun = () => new Promise(() => {});
  follower.stub.authorityNow = other(silent, 'silent');
  await until(() => silent.stub.runRequests.length === 1);
  follower.stub.authorityNow = other(next, 'next');
  assert.equal((await pending).headers['fsched-served-by'], 'next');
});

test('requests wait during a short election, and fail immediately during a long one', async () => {
  const electionGraceMs = 60_000;
  let skippedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  await using next = await startRest();
  await using node = await startRest({ electionGraceMs }, undefined, { clock });
  node.stub.authorityNow = noMasterAuthority;
  const waiting = [node.call('GET', '/tasks'), node.call('POST', RUN, body)];
  const form = new FormData();
  form.set('file', new Blob(['print(1)']), 'a.py');
  const uploading = node.form(form);
  const asked = node.stub.authorityAsked;
  await until(() => node.stub.authorityAsked >= asked + 6, 'three requests that wait');
  node.stub.authorityNow = other(next, 'next');
  for (const reply of await Promise.all([...waiting, uploading])) {
    assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [200, 'next']);
  }
  node.stub.authorityNow = noMasterAuthority;
  skippedMs += electionGraceMs;
  assert.equal((await node.call('GET', '/tasks')).status, 503);
  node.stub.authorityNow = { kind: 'self' };
  assert.equal((await node.call('GET', '/tasks')).status, 200);
});

test("a request that cannot be resent gets the old master's response, even if the election is known first", async () => {
  await using old = await startRest();
  await using next = await startRest();
  await using follower = await startRest({ electionGraceMs: 60_000 });
  follower.stub.authorityNow = other(old, 'old');
  old.stub.master.remove = async () => {
    follower.stub.authorityNow = other(next, 'next');
    return succeed({ revokedTokens: [] });
  };
  const reply = await follower.call('DELETE', '/cluster/workers/node-b');
  assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [200, 'old']);
});

test('a request that cannot be resent gets 503 if the replaced master stays silent', async () => {
  await using old = await startRest();
  await using next = await startRest();
  await using follower = await startRest({ electionGraceMs: 20 });
  follower.stub.authorityNow = other(old, 'old');
  old.stub.master.remove = () => {
    follower.stub.authorityNow = other(next, 'next');
    return new Promise(() => {});
  };
  const reply = await follower.call('DELETE', '/cluster/workers/node-b');
  assert.deepEqual([reply.status, reply.json.code], [503, 'NO_MASTER']);
});
