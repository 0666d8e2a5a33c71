/** GET /metrics, and the dashboards and alerts that read it. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Caller } from '../caller.ts';
import { runOf, untilHas, WAIT } from '../features/steps.ts';
import { HANDLER, shareScene } from './scene.ts';

const MONITORING = join(import.meta.dirname, '../../../../docs/monitoring');
const shared = shareScene(3);

const scrape = async (api: Caller): Promise<string> => (await api.request('GET', '/metrics')).text;

function assertLines(text: string, lines: readonly string[]): void {
  for (const line of lines) assert.ok(text.includes(`\n${line}\n`), line);
}

test('run metrics count final states, durations, waits and attempts', async () => {
  const { cluster, node, api } = await shared();
  assertLines(await scrape(api), ['fsched_runs_ended_total{purpose="run",state="lost"} 0']);
  await api.upload('failing', 'setTimeout(() => process.exit(1), 1000)');
  const { result } = await api.ok('POST', WAIT, { ...runOf('failing'), retries: 1 });
  for (const { id } of cluster.nodes) await api.ok('POST', `/cluster/workers/${id}/drain`, { drained: true });
  const { run_id } = await api.ok('POST', '/submit', runOf('f', 600_000));
  await node.time.pass(4000);
  const waiting = await scrape(api);
  assertLines(waiting, ['fsched_queued_runs 1']);
  assert.match(waiting, /^fsched_longest_wait_seconds 4(\.\d+)?$/m);
  for (const { id } of cluster.nodes)
    await api.ok('POST', `/cluster/workers/${id}/drain`, { drained: false });
  await untilHas(node, `/runs/${run_id}`, { state: 'running' });
  await api.ok('DELETE', `/runs/${run_id}`);
  const text = await scrape(api);
  const { secs, nanos } = result.execution_time;
  assertLines(text, [
    'fsched_runs_ended_total{purpose="run",state="failed"} 1',
    'fsched_runs_ended_total{purpose="run",state="cancelled"} 1',
    'fsched_runs_ended_total{purpose="benchmark",state="failed"} 0',
    'fsched_run_attempts_total{purpose="run"} 3',
    'fsched_run_wait_seconds_bucket{le="1",purpose="run"} 1',
    'fsched_run_wait_seconds_bucket{le="5",purpose="run"} 2',
    'fsched_run_wait_seconds_count{purpose="run"} 2',
    `fsched_run_duration_seconds_sum{purpose="run"} ${(secs * 1e9 + nanos) / 1e9}`,
  ]);
  const starts = (metrics: string) => metrics.match(/^fsched_programs.*$/gm);
  assert.deepEqual(starts(await scrape(api)), starts(text), 'scraping does not change a total');
  assertLines(await scrape((await cluster.follower()).api), ['fsched_run_attempts_total{purpose="run"} 0']);
});

test('a run with a speculative attempt is counted by the attempt that finished it', async () => {
  const { cluster, api } = await shared();
  const run = () => api.ok('POST', WAIT, { ...runOf('f', 1000), race: true });
  for (let usual = 0; usual < 3; usual++) await run();
  let attempts = 0;
  for (const { faults } of cluster.nodes) faults.intercept = () => attempts++ === 0;
  await run();
  assertLines(await scrape(api), [
    'fsched_races_ended_total{attempt="first"} 0',
    'fsched_races_ended_total{attempt="second"} 1',
  ]);
});

test('metrics cover the node, requests by route, and the cluster only on the master', async (t) => {
  const { cluster, node, api } = await shared();
  const { localNode, stateStore } = node.parts.services;
  assert.doesNotMatch(await scrape((await cluster.follower()).api), /^fsched_(queued_runs|free_ways\S*) \d/m);
  await api.ok('GET', '/tasks');
  const objections = [{ peer: 'node-b', objection: 'second-leader', count: 7 }];
  const health = { ...localNode.health(), objections, modelVersion: 3, starts: { cold: 5, warm: 2 } };
  t.mock.method(localNode, 'health', () => health);
  const [{ llc }] = (await api.ok('GET', '/cluster')).members;
  const text = await scrape(api);
  assertLines(text, [
    `fsched_term ${health.consensus.term}`,
    'fsched_model_version 3',
    'fsched_is_master 1',
    `fsched_commit_index ${health.consensus.commitIndex}`,
    'fsched_programs_started_total{start="warm"} 2',
    'fsched_consensus_frames_dropped_total{peer="node-b",objection="second-leader"} 7',
    'fsched_troubles 0',
    `fsched_free_ways{node="${cluster.first.id}",domain="0"} ${llc[0].free_ways}`,
    `fsched_table_version{table="runs"} ${stateStore.versions().runs}`,
    'fsched_members{alive="true"} 3',
    'fsched_http_request_duration_seconds_count{method="GET",route="/tasks",status="200"} 1',
  ]);
  assert.match(text, /process_resident_memory_bytes \d/);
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
  const { api } = await shared();
  // These released names predate the naming rules.
  const aliases = /^.*\bnodejs_active_\w+_total\b.*\n/gm;
  const text = (await scrape(api)).replace(aliases, '');
  assert.deepEqual(lint(text), []);
  const judged = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
  if (judged.error === undefined) assert.equal(judged.stdout + judged.stderr, '');
});

test('the Grafana dashboard and the alerts use only metrics that exist', async () => {
  const { cluster, node, api } = await shared();
  const settings = { processes: { mail: 'node main.js' }, scale: { mail: 1 }, volumes: ['data:/data'] };
  await api.deploy('shop', `${HANDLER} setTimeout(() => {}, 1e9);`, settings);
  await api.ok('PUT', '/backups/plan', {
    repository: 's3:https://s3.test/backups/a',
    password: 'hunter2',
    access_key_id: 'id',
    secret_access_key: 'secret',
  });
  (await cluster.follower()).crash();
  await node.time.until('a problem', async () => /^fsched_problem\{/m.test(await scrape(api)));
  assertLines(await scrape(api), ['fsched_members{alive="false"} 1']);
  const known = new Set((await scrape(api)).match(/^[a-z]\w*/gm));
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
