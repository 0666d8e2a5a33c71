import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cancel } from '../../../../../node/base/lib/ports.ts';
import { ConnectionShares, halved } from '../../../../../node/calls/http/connection-shares.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { startFollower, startRest, until } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

/** Takes connections until one is refused. */
function fill(shares: ConnectionShares, tenant: string, subject: string, address = ''): Cancel[] {
  const held: Cancel[] = [];
  for (;;) {
    const release = shares.take({ tenant, subject }, address);
    if (release === null) return held;
    held.push(release);
  }
}

test('a pool is crowded before one function alone is refused', () => {
  const shares = new ConnectionShares({ maxConnections: 80, maxConnectionsPerAddress: 80 });
  const held = fill(shares, 'a', 'f');
  assert.equal(held.length, 40);
  for (const release of held.splice(34)) release();
  assert.equal(shares.isCrowded, true);
  for (const release of held.splice(32)) release();
  assert.equal(shares.isCrowded, false);
});

test('one function cannot take all connections, and can take as many again after releasing its connections', () => {
  const shares = new ConnectionShares(halved(restDefaults));
  const held = [fill(shares, 'a', 'f'), fill(shares, 'a', 'g'), fill(shares, 'b', 'f')];
  assert.deepEqual(
    held.map(({ length }) => length),
    [1024, 171, 228],
  );
  for (const release of held.flat()) release();
  assert.equal(fill(shares, 'a', 'f').length, 1024);
});

test('a tenant cannot take the whole connection pool by using many functions or many sub-tenants', () => {
  for (const [tenantOf, left] of [
    [() => 'a', 205],
    [(index: number) => `a.t${index}`, 114],
  ] as const) {
    const shares = new ConnectionShares(halved(restDefaults));
    for (let index = 0; index < 2000; index++) fill(shares, tenantOf(index), `f${index}`);
    assert.equal(fill(shares, 'b', 'f').length, left);
  }
});

test('tenants, however many, leave a quarter of the connections free for health probes and operators', () => {
  const shares = new ConnectionShares(halved(restDefaults));
  assert.equal(Array.from({ length: 100 }, (_, index) => fill(shares, `t${index}`, 'f')).flat().length, 1536);
});

test('competing tenants converge on equal shares of the connections', () => {
  const shares = new ConnectionShares(halved(restDefaults));
  const first = fill(shares, 'a', 'f');
  const late = fill(shares, 'b', 'f');
  for (let turn = 0; turn < 5000; turn++) {
    for (const held of [first, late]) held.shift()?.();
    // In each round, the tenant that arrived earlier requests connections first.
    first.push(...fill(shares, 'a', 'f'));
    late.push(...fill(shares, 'b', 'f'));
  }
  assert.ok(Math.abs(first.length - late.length) < 10, `${first.length} and ${late.length}`);
});

test('one tenant cannot use up the connection limit of a remote address that other tenants also use', () => {
  const shares = new ConnectionShares(halved(restDefaults));
  const held = fill(shares, 'a', 'f', '192.0.2.1');
  assert.deepEqual([held.length, fill(shares, 'b', 'f', '192.0.2.1').length], [256, 86]);
  assert.equal(fill(shares, 'a', 'f', '192.0.2.2').length, 256);
});

test('waits for runs and output streams count against the connection limits of the node that the client connected to', async () => {
  const stub = new StubNode();
  const gate = Promise.withResolvers<void>();
  let waiting = 0;
  const { runReader } = stub.services;
  const awaitEnd = runReader.awaitEnd.bind(runReader);
  const open = runReader.output.open.bind(runReader.output);
  const wait = () => {
    waiting += 1;
    return gate.promise;
  };
  runReader.awaitEnd = (...asked) => wait().then(() => awaitEnd(...asked));
  stub.onOutput = (...asked) => wait().then(() => open(...asked));
  await using master = await startRest({ maxConnections: 1 }, stub);
  for (const [method, path] of [
    ['POST', '/submit?wait=30'],
    ['POST', '/functions/f/invoke?durable=true'],
    ['GET', '/runs/r1/output?follow=true'],
  ] as const) {
    await using entry = await startFollower(master, { maxConnections: 16 });
    const send = (to: string = path) =>
      entry.call(method, to, method === 'POST' ? { function_name: 'f' } : undefined);
    waiting = 0;
    for (let each = 0; each < 4; each++) void send().catch(() => null);
    await until(() => waiting === 4);
    const refused = await send();
    assert.deepEqual([refused.status, refused.json.code], [429, 'QUEUE_FULL'], path);
    assert.equal((await entry.call('POST', '/submit', { function_name: 'f' })).status, 202);
  }
  gate.resolve();
});

test('requests that do not wait take no share of the connections', async () => {
  await using rest = await startRest({ maxConnections: 8 });
  const gate = Promise.withResolvers<void>();
  const count = 6;
  let arrived = 0;
  rest.stub.master.record = async () => {
    if (++arrived === count) gate.resolve();
    return succeed(await gate.promise);
  };
  const create = () => rest.call('POST', '/tokens', { kind: 'api' }).finally(gate.resolve);
  for (const { status } of await Promise.all(Array.from({ length: count }, create)))
    assert.equal(status, 201);
});
