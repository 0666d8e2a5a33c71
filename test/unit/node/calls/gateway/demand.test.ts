import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Loaded } from '../../../../../node/calls/gateway/demand.ts';
import {
  BUSY_SHARE,
  GatewayDemand,
  MAX_AUTOMATIC,
  QUIET_SECONDS,
  shouldAccept,
} from '../../../../../node/calls/gateway/demand.ts';

const IDLE: Loaded = { busyShare: 0, isCrowded: false };
const BUSY: Loaded = { busyShare: BUSY_SHARE + 0.01, isCrowded: false };
const CROWDED: Loaded = { busyShare: 0, isCrowded: true };

/** Lets each wanted gateway start at once, with this load. */
function grown(setting: number | 'auto', cpus: number, load: Loaded): GatewayDemand {
  const demand = new GatewayDemand(setting, cpus);
  for (let second = 0; second < 30; second++) demand.tick(Array(demand.wanted).fill(load));
  return demand;
}

test('busy gateways get company as far as the CPUs allow, and crowded ones on any machine', () => {
  const wanted = (load: Loaded) => [1, 7, 8, 64, 256].map((cpus) => grown('auto', cpus, load).wanted);
  assert.deepEqual(wanted(BUSY), [1, 1, 2, 16, MAX_AUTOMATIC]);
  assert.deepEqual(wanted({ ...IDLE, busyShare: BUSY_SHARE - 0.01 }), [1, 1, 1, 1, 1]);
  assert.deepEqual(wanted(CROWDED), Array(5).fill(MAX_AUTOMATIC));
});

test('no gateway is added while one is starting, or while one has room', () => {
  const demand = new GatewayDemand('auto', 64);
  const wanted = [[], [CROWDED], [CROWDED], [CROWDED, IDLE], [BUSY, IDLE], [CROWDED, CROWDED]].map(
    (ready) => {
      demand.review(ready);
      return demand.wanted;
    },
  );
  assert.deepEqual(wanted, [1, 2, 2, 2, 2, 3]);
});

test('a gateway is given up after an unbroken quiet minute, but not the last one with room', () => {
  const demand = grown('auto', 12, BUSY);
  const after = (seconds: number, ...ready: Loaded[]) => {
    for (let second = 0; second < seconds; second++) demand.tick(ready);
    return demand.wanted;
  };
  const quiet = [IDLE, IDLE, IDLE];
  assert.deepEqual([after(QUIET_SECONDS - 1, ...quiet), after(1, BUSY, IDLE, IDLE)], [3, 3]);
  assert.deepEqual([after(QUIET_SECONDS - 1, ...quiet), after(1, ...quiet)], [3, 2]);
  assert.deepEqual([after(QUIET_SECONDS, CROWDED, IDLE), after(QUIET_SECONDS, IDLE, IDLE)], [2, 1]);
  assert.equal(after(QUIET_SECONDS, IDLE), 1);
});

test('a fixed number of gateways ignores the load', () => {
  const demand = grown(3, 64, CROWDED);
  for (let second = 0; second < QUIET_SECONDS; second++) demand.tick([IDLE, IDLE, IDLE]);
  assert.deepEqual([demand.wanted, grown(0, 64, BUSY).wanted], [3, 1]);
});

test('a crowded gateway accepts connections only if all are crowded', () => {
  assert.deepEqual(
    [
      shouldAccept(CROWDED, [CROWDED, BUSY]),
      shouldAccept(BUSY, [CROWDED, BUSY]),
      shouldAccept(CROWDED, [CROWDED]),
    ],
    [false, true, true],
  );
});
