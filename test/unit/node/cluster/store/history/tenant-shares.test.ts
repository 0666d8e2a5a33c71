/** Whose finished runs leave the memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INLINE_OUTPUT_BYTES } from '../../../../../../protocols/schema/fields.ts';
import { tenantOf } from '../../../../../../protocols/schema/tenant.ts';
import { setUp } from './rig.ts';

const OUTPUT = {
  kind: 'inline',
  encoding: 'utf8',
  data: 'x'.repeat(INLINE_OUTPUT_BYTES),
  size: INLINE_OUTPUT_BYTES,
  truncated: false,
} as const;
const VERBOSE = { stdout: OUTPUT, stderr: OUTPUT };

function withLimit(runsInMemory: number) {
  const rig = setUp({ runsInMemory });
  let ids = 0;
  const finish = (tenant: string, count: number, result = {}): void => {
    for (let at = 0; at < count; at++) rig.end(`r${ids++}`, { tenant }, result);
  };
  const inMemory = (tenant: string): number =>
    [...rig.stateStore.finishedRuns()].filter(({ spec }) => tenantOf(spec) === tenant).length;
  return { ...rig, finish, inMemory };
}

test("a burst of runs that cannot be archived yet does not displace another tenant's", async () => {
  for (const [limit, count, result] of [
    [2000, 520, VERBOSE],
    [10, 11, {}],
  ] as const) {
    const { finish, inMemory, clock, tick } = withLimit(limit);
    finish('quiet', 3);
    clock.advance(5000);
    finish('busy', count, result);
    await tick(0);
    assert.equal(inMemory('quiet'), 3);
    await tick(5000);
    assert.equal(inMemory('quiet'), 3);
    assert.ok(inMemory('busy') < count);
  }
});

test('during a burst, the other tenants together still stay within the limit', async () => {
  const { finish, inMemory, clock, tick } = withLimit(10);
  finish('b', 6);
  finish('c', 5);
  clock.advance(5000);
  finish('busy', 20);
  await tick(0);
  assert.deepEqual({ b: inMemory('b'), c: inMemory('c') }, { b: 0, c: 5 });
});

test('sub-tenants count together', async () => {
  const { finish, inMemory, tick, stateStore } = withLimit(10);
  finish('quiet', 3);
  for (const name of 'vwxyz') finish(`busy.${name}`, 2);
  await tick();
  assert.equal(inMemory('quiet'), 3);
  assert.equal(stateStore.finishedSize.count, 9);
});

test("many small runs do not displace another tenant's few larger ones", async () => {
  const { finish, inMemory, tick } = withLimit(10);
  finish('quiet', 2, VERBOSE);
  finish('busy', 10);
  await tick();
  assert.equal(inMemory('quiet'), 2);
});
