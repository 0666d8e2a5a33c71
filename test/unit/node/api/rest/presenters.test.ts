/** The exact JSON of runs, tasks, members and the model, with values that a simulated cluster does not produce. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { presentCluster, presentWorkerMap } from '../../../../../node/api/rest/schemas/cluster.ts';
import { presentExplanation, presentModel } from '../../../../../node/api/rest/schemas/predictor.ts';
import { presentRunDetail } from '../../../../../node/api/rest/schemas/run-detail.ts';
import { presentResult } from '../../../../../node/api/rest/schemas/run-result.ts';
import { presentRun } from '../../../../../node/api/rest/schemas/runs.ts';
import { presentSchedule } from '../../../../../node/api/rest/schemas/schedules.ts';
import { presentHealth } from '../../../../../node/api/rest/schemas/service.ts';
import {
  presentBestTime,
  presentTask,
  presentTaskDetail,
} from '../../../../../node/api/rest/schemas/tasks.ts';
import { presentEvent, presentWebhook } from '../../../../../node/api/rest/schemas/webhooks.ts';
import type { LocalHealth } from '../../../../../node/api/service/local-node.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import {
  aDropped,
  aMember,
  aModel,
  anExplanation,
  aProfile,
  aResult,
  aRun,
  aScheduleView,
  aTask,
  aWebhookView,
  NOW,
  queuedRun,
} from './fixtures.ts';

/** What a client receives. */
const sent = (value: unknown) => JSON.parse(JSON.stringify(value));
const detailOf = (run: Run, stdout: Uint8Array | null = null, stderr: Uint8Array | null = null) =>
  sent(presentRunDetail({ run, stdout, stderr }));

test("a run's result has the fields of the original API, and the newer fields", () => {
  assert.deepEqual(sent(presentResult({ run: aRun('r1'), stdout: Buffer.from('out'), stderr: null })), {
    id: 'r1',
    cos: 4,
    command: 'python3',
    input_size: 1024,
    pid: 4242,
    stdout: 'out',
    stderr: '',
    exit_status: 0,
    timestamp: '2025-01-31T12:00:00.010Z',
    execution_time: { secs: 2, nanos: 15_000_001 },
    warm: null,
    prepared_at: '2025-01-31T12:00:00.008Z',
    // `ended_at` is capped at the run's finish time, although the node reported a longer duration.
    ended_at: '2025-01-31T12:00:00.040Z',
    usage: {
      user_ns: 2_000_000_000,
      system_ns: 5_000_000,
      minor_faults: 950,
      peak_memory_bytes: 9_400_320,
    },
    node: 'node-a',
    domain: 0,
    ways: 4,
    enforcement: 'unenforced',
    enforcement_reason: 'no CAT here',
    cache_use: null,
    bandwidth_percent: null,
    usual_ways: null,
    isolation: null,
    choice: null,
    state: 'succeeded',
    error: null,
    attempts: 1,
    cpus: [0, 1],
    stdout_truncated: true,
    stderr_truncated: false,
    stdout_base64: null,
    stderr_base64: null,
  });
});

test('a run response includes its cache counters', () => {
  const occupancyBytes = { last: 1, peak: 3, mean: 2 };
  const cacheUse = {
    samples: 7,
    occupancyBytes,
    bandwidthBytesPerSecond: null,
    localBandwidthBytesPerSecond: null,
  };
  const run = aRun('r1', { result: { ...aResult, cacheUse, bandwidthPercent: 30 } });
  const { result } = detailOf(run);
  assert.equal(result.bandwidth_percent, 30);
  assert.deepEqual(result.cache_use, {
    samples: 7,
    occupancy_bytes: occupancyBytes,
    bandwidth_bytes_per_second: null,
    local_bandwidth_bytes_per_second: null,
  });
});

test('a run that was lost without a result is reported as lost', () => {
  const lost = aRun('r9', {
    state: 'lost',
    result: null,
    assignment: null,
    startedAtMs: null,
    error: 'no node',
  });
  const result = sent(presentResult({ run: lost, stdout: null, stderr: null }));
  assert.deepEqual(
    [result.pid, result.exit_status, result.timestamp, result.state, result.error, result.cos, result.stdout],
    [null, null, null, 'lost', 'no node', 6, ''],
  );
});

test("a run response explains how the run's number of cache ways was chosen", () => {
  const choice = {
    needed: 3,
    ways: 4,
    expectedSlowdown: 1.01,
    atMost: 1.03,
    maxSlowdown: 1.05,
    model: 'm',
    modelVersion: 2,
  };
  const run = aRun('c1', {
    spec: { ...aRun('c1').spec, choice },
    result: aResult,
  });
  const json = detailOf(run);
  const shown = {
    needed: 3,
    ways: 4,
    expected_slowdown: 1.01,
    at_most: 1.03,
    guaranteed: false,
    max_slowdown: 1.05,
    model: 'm',
    model_version: 2,
  };
  assert.deepEqual(json.choice, shown);
  assert.deepEqual(json.result.choice, shown);
});

test('the response for a profiling run includes the measured time and cache counters', () => {
  const counts = { cycles: 1234, iRefs: 1000, l1Misses: 3, llMisses: 2 };
  const measured = aRun('m1', {
    spec: { ...aRun('m1').spec, measure: { profiler: 'cachegrind', ways: 7, wayBytes: 131072 } },
    result: { ...aResult, measurement: { seconds: 0.5, counts, processes: null } },
  });
  const json = detailOf(measured);
  assert.deepEqual(json.measure, { profiler: 'cachegrind', ways: 7, way_bytes: 131072 });
  const expected = { seconds: 0.5, cycles: 1234, i_refs: 1000, l1_misses: 3, ll_misses: 2 };
  assert.deepEqual(json.measurement, expected);
});

test('a benchmark response reports the mean run time that was measured with the most cache ways', () => {
  const times: readonly [number, string][] = [
    [0, '0us'],
    [0.00085, '850us'],
    [0.0009996, '1ms'],
    [0.0015, '1.5ms'],
    [0.00996, '10ms'],
    [0.015, '15ms'],
    [0.9996, '1s'],
    [1.2341, '1.234s'],
    [75.5, '75.5s'],
  ];
  for (const [seconds, shown] of times) {
    const time = presentBestTime({
      ...aProfile('t1', 1024),
      points: [
        { ways: 2, seconds: [9] },
        { ways: 11, seconds: [seconds] },
        { ways: 10, seconds: [9] },
      ],
    });
    assert.equal(time, shown);
  }
});

test('binary output is also returned in base64, but text truncated inside a character is not', () => {
  const run = aRun('b1');
  const result = run.result && {
    ...run.result,
    stdout: { ...run.result.stdout, truncated: false },
    stderr: { ...run.result.stderr, truncated: true },
  };
  const outputs = (stdout: Uint8Array, stderr: Uint8Array) => {
    const shown = detailOf({ ...run, result }, stdout, stderr).result;
    return [shown.stdout, shown.stdout_base64, shown.stderr, shown.stderr_base64];
  };
  const half = Buffer.from('aä').subarray(0, 2);
  assert.deepEqual(outputs(half, half), ['a\ufffd', half.toString('base64'), 'a\ufffd', null]);
  const marked = Buffer.from('\ufeffä');
  assert.deepEqual(outputs(marked, Buffer.of(0xff)), ['\ufeffä', null, '\ufffd', '/w==']);
});

test('a run reports its speculative attempt and which attempt won', () => {
  const rival = { runId: 's1', node: 'n2', afterMs: 60_500, expectedMs: 20_000 };
  const beaten = { node: 'n1', domain: 0, ways: 1, term: 1, attempt: 1, atMs: 1 };
  const raceOf = (run: Partial<Run>) => detailOf(aRun('r1', run)).race;
  const expectedRace = {
    run_id: 's1',
    node: 'n2',
    after_seconds: 60.5,
    expected_seconds: 20,
    beaten_node: null,
  };
  assert.equal(raceOf({}), null);
  assert.deepEqual(raceOf({ state: 'running', rival }), { ...expectedRace, state: 'running' });
  assert.deepEqual(raceOf({ rival }), { ...expectedRace, state: 'cancelled' });
  assert.deepEqual(raceOf({ rival: { ...rival, ended: 'lost' } }), { ...expectedRace, state: 'lost' });
  const won = { ...expectedRace, state: 'succeeded', beaten_node: 'n1' };
  assert.deepEqual(raceOf({ rival: { ...rival, beaten } }), won);
  const spec = { ...aRun('r1').spec, rivalOf: { runId: 'r0', expectedMs: 1 } };
  assert.equal(detailOf(aRun('r1', { spec })).rival_of, 'r0');
});

test('a listed run has its settings, but no result', () => {
  assert.deepEqual(sent(presentRun({ run: queuedRun('q1') })), {
    run_id: 'q1',
    function_name: null,
    task_id: 't1',
    purpose: 'run',
    mode: 'BENCHMARKED',
    state: 'queued',
    command: 'python3',
    input_size: 1024,
    time_limit_seconds: 60,
    node: null,
    domain: null,
    ways: 6,
    choice: null,
    best_effort: false,
    measure: null,
    measurement: null,
    secrets: [],
    tenant: 'default',
    priority: 0,
    start_by: null,
    finish_by: null,
    requires: [],
    prefers: [],
    spread: false,
    memory_bytes: null,
    cpus: 1,
    retried: 0,
    attempts: 0,
    created_at: '2025-01-31T12:00:00.000Z',
    assigned_at: null,
    started_at: null,
    finished_at: null,
    error: null,
  });
});

test('a task has its settings, and in detail also its profiles and its drift', () => {
  assert.deepEqual(sent(presentTask(aTask('t1'))), {
    task_id: 't1',
    name: 'name of t1',
    file_name: 't1.py',
    sha256: '0'.repeat(64),
    size: 3,
    command: null,
    secrets: [],
    entry: null,
    environment: {},
    warm: 0,
    max_running: null,
    memory_bytes: null,
    cpus: 1,
    tenant: 'default',
    version: 1,
    created_at: '2025-01-31T12:00:00.000Z',
  });
  const view = { task: aTask('t1'), profiles: [aProfile('t1', 1024)], drift: null };
  const one = sent(presentTaskDetail(view, () => null));
  const [profile] = one.profiles as { points: unknown[]; measured_at: string }[];
  assert.equal(profile?.measured_at, '2025-01-31T12:00:00.000Z');
  const spread_seconds = 0.001 * Math.SQRT2;
  const point = profile?.points[1] as { spread_seconds: number };
  assert.ok(Math.abs(point.spread_seconds - spread_seconds) < 1e-12);
  assert.deepEqual(
    { ...point, spread_seconds },
    {
      ways: 16,
      seconds: [0.014, 0.016],
      mean_seconds: 0.015,
      spread_seconds,
      bandwidth_bytes_per_second: null,
    },
  );
  assert.equal(one.drift, null);
  const drift = {
    sinceMs: NOW,
    inputSize: 7,
    ways: 4,
    beforeSeconds: 1,
    afterSeconds: 2,
    message: 'benchmark it again',
  };
  assert.deepEqual(sent(presentTaskDetail({ ...view, drift }, () => null)).drift, {
    since: '2025-01-31T12:00:00.000Z',
    input_size: 7,
    ways: 4,
    before_seconds: 1,
    after_seconds: 2,
    message: 'benchmark it again',
  });
});

const MEMBERS = [aMember('node-a', '10.0.0.1', true), aMember('node-b', '10.0.0.2', false)];
const CONSENSUS = {
  ...emptyStatus('node-a'),
  term: 3,
  leader: 'node-a',
  commitIndex: 42,
  appliedIndex: 41,
  lastIndex: 43,
  configuration: { voters: ['node-a'], learners: ['node-b'] },
};

test('a worker has its capacity, unless it has never reported one', () => {
  const information = sent(presentWorkerMap(MEMBERS, null));
  assert.deepEqual(information['node-a'], {
    id: 'node-a',
    name: 'name-node-a',
    host: '10.0.0.1',
    addresses: ['/ip4/10.0.0.1/tcp/8300'],
    may_vote: true,
    joined_by: null,
    role: 'master',
    alive: true,
    drained: false,
    runs: 0,
    lag: null,
    last_heard_seconds: 0.25,
    joined_at: '2025-01-31T12:00:00.000Z',
    version: '0.1.0',
    cpus: 2,
    feature_level: 1,
    cpu_model: 'Fake CPU',
    memory_bytes: 8e9,
    free_memory_bytes: 4e9,
    load: 0.5,
    enforcement: 'unenforced',
    profilers: ['cachegrind', 'wallclock'],
    takes_runs: true,
    troubles: [],
    labels: [],
    ways: 16,
    free_ways: 12,
    total_cache: 16,
    free_cache: 12,
    llc: [
      {
        id: 0,
        cpus: [0, 1],
        ways: 16,
        free_ways: 12,
        way_bytes: 1 << 20,
        masks: { reserve: 0xc000, foreign: 0, io: 0, pool: 0 },
        occupancy_bytes: 4096,
        min_ways: 1,
        pool_bandwidth_percent: 50,
        runs: [
          {
            run_id: 'r1',
            attempt: 1,
            domain: 0,
            ways: 4,
            sensitive: true,
            hold: 'partition',
            mask: 15,
            occupancy_bytes: 4096,
          },
        ],
      },
    ],
  });
  const silentNode = information['node-b'] as Record<string, unknown>;
  assert.deepEqual(
    [silentNode.alive, silentNode.cpus, silentNode.ways, silentNode.llc],
    [false, null, null, []],
  );
});

test('the cluster has its consensus state, its health and its queue', () => {
  const health = { state: 'degraded', reasons: ['node-b is away: start it'] } as const;
  const versions = { members: 2, tasks: 1, profiles: 1, runs: 4, models: 3, observations: 5 };
  const view = {
    clusterId: 'c0ffee',
    consensus: CONSENSUS,
    members: MEMBERS,
    versions,
    queued: 1,
    running: 2,
    health,
  };
  const { members, ...rest } = sent(presentCluster(view, null));
  assert.equal(members.length, 2);
  assert.deepEqual(rest, {
    cluster_id: 'c0ffee',
    term: 3,
    master: 'node-a',
    voters: ['node-a'],
    learners: ['node-b'],
    commit_index: 42,
    applied_index: 41,
    last_index: 43,
    feature_level: 1,
    health,
    versions,
    queued: 1,
    running: 2,
  });
});

test("a node's health says that it has no master, was removed or has a full disk", () => {
  const health: LocalHealth = {
    id: 'node-a',
    name: 'alpha',
    version: '9.9.9',
    consensus: { ...CONSENSUS, leader: null },
    objections: [],
    enforcement: 'unenforced',
    uptimeSeconds: 12.5,
    modelVersion: 3,
    removed: null,
    leaving: null,
    troubles: [],
    room: null,
    starts: { cold: 5, warm: 2 },
  };
  assert.deepEqual(sent(presentHealth(health)), {
    status: 'no_master',
    message: 'there is no master now: an election is in progress, or a majority of the voters is down',
    id: 'node-a',
    name: 'alpha',
    version: '9.9.9',
    role: 'voter',
    term: 3,
    master: null,
    enforcement: 'unenforced',
    troubles: [],
    disk: null,
    uptime_seconds: 12.5,
  });
  assert.partialDeepStrictEqual(presentHealth({ ...health, removed: 'removed; start anew' }), {
    status: 'removed',
    message: 'removed; start anew',
  });
  const full = presentHealth({
    ...health,
    room: { directory: '/d', freeBytes: 1, reserveBytes: 2, isLow: true },
    troubles: [
      { code: 'disk-low', subject: { kind: 'node', tenant: null, name: 'a' }, details: 'the disk is full' },
    ],
  });
  assert.deepEqual(
    [full.status, full.message, full.troubles, full.disk],
    ['disk_full', 'the disk is full', ['the disk is full'], { free_bytes: 1, reserve_bytes: 2 }],
  );
});

test("the model endpoint lists the current and all other model versions, each node's version, and discarded models", () => {
  const json = sent(
    presentModel({
      info: anExplanation.model,
      generosity: -0.1,
      models: { current: 3, versions: [aModel], dropped: [aDropped] },
      members: MEMBERS,
      training: { running: { sinceMs: NOW, learned: { tasks: 4, points: 30 } }, last: 'it was dropped' },
    }),
  );
  const { versions, dropped, ...more } = json;
  assert.deepEqual(more, {
    model: 'fake',
    backend: 'cpu',
    version: 3,
    description: 'A fake.',
    generosity: -0.1,
    sha256: 'c'.repeat(64),
    current: 3,
    nodes: [
      { id: 'node-a', name: 'name-node-a', alive: true, version: 3, backend: 'cpu' },
      { id: 'node-b', name: 'name-node-b', alive: false, version: null, backend: null },
    ],
    training: {
      running: { since: new Date(NOW).toISOString(), tasks: 4, points: 30 },
      last: 'it was dropped',
    },
  });
  const score = { within: 0.9, ways_ratio: 1.2, questions: 100 };
  const origin = {
    base: 0,
    before: { loss: 1, ...score },
    after: { loss: 0.5, ...score },
    extent: { functions: 30, curves: 200, points: 3000 },
    learned: { tasks: 4, points: 20 },
    seed: 7,
    backend: 'cpu',
    node: 'node-a',
    trained_at: new Date(NOW).toISOString(),
  };
  assert.deepEqual(versions, [{ version: 3, sha256: 'b'.repeat(64), size: 1000, ...origin }]);
  assert.deepEqual(dropped, [{ ...origin, base: 3, trained_at: new Date(5_000).toISOString() }]);
});

test("a prediction's explanation has the measured points, the curve, the uncertainty band and the chosen cache ways", () => {
  assert.deepEqual(sent(presentExplanation(anExplanation)), {
    task_id: 't1',
    function: 'name of t1',
    input_size: 1024,
    mode: 'BENCHMARKED',
    ways: 2,
    needed: 2,
    why: '2 of 4 ways',
    expected_slowdown: 1.01,
    at_most: 1.04,
    max_slowdown: 1.05,
    generosity: -0.1,
    cache: { ways: 4, way_bytes: 1 << 20 },
    model: { name: 'fake', version: 3, backend: 'cpu' },
    full_cache_seconds: 2,
    slowdown: [1.4, 1.01, 1, 1],
    quantiles: [
      { level: 0.05, slowdown: [1.3, 1, 1, 1] },
      { level: 0.95, slowdown: [1.5, 1.04, 1.01, 1] },
    ],
    measured: [
      {
        input_size: 1024,
        profiler: 'cachegrind',
        origin: 'benchmark',
        way_bytes: 1 << 20,
        weight: 1,
        points: [
          { ways: 1, mean_seconds: 2.8, samples: 1 },
          { ways: 4, mean_seconds: 2, samples: 2 },
        ],
      },
    ],
    calibration: { price: 0.3, aim: 0.9, runs: 12 },
    interference: { sensitivity: { value: 1.3, basis: 'measurement' }, pressure: null },
    cache_need: {
      ways: 2,
      max_slowdown: 1.05,
      target_unreachable: false,
      source: 'benchmark',
      observed: null,
      benchmark_outdated: false,
      obstacle: null,
      sensitivity: 1.3,
      pressure: null,
    },
    workers: [],
    recommendation: {
      verdict: 'cache-matters',
      message: 'Cache matters.',
      command: 'fsched run sort 1024',
      max_slowdown: 1.05,
      ways: 2,
      simulated: true,
      enforced: true,
      notes: [],
    },
    drift: null,
  });
});

test('a schedule has its last run and its last skipped time', () => {
  assert.deepEqual(sent(presentSchedule(aScheduleView)), {
    name: 'nightly',
    function_name: 'sort',
    cron: '*/5 * * * *',
    timezone: 'UTC',
    max_slowdown: null,
    missed: 'once',
    overlap: 'allow',
    created_at: '2025-01-31T12:00:00.000Z',
    created_by: 'test',
    tenant: 'default',
    parameters: { input_size: 5 },
    paused: false,
    next_at: '2025-01-31T12:05:00.000Z',
    last_run: { run_id: 'r1', due_at: '2025-01-31T12:00:00.000Z', state: 'succeeded' },
    last_skipped: { due_at: '2025-01-31T11:55:00.000Z', reason: 'run r0 was not over yet' },
    trouble: null,
  });
});

test('a webhook is shown without its secret', () => {
  const at = '2025-01-31T12:00:00.000Z';
  assert.deepEqual(sent(presentWebhook(aWebhookView)), {
    name: 'ci',
    url: 'https://example.com/hook',
    function_name: null,
    created_at: at,
    created_by: 'test',
    tenant: null,
    pending: 1,
    last_sent_at: at,
    last_given_up: { run_id: 'r0', at, reason: 'it answered 500' },
    trouble: 'it answered 502',
  });
});

test('a webhook event has the final state and the summary of the run', () => {
  const event = JSON.parse(presentEvent(aRun('r1', { state: 'failed' }), { functionName: 'sort' }));
  assert.deepEqual([event.type, event.timestamp], ['run.failed', '2025-01-31T12:00:00.040Z']);
  assert.deepEqual([event.data.run_id, event.data.state, event.data.result], ['r1', 'failed', undefined]);
});
