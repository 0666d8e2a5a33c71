import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  LOAD_COUNTED_MS,
  LOAD_TURN_MS,
  LoadTurns,
  MAX_LOADS_PER_TENANT,
} from '../../../../../node/calls/routing/load-turns.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const stop = new AbortController();
  const world = { mayStart: true };
  const turns = new LoadTurns({ mayStart: () => world.mayStart, stopped: stop.signal, clock });
  const started: string[] = [];
  const ends: (() => void)[] = [];
  const add = async (...tenants: string[]): Promise<void> => {
    for (const tenant of tenants)
      turns.add(tenant, () => {
        started.push(tenant);
        return new Promise((resolve) => ends.push(resolve));
      });
    await settled();
  };
  const endOldest = async (): Promise<void> => {
    ends.shift()?.();
    await settled();
  };
  return { clock, stop, world, started, add, endOldest };
}

test('the next load starts when the previous one has ended, or has had its turn', async () => {
  const { clock, started, add, endOldest } = setUp();
  await add('a', 'b', 'c');
  assert.deepEqual(started, ['a']);
  await endOldest();
  await clock.pass(LOAD_TURN_MS - 1);
  assert.deepEqual(started, ['a', 'b']);
  await clock.pass(1);
  assert.deepEqual(started, ['a', 'b', 'c']);
  await clock.pass(10 * LOAD_TURN_MS);
  await add('d');
  assert.equal(started.at(-1), 'd', 'a later load starts at once');
});

test('tenants take turns, and a sub-tenant shares those of its parent', async () => {
  const { clock, started, add } = setUp();
  await add('a', 'a.child', 'a', 'b', 'b');
  await clock.pass(5 * LOAD_TURN_MS);
  assert.deepEqual(started, ['a', 'b', 'a.child', 'b', 'a']);
});

test("a tenant's slow loads hold up only its own further ones", async () => {
  const { clock, started, add, endOldest } = setUp();
  await add(...Array(20).fill('slow'));
  await clock.pass(20 * LOAD_TURN_MS);
  await add('other');
  await clock.pass(LOAD_TURN_MS);
  assert.deepEqual(started, [...Array(MAX_LOADS_PER_TENANT).fill('slow'), 'other']);
  await endOldest();
  await clock.pass(10 * LOAD_TURN_MS);
  assert.deepEqual(started.slice(MAX_LOADS_PER_TENANT), ['other', 'slow']);
});

test("loads that hang hold up their tenant's others only for a limited time", async () => {
  const { clock, started, add } = setUp();
  await add(...Array(20).fill('hung'));
  await clock.pass(LOAD_COUNTED_MS - 1);
  assert.equal(started.length, MAX_LOADS_PER_TENANT);
  await clock.pass(1);
  assert.equal(started.length, MAX_LOADS_PER_TENANT + 1);
  await clock.pass(LOAD_COUNTED_MS - 1);
  assert.equal(started.length, 2 * MAX_LOADS_PER_TENANT);
});

test('no load starts while there is no room, or after a stop', async () => {
  const { clock, stop, world, started, add } = setUp();
  world.mayStart = false;
  await add('a', 'b');
  await clock.pass(10 * LOAD_TURN_MS);
  assert.deepEqual(started, []);
  world.mayStart = true;
  await clock.pass(LOAD_TURN_MS);
  stop.abort();
  await clock.pass(10 * LOAD_TURN_MS);
  assert.deepEqual(started, ['a']);
});
