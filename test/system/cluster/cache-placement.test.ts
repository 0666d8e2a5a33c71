/** Two functions that each need most of a cache, on two real daemons with emulated resctrl. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const HANDLER = `import time
data = bytearray(b"x" * 40 * 2**20)
def handler(event):
    until = time.thread_time() + 0.04
    while time.thread_time() < until: data.find(b"y")
    time.sleep(0.2)
    data.find(b"y")
`;

test('one of two large functions moves to a new node without a failed call, and both get their ways', async () => {
  await using cluster = await TestCluster.of(1, ['--llc', 'emulated']);
  using user = new FunctionUser(cluster.first);
  user.write({ 'handler.py': HANDLER });
  const names = ['one', 'other'];
  for (const name of names) await user.ok('deploy', 'handler.py', '--name', name, '--max-slowdown', '1.05');
  const round = () =>
    Promise.all(
      names.map(async (name) => {
        const { status, json, headers } = await cluster.first.post(`/functions/${name}/invoke`, {});
        assert.equal(status, 200, JSON.stringify(json));
        return headers.get('fsched-cache')?.includes('class=guaranteed');
      }),
    );
  await round();
  await cluster.join();
  const placements = () =>
    Promise.all(
      names.map(
        async (name) => (await cluster.first.get(`/functions?name=${name}`)).json.functions[0].placement,
      ),
    );
  const isExplained = (line: string) =>
    /^on \S+, because on \S+ fewer cache ways are free for it$/.test(line);
  for (let rounds = 0; !(await placements()).every(isExplained); rounds++) {
    assert.ok(rounds < 600, (await placements()).join('\n'));
    await round();
  }
  await eventually('the ways for both', async () => (await round()).every(Boolean));
  assert.match(await user.ok('function', 'show', 'one'), /^placement +on \S+, because/m);
});
