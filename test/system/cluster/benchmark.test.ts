import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { compile, missingTools, PROGRAMS } from '../../support/c-programs.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

const OPTIONS = ['--llc', 'emulated', '--llc-geometry', '16x128KiB', '--background-profiling', 'idle'];
/** Two of the sixteen cache ways are reserved for the rest of the system. */
const WAYS = 14;

/** Returns the fewest cache ways with which the program is within 5 % of its run time with the whole cache. */
function fewestWays({ points }: { points: readonly { ways: number; mean_seconds: number }[] }): number {
  const best = points.at(-1)?.mean_seconds ?? 0;
  return points.find((point) => point.mean_seconds <= 1.05 * best)?.ways ?? 0;
}

describe('a benchmark by cachegrind through a real daemon', { skip: missingTools() }, () => {
  let cluster: TestCluster;
  let node: DaemonProcess;
  let folder = '';
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'fsched-programs-'));
    cluster = await TestCluster.of(1, OPTIONS);
    node = cluster.first;
  });
  after(async () => {
    await cluster[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  let uploads = 0;
  /**
   * Uploads a program under a new name each time. A repeated name would resolve to the existing task and its profiles.
   */
  const upload = (name: keyof typeof PROGRAMS): Promise<string> =>
    node.upload(name, readFileSync(compile(PROGRAMS[name], folder)), {
      command: `./${name}`,
      name: `${name}-${++uploads}`,
    });
  const profiles = async (task: string) => (await node.get(`/tasks/${task}`)).json.profiles;
  const fsched = (...args: string[]): ChildProcess =>
    spawn(process.execPath, [BUNDLE, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: node.environment,
    });

  test('the node reports its profilers', async () => {
    assert.deepEqual((await node.get('/cluster')).json.members[0].profilers, ['cachegrind', 'wallclock']);
  });

  test('a benchmark finds where run time drops with cache size, and later runs get cache ways to match', async () => {
    const task = await upload('sweep');
    const request = { command: './sweep', task_id: task, input_size: 700 };
    const reply = await node.post('/controller/task/benchmark', request);
    assert.equal(reply.status, 200, JSON.stringify(reply.json));
    assert.deepEqual(Object.keys(reply.json), ['message', 'exec_time']);
    const [profile, half] = await profiles(task);
    assert.deepEqual(
      [profile.profiler, profile.note, profile.ways, profile.way_bytes],
      ['cachegrind', null, WAYS, 131072],
    );
    assert.deepEqual([profile.input_size, half.input_size, half.note], [700, 350, null]);
    // With contiguous addresses, 350 KiB fit into three ways of 128 KiB and 700 KiB into six. Random page placement
    // needs more. The benchmark also ran the program at half the size.
    assert.deepEqual([fewestWays(half), fewestWays(profile)], [5, 9]);
    const times = new Map<number, number>(
      profile.points.map((point: { ways: number; mean_seconds: number }) => [point.ways, point.mean_seconds]),
    );
    assert.ok((times.get(1) ?? 0) > 1.2 * (times.get(WAYS) ?? 1));
    assert.equal(times.size, WAYS);
    const { runs } = (await node.get(`/runs?task_id=${task}`)).json;
    const sizes = runs.map((run: { input_size: number }) => run.input_size);
    assert.deepEqual(sizes, [350, 350, 700, 700], 'each size has one plain run and one profiled run');
    for (const run of runs) {
      assert.deepEqual([run.purpose, run.state, run.ways], ['benchmark', 'succeeded', 1]);
      if (run.measure === null || run.input_size === 350) continue;
      assert.equal(run.measurement.seconds, times.get(run.measure.ways));
      assert.ok(run.measurement.ll_misses <= run.measurement.l1_misses);
      const shown = (await node.get(`/runs/${run.run_id}`)).json.result;
      assert.deepEqual([shown.stdout.trim().length > 0, shown.stderr], [true, '']);
    }
    const { json } = await node.post('/controller/task/run', request);
    assert.equal(json.mode, 'BENCHMARKED');
    assert.ok(json.result.ways >= 2, `a cliff is worth more than one way: ${json.result.ways}`);
    const flat = await upload('arithmetic');
    const other = { command: './arithmetic', task_id: flat, input_size: 100_000 };
    assert.equal((await node.post('/controller/task/benchmark', other)).status, 200);
    const { result } = (await node.post('/controller/task/run', other)).json;
    assert.equal(result.ways, 1);
    assert.match(result.enforcement_reason, /would be shared .*not benefit/);
    assert.match(json.result.enforcement_reason, /would be enforced/);
  });

  test('the profile of a multi-process command has a note on which processes were measured', async () => {
    const task = await node.upload('many.sh', 'for i in 1 2 3; do /bin/true; done');
    const request = { command: 'sh', task_id: task, input_size: 1 };
    assert.equal((await node.post('/controller/task/benchmark', request)).status, 200);
    const [profile] = await profiles(task);
    assert.equal(profile.profiler, 'cachegrind');
    assert.match(profile.note, /^[45] processes .*\(\d+ %\) .*\S/);
  });

  test('fsched benchmark --json prints the response and the profile', async () => {
    const task = await upload('arithmetic');
    const child = fsched('benchmark', task, '1000', '--profiler', 'cachegrind', '--json');
    const answer = JSON.parse(await text(child.stdout as NodeJS.ReadableStream & AsyncIterable<Buffer>));
    assert.equal(answer.exec_time.input_size, 1000);
    assert.equal(answer.profile.profiler, 'cachegrind');
    const ways = answer.profile.points.map((point: { ways: number }) => point.ways);
    assert.deepEqual([ways[0], ways.at(-1)], [1, WAYS]);
  });

  test('Ctrl-C during fsched benchmark cancels the benchmark, frees its cache ways and stores no profile', async () => {
    const task = await upload('arithmetic');
    const child = fsched('benchmark', task, '400000000', '--profiler', 'cachegrind');
    const ended = new Promise((resolve) => child.once('exit', resolve));
    const said = text(child.stderr as NodeJS.ReadableStream & AsyncIterable<Buffer>);
    await eventually('a run', async () =>
      (await node.get(`/runs?task_id=${task}&state=running`)).json.runs.some(
        (run: { measure: unknown }) => run.measure !== null,
      ),
    );
    child.kill('SIGINT');
    assert.equal(await ended, 130);
    assert.match(await said, /interrupted: .*cancels the benchmark/);
    await eventually('the end of its run', async () => {
      const { runs } = (await node.get(`/runs?task_id=${task}`)).json;
      return runs[0].state === 'cancelled' && runs.length === 2;
    });
    await eventually(
      'free ways',
      async () => (await node.get('/cluster')).json.members[0].free_ways === WAYS,
    );
    assert.deepEqual(await profiles(task), []);
  });

  test('an idle node profiles the input size of a run if that size is far from every measured size', async () => {
    const task = await upload('arithmetic');
    const request = { command: './arithmetic', task_id: task, input_size: 1 };
    assert.equal((await node.post('/controller/task/benchmark', request)).status, 200);
    const { json } = await node.post('/controller/task/run', { ...request, input_size: 9 });
    assert.equal(json.mode, 'ASSISTED');
    const sizes = async () =>
      (await profiles(task)).map(({ input_size }: { input_size: number }) => input_size);
    await eventually('a background profile', async () => (await sizes()).includes(9));
    await eventually('a line in the log', async () => /profiled in the background/.test(node.logs));
  });
});
