import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TrafficLimit, type TrafficSource } from '../../../../node/llc/traffic-limit.ts';

/** Two sockets of 16 CPUs. Each is assumed to have 80 GB/s, and so is limited to 56. */
const DOMAINS = [0, 1, 2, 3].map((id) => ({
  id,
  socket: id >> 1,
  cpus: Array.from({ length: 8 }, (_, at) => 8 * id + at),
  ways: 12,
  wayBytes: 1,
}));

type Source = Omit<TrafficSource, 'setPaused'> & { readonly domain: number };

const run = (gigabytes: number, changes: Partial<Source> = {}): Source => ({
  domain: 1,
  policy: { bandwidthBytesPerSecond: gigabytes * 1e9 },
  work: 'best-effort',
  isComputing: () => true,
  ...changes,
});
const TARGET = run(0, { domain: 0, work: 'call', policy: { maxSlowdown: 1.1 } });
const ASLEEP = { isComputing: () => false };

function setUp(sources: readonly Source[], peak: number | 'auto' = 'auto') {
  const paused = new Set<number>();
  const all = sources.map((each, at) => ({
    ...each,
    setPaused: (_: string, isPaused: boolean) => void (isPaused ? paused.add(at) : paused.delete(at)),
  }));
  const limit = new TrafficLimit(
    { domains: DOMAINS, peak },
    { processesOn: ({ id }) => all.filter(({ domain }) => domain === id) },
  );
  /** Returns the indexes of the paused sources. */
  const round = (): number[] => {
    limit.review();
    return [...paused];
  };
  assert.deepEqual(round(), [], 'a new run first gets a round');
  return { limit, round };
}

test('the heaviest best-effort runs are paused until the traffic of their socket is under the limit', () => {
  const heavyCall = run(60, { work: 'call' });
  for (const [sources, expected] of [
    [[run(25), run(30)], []],
    [[run(25), run(32)], [1]],
    [
      [run(20), run(45), run(40)],
      [1, 2],
    ],
    [[run(25), run(32, { domain: 2 })], []],
    [[run(25), run(32, ASLEEP)], []],
    [[run(25), run(32, { work: null })], []],
    [[run(25), run(32, { work: 'reserved' })], [0]],
    [[heavyCall, run(3), run(0, { policy: {} }), run(0, { policy: { pressure: 1 } })], [3]],
    [
      [heavyCall, ...Array<Source>(9).fill(run(4))],
      [1, 2, 3, 4, 5],
    ],
  ] as const)
    assert.deepEqual(setUp([...sources, TARGET]).round(), expected, JSON.stringify(sources));
  assert.deepEqual(setUp([run(8), TARGET], 10e9).round(), [0]);
});

test('no run is paused for memory traffic unless a call with a target computes on its socket', () => {
  for (const changes of [ASLEEP, { domain: 2 }, { policy: {} }, { work: 'reserved' }] as const)
    assert.deepEqual(setUp([run(99), { ...TARGET, ...changes }]).round(), []);
});

test('a heavy run is paused for at most ten rounds in a row, and then gets every fourth', () => {
  let isCalled = false;
  const { round } = setUp([run(99), { ...TARGET, isComputing: () => isCalled }]);
  for (let count = 0; count < 50; count++) round();
  isCalled = true;
  assert.equal(Array.from({ length: 20 }, () => round().length).join(''), '11111111110111011101');
});

test('a socket is saturated while the traffic that cannot be paused exceeds the limit', () => {
  let isCalled = true;
  const { limit, round } = setUp([run(99), run(60, { work: 'call', isComputing: () => isCalled }), TARGET]);
  assert.deepEqual(
    DOMAINS.map(({ id }) => limit.isSaturated(id)),
    [true, true, false, false],
  );
  isCalled = false;
  round();
  assert.equal(limit.isSaturated(0), false);
});

test('a socket whose calls have exceeded its peak stays saturated for fifty rounds', () => {
  let isCalled = true;
  const { limit, round } = setUp([run(81, { work: 'call', isComputing: () => isCalled }), TARGET]);
  isCalled = false;
  const states = Array.from({ length: 60 }, () => round() && limit.isSaturated(0));
  assert.equal(states.indexOf(false), 50);
});

test('a round reads every run, but only one known call per CPU, in rotation', (t) => {
  const probes = Array.from({ length: 49 }, () => t.mock.fn(() => false));
  const sources = probes.map((isComputing, at) =>
    run(5, { isComputing, work: at === 0 ? 'best-effort' : 'call' }),
  );
  const { round } = setUp([TARGET, ...sources]);
  for (let rounds = 0; rounds < 3; rounds++) round();
  assert.deepEqual(
    probes.map(({ mock }) => mock.callCount()),
    [4, ...Array(48).fill(2)],
  );
});
