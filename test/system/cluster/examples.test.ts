/** The shipped examples on three nodes. This installs packages from the machine's Python and npm registries. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { EXAMPLES, FunctionUser } from '../../support/function-user.ts';

const IMAGE = ['--input', 'image=thumbnail/sample.png'];
const HTML = '<table><tr><td>1</td><td>1</td></tr><tr><td>2</td><td>4</td></tr></table>';

const CASES = [
  {
    name: 'thumbnail',
    benchmark: ['--event', '{"width":100}', ...IMAGE],
    call: ['{"width":200}', ...IMAGE, '--output-dir', 'out'],
    size: 200,
    value: { width: 200, height: 150 },
  },
  {
    name: 'pagerank',
    benchmark: ['--event', '{"size":1000}'],
    call: ['{"size":2}'],
    size: 2,
    value: { size: 2, edges: 5, top: 0, rank: Number((1.85 / 2.85).toFixed(6)) },
  },
  {
    name: 'matmul',
    benchmark: ['--event', '{"size":200}'],
    call: ['{"size":300}'],
    size: 300,
    value: { size: 300, trace: (300 * 301) / 2 },
  },
  {
    name: 'render',
    benchmark: ['--event', '{"rows":100}'],
    call: ['{"rows":2}'],
    size: 2,
    value: { rows: 2, html: HTML },
  },
  {
    name: 'wordcount',
    benchmark: ['--input', 'data=wordcount/main.go'],
    call: ['--input', 'data=wordcount/sample.txt'],
    size: 19,
    value: { words: 6, distinct: 4, top: 'to' },
  },
];

const has = (program: string, flag: string) => spawnSync(program, [flag]).status === 0;
const skip = (!has('go', 'version') && 'needs Go') || (RUN_AS.length > 0 && 'builds do not run as root');

test('the examples are deployed, benchmarked and run, and survive kill -9 of the master', {
  skip,
}, async (t) => {
  await using cluster = await TestCluster.of(3, ['--llc', 'emulated']);
  using user = new FunctionUser(await cluster.follower());
  cpSync(EXAMPLES, user.directory, { recursive: true });
  execFileSync('go', ['build', '-o', 'wordcount'], { cwd: join(user.directory, 'wordcount') });
  const builds = async () =>
    (await user.node.get('/runs?limit=1000')).json.runs.filter(
      (run: { purpose: string }) => run.purpose === 'build',
    ).length;

  async function check({ name, call, size, value }: (typeof CASES)[number]) {
    const run = await user.json('invoke', '--durable', name, ...call);
    assert.deepEqual(run.result.value ?? JSON.parse(run.result.stdout), value);
    assert.deepEqual([run.mode, run.input_size], ['ASSISTED', size]);
    assert.equal(run.choice !== null, name === 'matmul' && has('valgrind', '--version'));
    return run;
  }

  for (const example of CASES) {
    await t.test(example.name, async () => {
      const { name, benchmark } = example;
      assert.equal(await user.ok('deploy', name), `${name}@1`);
      // Only one example is benchmarked with cachegrind, because each such benchmark takes tens of seconds.
      const profiler = name === 'matmul' && has('valgrind', '--version') ? 'cachegrind' : 'wallclock';
      const { profile } = await user.json(
        'benchmark',
        name,
        ...benchmark,
        '--profiler',
        profiler,
        '--executions',
        '2',
      );
      assert.equal(profile.profiler, profiler);
      await check(example);
    });
  }

  await t.test('another node fetches the environment instead of building it', async () => {
    await cluster.join(['--label', 'late']);
    const run = await user.json('submit', 'matmul', '{"size":3}', '--wait', '5m', '--requires', 'late');
    assert.equal(run.result.value.trace, 6);
    assert.equal(await builds(), 8);
  });

  await t.test(
    'the examples and their earlier output files are still available after a failover',
    async () => {
      const before = await user.json('invoke', 'thumbnail', '{"width":40}', ...IMAGE);
      const master = await cluster.master();
      user.node = await cluster.follower();
      await master.kill('SIGKILL');
      await eventually('a new master', async () => (await user.node.get('/tasks')).status === 200);
      await user.ok('files', 'get', before.run_id, '--output-dir', 'old');
      assert.equal(user.read('old/thumbnail.png').readUInt32BE(16), 40);
      for (const example of CASES) await check(example);
      assert.equal(user.read('out/thumbnail.png').readUInt32BE(16), 200);
    },
  );

  await t.test('a deployment that changes only code reuses the built environment', async () => {
    user.write({
      'matmul/app.py': 'import numpy\ndef handler(event):\n    return int(numpy.arange(5).sum())\n',
    });
    const deployed = await user.json('deploy', 'matmul');
    assert.deepEqual([deployed.version, deployed.build, await builds()], [2, 'reused', 8]);
    assert.equal(await user.ok('invoke', 'matmul'), '10');
  });

  await t.test('a failed build shows the installer output and leaves the previous version live', async () => {
    user.write({ 'matmul/requirements.txt': '--no-index\nabsent-package==1.0\n' });
    assert.match(await user.fails(1, 'deploy', 'matmul'), /\n {2}\| .*absent-package/);
    assert.equal((await user.json('task', 'show', 'matmul')).version, 2);
    assert.equal(await user.ok('invoke', 'matmul'), '10');
    await cluster.untilStatesAreEqual();
  });
});
