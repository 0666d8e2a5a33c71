/** The health probes of load balancers and process supervisors, which have no token. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  nobodyTrusted,
  noMasterAuthority,
  other,
  sendRaw,
  startFollower,
  startRest,
  until,
} from './harness.ts';

const startUntrusting = (options = {}) => startRest(options, undefined, { trusts: nobodyTrusted });

test('the probes report a node as live in any state, but as ready only while it should get traffic', async () => {
  await using rest = await startUntrusting();
  const { stub } = rest;
  const ask = async (path: string) => {
    const { status, json, headers } = await rest.call('GET', path);
    assert.equal((await rest.call('HEAD', path)).status, status);
    return [status, json, headers['retry-after']];
  };
  const good = [200, { status: 'ok' }, undefined];
  assert.deepEqual([await ask('/livez'), await ask('/readyz')], [good, good]);

  stub.leaving = 'it is being stopped';
  const refusal = { message: 'it is being stopped', code: 'UNAVAILABLE' };
  assert.deepEqual([await ask('/livez'), await ask('/readyz')], [good, [503, refusal, undefined]]);

  stub.leaving = null;
  stub.authorityNow = noMasterAuthority;
  const noMaster = { message: 'An election is going on.', code: 'NO_MASTER' };
  assert.deepEqual([await ask('/livez'), await ask('/readyz')], [good, [503, noMaster, '1']]);
});

test('both listeners report a node as ready for calls without a master, until it leaves or loses its lease', async () => {
  await using rest = await startUntrusting({
    functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' },
  });
  const { stub } = rest;
  const port = Number(rest.server.functionUrls?.split(':').at(-1));
  const askUrls = async (headers: string) =>
    Number((await sendRaw(port, `GET /readyz/calls HTTP/1.0\r\n${headers}\r\n`)).split(' ')[1]);
  const ask = async () => [
    (await rest.call('GET', '/readyz/calls')).status,
    await askUrls(''),
    await askUrls('Host: node-1:8400\r\n'),
  ];
  stub.authorityNow = noMasterAuthority;
  stub.addToken('t', 'read');
  stub.invoker.leaseMs.tokens = 0;
  assert.deepEqual(await ask(), [200, 200, 200]);
  assert.equal(await askUrls('Host: f.fn.test\r\n'), 404, "a function's host name has no probe");
  assert.equal(
    (await rest.call('GET', '/functions/f/logs', undefined, { authorization: 'Bearer t' })).status,
    503,
  );
  stub.leaving = 'it is drained';
  assert.deepEqual(await ask(), [503, 503, 503]);
  stub.leaving = null;
  stub.invoker.leaseMs.calls = 0;
  assert.deepEqual(await ask(), [503, 503, 503]);
});

test('health probes ignore request headers and are not rate-limited', async () => {
  await using rest = await startUntrusting({ rateLimit: 1 });
  for (const path of ['/livez', '/readyz/'])
    for (const headers of [
      { host: 'balancer.example.org' },
      { authorization: 'Bearer wrong' },
      { 'x-forwarded-for': '10.0.0.1' },
      ...Array.from({ length: 10 }, () => ({})),
    ])
      assert.equal((await rest.call('GET', path, undefined, headers)).status, 200, JSON.stringify(headers));
});

test('a short election does not make a node unready', async () => {
  await using rest = await startUntrusting({ electionGraceMs: 600_000 });
  await using master = await startRest();
  rest.stub.authorityNow = noMasterAuthority;
  const { authorityAsked } = rest.stub;
  const answer = rest.call('GET', '/readyz');
  await until(() => rest.stub.authorityAsked > authorityAsked);
  rest.stub.authorityNow = other(master);
  assert.equal((await answer).status, 200);
});

test('HEAD behaves like GET without a body, even for endless streams', async () => {
  await using master = await startRest();
  await using rest = await startFollower(master);
  for (const path of [
    '/',
    '/tasks',
    '/runs/r1',
    '/runs/none',
    '/events',
    '/runs/r1/output?follow=true',
    '/tokens',
  ]) {
    const head = await rest.call('HEAD', path);
    const get = await rest.call('GET', path);
    assert.deepEqual([head.status, head.text], [get.status, ''], path);
    assert.equal(head.headers['content-type'], get.headers['content-type'], path);
  }
});

test('a trailing slash in a path is ignored', async () => {
  await using rest = await startRest();
  for (const path of ['/runs', '/tasks/task-1', '/healthz'])
    assert.equal((await rest.call('GET', `${path}/`)).text, (await rest.call('GET', path)).text, path);
  assert.equal((await rest.call('POST', '/submit/', { function_name: 'f' })).status, 202);
  assert.equal((await rest.call('TRACE', '/runs/')).headers.allow, 'GET, HEAD');
});
