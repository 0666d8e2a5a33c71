import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compile, missingTools, PROGRAMS } from '../../support/c-programs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const LOOKUP = `table = [float(i) for i in range(20_000)]
table = [table[i * 7919 % 20_000] for i in range(20_000)]
def handler(event):
    return sum(table)
`;

test('valgrind profiles handlers', { skip: missingTools() }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--llc', 'emulated', '--llc-geometry', '16x192KiB']);
  const node = cluster.first;
  using user = new FunctionUser(node);

  async function profileOf(name: string, file: string, code: string) {
    user.write({ [`${name}/${file}`]: code });
    await user.ok('deploy', name);
    const { profile } = await user.json('benchmark', name, '1');
    assert.deepEqual([profile.profiler, profile.way_bytes, profile.note], ['cachegrind', 192 * 1024, null]);
    assert.ok(profile.calls >= 2);
    const seconds: number = profile.points.at(-1).mean_seconds;
    const slowdown = profile.points[0].mean_seconds / seconds;
    t.diagnostic(`${name}: ${profile.calls} calls, ${seconds} simulated seconds, ${slowdown} with one way`);
    return { cycles: seconds * 1e9, slowdown };
  }

  await t.test(
    'a Python handler is profiled on the data that it loaded at start-up, but the start-up is not measured',
    async () => {
      const { cycles, slowdown } = await profileOf('lookup', 'app.py', LOOKUP);
      assert.ok(cycles > 1e5 && cycles < 2e6 && slowdown > 1.3);
      assert.equal((await user.json('model', 'explain', 'lookup', '1')).simulated, true);
    },
  );

  await t.test('the profile of a Node handler excludes its start-up', async () => {
    const { cycles } = await profileOf('noop', 'index.mjs', 'export const handler = async () => 1;');
    assert.ok(cycles < 1e6);
  });

  await t.test(
    'a benchmark that gets SIGILL under valgrind explains the signal and stores no profile',
    async () => {
      const command = './illegal';
      const task = await node.upload('illegal', readFileSync(compile(PROGRAMS.illegal, user.directory)), {
        command,
      });
      const { status, json } = await node.post('/controller/task/benchmark', {
        command,
        task_id: task,
        input_size: 1,
        profiler: 'cachegrind',
      });
      assert.deepEqual([status, json.code], [422, 'UNPROCESSABLE']);
      assert.match(json.message, /SIGILL.*AVX-512/);
      assert.deepEqual((await node.get(`/tasks/${task}`)).json.profiles, []);
    },
  );
});
