/** The status of an event source in `trigger show`, the lists and the metrics. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Registry } from 'prom-client';
import { describeSource } from '../../../cli/triggers/source-view.ts';
import type { EventSource, Trigger } from '../../../client/index.ts';
import { presentSource } from '../../../node/api/rest/schemas/event-sources.ts';
import { sourceMetrics } from '../../../node/api/rest/source-metrics.ts';
import { triggerRows } from '../../../node/api/ui/shared/trigger-rows.ts';
import type { SourceView } from '../../../node/master/sources/service.ts';
import type { SourceStatus } from '../../../node/master/sources/status.ts';
import { aSource, KAFKA, SQS, settingsOf } from '../node/calls/sources/fixtures.ts';

const status: SourceStatus = {
  state: 'stalled',
  error: 'stuck',
  backlog: 0,
  inProgress: 5,
  messagesPerSecond: 6,
  nodes: ['a', 'b'],
  succeeded: 1,
  failed: 2,
  filtered: 3,
  deadLettered: 4,
  lastFailure: { message: 'bad', atMs: 0 },
  blockedPartitions: [{ partition: 7, offset: '8', attempts: 9, error: 'bad' }],
};
const kafka = { ...KAFKA, tls: true, sasl: 'PLAIN', max_retries: 0, dead_letter_topic: 'dead' } as const;
const settings = settingsOf({ kafka, report_batch_item_failures: true });
const STALLED = {
  source: aSource({ settings, paused: true, project: { name: 'shop', paused: false } }),
  status,
};
const UNKNOWN = { source: aSource(), status: null };
const json = (view: SourceView) => presentSource(view) as EventSource;

test('`trigger show` has a line for each thing that is set or known, also for a backlog of 0', () => {
  const lines = (source: EventSource) =>
    describeSource(source)
      .slice(2, -1)
      .map((line) => line.replace(/ {2,}/, ': '));
  assert.deepEqual(lines(json(STALLED)), [
    'source: topic jobs at broker:9092',
    'group: fsched.default.jobs, from earliest',
    'security: TLS, PLAIN',
    'dead letters: dead, after 0 retries',
    "credentials: the function's variables",
    'batches: up to 100 messages or 0.5 s, with item failures',
    ...['project: shop', 'state: stalled', 'error: stuck', 'nodes: a, b', 'backlog: 0'],
    'rate: 6 messages/s, 5 in progress',
    'messages: 1 succeeded, 2 failed, 3 filtered out, 4 dead-lettered',
    'last failure: 1970-01-01T00:00:00.000Z: bad',
    'created: 1970-01-01T00:00:00.001Z by root',
  ]);
  assert.match(describeSource(json(STALLED)).join(), /partition 7 at offset 8, after 9 attempts$/);
  const secrets = [{ name: 'credentials', size: 1, sealed: null }];
  assert.deepEqual(lines(json({ ...UNKNOWN, source: aSource({ secrets }) })), [
    ...[
      `source: ${SQS.queue_url}`,
      'credentials: its own',
      'batches: up to 10 messages or 0 s',
      'state: unknown',
    ],
  ]);
});

test('a row of the list has null for what is unknown', () => {
  const names = { name: 'jobs', tenant: 'default', functionName: 'work', source: 'jobs' };
  const known = { ...names, state: 'stalled', error: 'stuck', active: 5, done: 1, lastFailure: 'bad' };
  const unknown = { ...names, state: 'unknown', error: null, active: null, done: null, lastFailure: null };
  const durable = {
    ...json(STALLED),
    queue: 'jobs',
    status: { ...json(STALLED).status, last_failure: 'bad' },
  };
  assert.deepEqual(triggerRows([durable as unknown as Trigger], [json(STALLED), json(UNKNOWN)]), [
    { ...known, failed: 4, backlog: null, rate: null, paused: null },
    { ...known, failed: 2, backlog: 0, rate: 6, paused: true },
    { ...unknown, failed: null, backlog: null, rate: null, paused: false },
  ]);
});

test('each scrape has the current figures, and none for what is unknown', async () => {
  const registry = new Registry();
  const views: SourceView[] = [];
  const update = sourceMetrics([registry], () => views);
  const scrape = async (view: SourceView) => {
    views[0] = view;
    update();
    return (await registry.getMetricsAsJSON()).map(({ values }) => values.map(({ value }) => value));
  };
  assert.deepEqual(await scrape(STALLED), [[0], [1], [1], [2], [1, 2, 3, 4]]);
  assert.match(
    await registry.metrics(),
    /total\{tenant="default",trigger="jobs",outcome="dead_lettered"\} 4/,
  );
  const healthy = { ...STALLED, status: { ...status, backlog: null, error: null } };
  assert.deepEqual(await scrape(healthy), [[], [0], [1], [2], [1, 2, 3, 4]]);
  assert.deepEqual((await scrape(UNKNOWN)).flat(), []);
});
