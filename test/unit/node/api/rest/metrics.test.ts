import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPlan } from '../../../../support/builders/backups.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { aTask } from './fixtures.ts';
import { type Rest, startRest } from './harness.ts';

const MONITORING = join(import.meta.dirname, '../../../../../docs/monitoring');

const scrape = async (rest: Rest): Promise<string> => (await rest.call('GET', '/metrics')).text;

test('metrics cover the node, requests by route, and the cluster only on the master', async () => {
  await using rest = await startRest();
  await rest.call('GET', '/runs/r1');
  const text = (await rest.call('GET', '/metrics')).text;
  for (const line of [
    'fsched_term 3',
    'fsched_model_version 3',
    'fsched_is_master 1',
    'fsched_commit_index 42',
    'fsched_programs_started_total{start="warm"} 2',
    'fsched_consensus_frames_dropped_total{peer="node-b",objection="second-leader"} 7',
    'fsched_queued_runs 1',
    'fsched_longest_wait_seconds 42',
    'fsched_troubles 0',
    'fsched_free_ways{node="node-a",domain="0"} 12',
    'fsched_table_version{table="runs"} 4',
    'fsched_members{alive="false"} 1',
    'fsched_http_request_duration_seconds_count{method="GET",route="/runs/:run_id",status="200"} 1',
  ]) {
    assert.ok(text.includes(`${line}\n`), line);
  }
  assert.match(text, /process_resident_memory_bytes \d/);
  rest.backend.authorityNow = { kind: 'none', reason: 'none', retryAfterSeconds: 1 };
  rest.backend.leader = null;
  const follower = (await rest.call('GET', '/metrics')).text;
  assert.match(follower, /^fsched_master_known 0$/m);
  assert.doesNotMatch(follower, /^fsched_(queued_runs|free_ways\S*) \d/m);
});

test('run metrics count final states, durations, waits and attempts', async () => {
  await using rest = await startRest();
  const { backend } = rest;
  assert.match(await scrape(rest), /^fsched_runs_ended_total\{purpose="run",state="lost"\} 0$/m);
  backend.progress({ type: 'placed', purpose: 'run', waitSeconds: 4 });
  backend.progress({ type: 'placed', purpose: 'run', waitSeconds: null });
  backend.progress({ type: 'ended', purpose: 'run', state: 'failed', seconds: 1, wonBy: null });
  backend.progress({ type: 'ended', purpose: 'run', state: 'cancelled', seconds: null, wonBy: 'first' });
  const text = await scrape(rest);
  for (const line of [
    'fsched_runs_ended_total{purpose="run",state="failed"} 1',
    'fsched_runs_ended_total{purpose="run",state="cancelled"} 1',
    'fsched_runs_ended_total{purpose="benchmark",state="failed"} 0',
    'fsched_run_attempts_total{purpose="run"} 2',
    'fsched_races_ended_total{attempt="first"} 1',
    'fsched_races_ended_total{attempt="second"} 0',
    'fsched_run_wait_seconds_bucket{le="1",purpose="run"} 0',
    'fsched_run_wait_seconds_bucket{le="5",purpose="run"} 1',
    'fsched_run_wait_seconds_count{purpose="run"} 1',
    'fsched_run_duration_seconds_sum{purpose="run"} 1',
  ])
    assert.ok(text.includes(`${line}\n`), line);
  assert.equal(
    await scrape(rest).then((again) => again.match(/^fsched_programs.*$/gm)?.join()),
    text.match(/^fsched_programs.*$/gm)?.join(),
    'scraping does not change a total',
  );
});

/** The naming rules of `promtool check metrics` (prometheus/util/promlint), for machines without that tool. */
function lint(text: string): readonly string[] {
  const types = [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => ({
    name,
    type,
  }));
  assert.ok(types.length > 40, 'too few metrics were found');
  const rules: readonly [string, (metric: { readonly name: string; readonly type: string }) => boolean][] = [
    ['has no help', ({ name }) => !new RegExp(`^# HELP ${name} \\S`, 'm').test(text)],
    ['is a counter without _total', ({ name, type }) => type === 'counter' && !name.endsWith('_total')],
    ['is no counter and ends with _total', ({ name, type }) => type !== 'counter' && name.endsWith('_total')],
    ['ends as parts of histograms do', ({ name }) => /_(count|sum|bucket)$/.test(name)],
    ['names its type', ({ name, type }) => name.split('_').includes(type)],
    ['is not in snake_case', ({ name }) => !/^[a-z][a-z0-9_]*$/.test(name)],
    [
      'has no base unit',
      ({ name }) =>
        /_(ms|us|ns|sec|s|milliseconds|minutes|hours|kb|mb|gb|kilobytes|megabytes|percent)(_|$)/.test(name),
    ],
  ];
  return types.flatMap((metric) =>
    rules.filter(([, isBroken]) => isBroken(metric)).map(([what]) => `${metric.name} ${what}`),
  );
}

test('metric names follow the Prometheus conventions', async () => {
  await using rest = await startRest();
  // These released names predate the naming rules.
  const aliases = /^.*\bnodejs_active_\w+_total\b.*\n/gm;
  const text = (await scrape(rest)).replace(aliases, '');
  assert.deepEqual(lint(text), []);
  const judged = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
  if (judged.error === undefined) assert.equal(judged.stdout + judged.stderr, '');
});

test('the Grafana dashboard and the alerts use only metrics that exist', async () => {
  await using rest = await startRest();
  const counts = { wanted: 2, running: 1, outdated: 0, failing: 0 };
  const workers = {
    key: '',
    task: handlerTask('f'),
    type: 'mail',
    state: 'starting',
    reason: null,
    ...counts,
  } as const;
  rest.backend.processTypes = () => ({ ok: true, value: [workers] });
  rest.backend.volumeConditions = () => [{ volume: aVolume(), status: 'ready', warning: null, usedShare: 0 }];
  rest.backend.backupHealth = () => ({ plan: aPlan(), warning: null });
  rest.backend.problems = () => [
    { subject: { kind: 'node', tenant: null, name: 'a' }, code: 'node-down', details: '' },
  ];
  // The first scrape creates the request metrics that the second one reports.
  await scrape(rest);
  const known = new Set((await scrape(rest)).match(/^[a-z]\w*/gm));
  for (const file of ['grafana.json', 'alerts.yml']) {
    const text = await readFile(join(MONITORING, file), 'utf8');
    const asked = text.match(/\b(fsched|nodejs|process)_\w+/g) ?? [];
    assert.ok(asked.length > 5, file);
    assert.deepEqual(
      asked.filter((name) => !known.has(name)),
      [],
      file,
    );
  }
  const judged = spawnSync('promtool', ['check', 'rules', join(MONITORING, 'alerts.yml')], {
    encoding: 'utf8',
  });
  if (judged.error === undefined) assert.equal(judged.status, 0, judged.stderr);
});

test('direct calls are counted by their cache allocation, and scraping does not change the counts', async () => {
  await using rest = await startRest();
  const task = { ...aTask('t'), name: 'f' };
  for (const ways of [4, 6, 6]) {
    const cache = { class: 'guaranteed', ways, mask: 2 ** ways - 1, enforcement: 'emulated' } as const;
    for (const listener of rest.backend.invoker.listeners)
      listener({ task, answer: succeed({ ...NODE_LOST, cache }), latencyMs: 1 });
  }
  const series = (ways: number) =>
    `fsched_invocation_cache_total{tenant="default",function="f",class="guaranteed",ways="${ways}",enforcement="emulated"}`;
  for (const text of [await scrape(rest), await scrape(rest)])
    assert.deepEqual(text.match(/^fsched_invocation_cache_total.*/gm), [`${series(6)} 2`, `${series(4)} 1`]);
});
