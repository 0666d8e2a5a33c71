import assert from 'node:assert/strict';
import { test } from 'node:test';
import { incident, messagesOf, RATES } from './traffic.ts';

for (const perSecond of [1, 1000])
  test(`at ${perSecond} calls a second, an outage has one start and one end, each within two minutes`, () => {
    const { detect, clear, starts } = incident(perSecond, 1, 1);
    assert.ok(detect > 0 && detect <= 120, `detected in ${detect} s`);
    assert.ok(clear > 0 && clear <= 120, `cleared in ${clear} s`);
    assert.equal(starts, 1);
  });

test('a fifth of the calls failing is one problem', () => {
  for (const perSecond of [1, 1000]) assert.equal(incident(perSecond, 0.2, 1).starts, 1);
});

test('a scanner sends no message, with visitors or without', () => {
  for (const perSecond of [0, ...Object.values(RATES)])
    assert.deepEqual(
      messagesOf({ perSecond, seconds: 7200, failing: () => 0, scan: { seconds: 120, errors: 1 } }, 1),
      [],
    );
});

test('a restart of 15 s sends no message', () => {
  const failing = (second: number): number => Number(second % 1800 >= 1785);
  for (const perSecond of [1, 1000])
    assert.deepEqual(messagesOf({ perSecond, seconds: 3700, failing }, 1), []);
});
