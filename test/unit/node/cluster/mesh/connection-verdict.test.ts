import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type CheckResult,
  evaluateConnection,
  NO_FAILED_CHECKS,
} from '../../../../../node/cluster/mesh/connection-watch.ts';

const HEALTHY: CheckResult = { heard: true, gossipOut: true, gossipIn: true, gossipSilentMs: 3000 };

/** Evaluates a series of health checks on one connection, and returns the verdict after each check. */
function verdicts(...looks: Partial<CheckResult>[]) {
  let failedChecks = NO_FAILED_CHECKS;
  return looks.map((look) => {
    const reviewed = evaluateConnection(failedChecks, { ...HEALTHY, ...look });
    failedChecks = reviewed.failedChecks;
    return reviewed.verdict;
  });
}

test('a peer is dead after three checks without traffic', () => {
  assert.deepEqual(verdicts({ heard: false }, { heard: false }, { heard: false }), ['fine', 'fine', 'dead']);
});

test('any traffic from a peer resets its count of checks without traffic', () => {
  const silent = { heard: false };
  assert.deepEqual(new Set(verdicts(silent, silent, {}, silent, silent, {})), new Set(['fine']));
});

for (const lacking of ['gossipOut', 'gossipIn'] as const) {
  test(`a connection is judged mute (unable to gossip) after four consecutive checks in which ${lacking} is false`, () => {
    const look = { [lacking]: false };
    assert.deepEqual(verdicts(look, look, look, look), ['fine', 'fine', 'fine', 'mute']);
    assert.deepEqual(new Set(verdicts(look, look, look, {}, look, look)), new Set(['fine']));
  });
}

test('a connection that has carried gossip is judged mute (unable to gossip) after a minute without gossip', () => {
  assert.deepEqual(verdicts({ gossipSilentMs: 60_000 }), ['mute']);
  assert.deepEqual(verdicts({ gossipSilentMs: 59_999 }), ['fine']);
  assert.deepEqual(verdicts({ gossipSilentMs: null }), ['fine']);
});
