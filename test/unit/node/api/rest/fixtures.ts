/** Sample values for the REST tests. */

import type { Explanation } from '../../../../../node/api/service/explain.ts';
import type { ScheduleView } from '../../../../../node/master/triggers/schedule-service.ts';
import type { WebhookView } from '../../../../../node/master/triggers/webhook-service.ts';
import type { ModelVersion } from '../../../../../protocols/schema/model.ts';
import type { Run, RunResult } from '../../../../../protocols/schema/run.ts';
import type { Profile, Task } from '../../../../../protocols/schema/task.ts';
import type { MemberView } from '../../../../../protocols/schema/views.ts';
import {
  memberOf,
  resultOf,
  scheduleOf,
  shareOf,
  specOf,
  webhookOf,
} from '../../../../support/builders/entities.ts';
import { candidate } from '../../cluster/state/fixtures.ts';

export const NOW = Date.UTC(2025, 0, 31, 12);

export const aTask = (id: string, createdAtMs = NOW): Task => ({
  id,
  name: `name of ${id}`,
  fileName: `${id}.py`,
  sha256: '0'.repeat(64),
  size: 3,
  command: null,
  secrets: [],
  createdAtMs,
});

export const aProfile = (taskId: string, inputSize: number): Profile => ({
  taskId,
  inputSize,
  command: 'python3',
  profiler: 'wallclock',
  note: null,
  ways: 16,
  wayBytes: 1 << 20,
  cpuModel: 'Fake CPU',
  node: 'node-a',
  points: [
    { ways: 1, seconds: [0.03] },
    { ways: 16, seconds: [0.014, 0.016] },
    { ways: 4, seconds: [0.02] },
  ],
  measuredAtMs: NOW,
});

export const aResult: RunResult = resultOf({
  pid: 4242,
  exitStatus: 0,
  signal: null,
  stdout: { kind: 'inline', encoding: 'utf8', data: 'out', size: 3, truncated: true },
  stderr: { kind: 'inline', encoding: 'utf8', data: '', size: 0, truncated: false },
  executionTimeNs: 2_015_000_001,
  preparedAtMs: NOW + 8,
  startedAtMs: NOW + 10,
  usage: { userNs: 2_000_000_000, systemNs: 5_000_000, minorFaults: 950, peakMemoryBytes: 9_400_320 },
  cpus: [0, 1],
  enforcement: 'unenforced',
  enforcementReason: 'no CAT here',
});

export const aRun = (id: string, over: Partial<Run> = {}): Run => ({
  spec: specOf({ id, inputSize: 1024, ways: 6, createdAtMs: NOW }),
  state: 'succeeded',
  assignment: { node: 'node-a', domain: 0, ways: 4, term: 3, attempt: 1, atMs: NOW },
  attempts: 1,
  startedAtMs: NOW + 10,
  finishedAtMs: NOW + 40,
  result: aResult,
  error: null,
  ...over,
});

export const queuedRun = (id: string): Run =>
  aRun(id, {
    state: 'queued',
    assignment: null,
    attempts: 0,
    startedAtMs: null,
    finishedAtMs: null,
    result: null,
  });

export const aScheduleView: ScheduleView = {
  schedule: scheduleOf('nightly', { parameters: '{"input_size":5}', createdAtMs: NOW }),
  paused: false,
  settledAtMs: NOW,
  nextAtMs: NOW + 300_000,
  lastRun: { runId: 'r1', dueAtMs: NOW },
  lastRunState: 'succeeded',
  lastSkipped: { dueAtMs: NOW - 300_000, reason: 'run r0 was not over yet' },
  trouble: null,
};

export const aWebhookView: WebhookView = {
  webhook: webhookOf('ci', { createdAtMs: NOW, secrets: [{ name: 'SIGNING', size: 24, sealed: null }] }),
  pending: [{ runId: 'r1', endedAtMs: NOW }],
  lastSentAtMs: NOW,
  lastGivenUp: { runId: 'r0', atMs: NOW, reason: 'it answered 500' },
  trouble: 'it answered 502',
};

export const aMember = (id: string, host: string, alive: boolean): MemberView => ({
  member: memberOf(id, { name: `name-${id}`, addresses: [`/ip4/${host}/tcp/8300`], joinedAtMs: NOW }),
  role: alive ? 'master' : 'voter',
  host,
  alive,
  lastHeardMs: alive ? 250.43 : null,
  capacity: alive
    ? {
        cpus: 2,
        cpuModel: 'Fake CPU',
        memoryBytes: 8e9,
        freeMemoryBytes: 4e9,
        load1: 0.5,
        domains: [
          {
            id: 0,
            cpus: [0, 1],
            ways: 16,
            freeWays: 12,
            wayBytes: 1 << 20,
            minWays: 1,
            masks: { reserve: 0xc000, foreign: 0, io: 0, pool: 0 },
            occupancyBytes: 4096,
            poolBandwidthPercent: 50,
            runs: [shareOf({ ways: 4, hold: 'partition', mask: 15, occupancyBytes: 4096 })],
          },
        ],
        enforcement: 'unenforced',
        version: '0.1.0',
        profilers: ['cachegrind', 'wallclock'],
        modelVersion: 3,
        takesRuns: true,
        troubles: [],
      }
    : null,
});

const { sha256: _, size: __, ...dropped } = candidate({ base: 3 });
export const aDropped = dropped;
export const aModel: ModelVersion = { ...candidate({ trainedAtMs: NOW }), version: 3 };

export const anExplanation: Explanation = {
  observation: null,
  cacheNeed: {
    ways: 2,
    maxSlowdown: 1.05,
    targetUnreachable: false,
    source: 'benchmark',
    observed: null,
    benchmarkOutdated: false,
    obstacle: null,
    sensitivity: 1.3,
    pressure: null,
  },
  workers: [],
  task: aTask('t1'),
  inputSize: 1024,
  mode: 'BENCHMARKED',
  ways: 2,
  choice: { ways: 2, needed: 2, expected: 1.01, atMost: 1.04, risk: 0.02, why: '2 of 4 ways' },
  why: '2 of 4 ways',
  interference: { sensitivity: { value: 1.3, basis: 'measurement' }, pressure: null },
  recommendation: {
    verdict: 'cache-matters',
    message: 'Cache matters.',
    command: 'fsched run sort 1024',
    maxSlowdown: 1.05,
    ways: 2,
    simulated: true,
    enforced: true,
    notes: [],
  },
  maxSlowdown: 1.05,
  generosity: -0.1,
  isEnforced: true,
  geometry: { ways: 4, wayBytes: 1 << 20 },
  curves: [
    {
      inputSize: 1024,
      profiler: 'cachegrind',
      wayBytes: 1 << 20,
      points: [
        { ways: 1, seconds: [2.8] },
        { ways: 4, seconds: [1.9, 2.1] },
      ],
    },
  ],
  prediction: {
    mode: 'BENCHMARKED',
    slowdown: [1.4, 1.01, 1, 1],
    quantiles: [
      { level: 0.05, slowdown: [1.3, 1, 1, 1] },
      { level: 0.95, slowdown: [1.5, 1.04, 1.01, 1] },
    ],
    calibration: { price: 0.3, aim: 0.9, runs: 12 },
    fullCacheSeconds: 2,
  },
  model: { name: 'fake', version: 3, sha256: 'c'.repeat(64), description: 'A fake.' },
  drift: null,
};
