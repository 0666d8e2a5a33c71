/**
 * Tests compatibility with a fake older master and a fake older CLI. clients-upgrade.test.ts uses the real
 * releases.
 */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { startFollower, startRest } from './harness.ts';

/** Starts a follower whose master refuses every request with this status and message. */
async function followerOf(status: number, message: string) {
  const master = createServer((_request, response) => {
    response.statusCode = status;
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ message }));
  });
  const follower = await startRest();
  const open = async () => {
    const [near, far] = duplexPair();
    master.emit('connection', far);
    return near;
  };
  follower.stub.authorityNow = { kind: 'other', master: 'node-a', open };
  return follower;
}

test('a request for a route that the master lacks gets a 409 that names the members to upgrade', async () => {
  await using current = await startRest();
  for (const [status, message] of [
    [404, 'there is nothing at GET /triggers; GET /openapi.json describes this API'],
    [404, JSON.parse((await current.call('GET', '/from-the-future')).text).message],
    [405, 'POST is not allowed at /triggers'],
  ] as const) {
    await using follower = await followerOf(status, message);
    for (const reply of [
      await follower.call('GET', '/triggers'),
      await follower.call('POST', '/triggers', {}),
    ]) {
      assert.equal(reply.status, 409);
      assert.match(reply.text, /"there is nothing at .*node-a.*"CONFLICT"/);
    }
  }
});

test('a request key that only an older master rejects gives 409, but a misspelt or misplaced key gives 400', async () => {
  for (const [key, allowed, status] of [
    ['verify', 'sha256, file_name', 409],
    ['verfy', 'sha256, file_name', 400],
    ['verify', 'allow_origins, allow_methods', 400],
  ] as const) {
    await using follower = await followerOf(
      400,
      `unknown key "${key}" in the body; allowed keys: ${allowed}`,
    );
    const reply = await follower.call('POST', '/functions', { [key]: false });
    assert.deepEqual([reply.status, reply.text.includes(key)], [status, true]);
  }
});

test("a follower relays the master's 404 for a missing object, but not for a route that an old master lacks", async () => {
  await using master = await startRest();
  await using follower = await startFollower(master);
  for (const path of ['/triggers/missing', '/from-the-future'])
    assert.equal((await follower.call('GET', path)).status, 404);
  await using ofOlder = await followerOf(404, 'there is nothing at GET /functions/f');
  assert.equal((await ofOlder.call('GET', '/functions/f')).status, 409);
});
