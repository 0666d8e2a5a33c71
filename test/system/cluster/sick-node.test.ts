/** Nodes that lack an interpreter or the launcher, and runs whose nodes die. */
import assert from 'node:assert/strict';
import { chmod, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { Worker } from '../../../client/index.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { HAS_NAMESPACES, NEEDS_ROOT } from '../../unit/node/worker/isolation/machine.ts';

/** Waits until both nodes have reported their capacity. The master cannot place runs on a node before that. */
const untilBothReport = (cluster: TestCluster) =>
  eventually('both nodes to report their capacity', async () => {
    const { members } = (await (await cluster.master()).get('/cluster')).json;
    return members.filter(({ llc }: Worker) => llc.length > 0).length === 2;
  });

test('when one node lacks an interpreter, all runs succeed elsewhere and health names that node', async () => {
  const place = await mkdtemp(join(tmpdir(), 'fsched-interpreter-'));
  try {
    await chmod(place, 0o755);
    await writeFile(join(place, 'greeter'), '#!/bin/sh\necho hello\n', { mode: 0o755 });
    await using cluster = await TestCluster.create();
    const { PATH = '' } = process.env;
    await cluster.add();
    await cluster.join([], undefined, ['env', `PATH=${place}:${PATH}`]);
    await cluster.untilVoters(1);
    await untilBothReport(cluster);
    const master = await cluster.master();
    await master.upload('names.txt', 'nobody', { name: 'greet', command: 'greeter' });
    const request = { function_name: 'greet', parameters: { input_size: 1 } };
    const replies = await Promise.all(
      Array.from({ length: 6 }, () => master.post('/submit?wait=30', request)),
    );
    const [, able] = cluster.nodes;
    for (const { json } of replies)
      assert.deepEqual(
        [json.state, json.result?.stdout, json.node],
        ['succeeded', 'hello\n', able?.peer],
        JSON.stringify(json),
      );
    // The runs exceed the capacity of the working node, so some were first tried on the node without the interpreter.
    assert.ok(replies.some(({ json }) => json.attempts > 1));
    await eventually('health that names the node', async () => {
      const { health } = (await master.get('/cluster')).json;
      return health.reasons.some((reason: string) =>
        /node-1 can't start greeter, and others can/.test(reason),
      );
    });
  } finally {
    await rm(place, { recursive: true });
  }
});

test('a node reports a missing common interpreter, and gets no run or benchmark that needs it', async (t) => {
  const { PATH = '' } = process.env;
  const program = 'lua';
  // A search path with every program except the interpreter under test, which may be installed.
  const without = await mkdtemp(join(tmpdir(), 'fsched-path-'));
  t.after(() => rm(without, { recursive: true }));
  await chmod(without, 0o755);
  for (const name of await readdir('/usr/bin'))
    if (name !== program) await symlink(join('/usr/bin', name), join(without, name));
  const place = await mkdtemp(join(tmpdir(), 'fsched-interpreter-'));
  t.after(() => rm(place, { recursive: true }));
  await chmod(place, 0o755);
  await writeFile(join(place, program), '#!/bin/sh\necho hello\n', { mode: 0o755 });
  await using cluster = await TestCluster.create();
  const master = await cluster.add(['--label', 'near'], undefined, ['env', `PATH=${without}`]);
  await cluster.join([], undefined, ['env', `PATH=${place}:${PATH}`]);
  await untilBothReport(cluster);
  await master.upload('names.txt', 'nobody', { name: 'greet', command: program });
  const { json } = await master.post('/submit?wait=30', { function_name: 'greet', prefers: ['near'] });
  assert.deepEqual(
    [json.state, json.attempts, json.node_reason],
    ['succeeded', 1, 'node-2 had capacity for it; node-1 could not start its program'],
  );
  assert.match(json.receipt.basis, /no other run was in its cache|ways to itself/);
  const asked = { task_id: json.task_id, command: program, input_size: 1, profiler: 'wallclock' };
  const measured = await master.post('/controller/task/benchmark', asked);
  assert.equal(measured.status, 200, JSON.stringify(measured.json));
});

test('a node without the native launcher still runs programs, and health gives the cause', {
  skip: NEEDS_ROOT || (!HAS_NAMESPACES && 'without a view of its own it finds the launcher'),
}, async () => {
  const place = await mkdtemp(join(tmpdir(), 'fsched-no-compiler-'));
  try {
    await writeFile(join(place, 'cc'), '#!/bin/sh\necho "no such machine" >&2\nexit 1\n', { mode: 0o755 });
    const shipped = join(dirname(BUNDLE), `launcher-${process.arch}`);
    const script = `mount --bind /dev/null '${shipped}' && PATH="${place}:$PATH" exec "$@"`;
    await using cluster = await TestCluster.create();
    const node = await cluster.add([], undefined, ['unshare', '--mount', 'sh', '-c', script, 'sh']);
    await node.upload('greet.sh', 'echo hello', { command: 'sh' });
    const { json } = await node.post('/submit?wait=30', { function_name: 'greet' });
    assert.deepEqual([json.state, json.result?.stdout], ['succeeded', 'hello\n'], JSON.stringify(json));
    assert.notEqual(json.result.isolation.sandbox, 'launcher');
    const { status, troubles } = (await node.get('/healthz')).json;
    assert.equal(status, 'ok');
    assert.match(troubles.join('\n'), /native launcher: .*: no such machine$/m);
  } finally {
    await rm(place, { recursive: true });
  }
});

test('a run fails after two nodes died while executing it, and its error names both nodes', async () => {
  await using cluster = await TestCluster.of(3);
  const first = await cluster.master();
  await first.upload('wait.sh', 'sleep 600\n', { name: 'wait', command: 'sh' });
  const submitted = await first.post('/submit', { function_name: 'wait' });
  const { run_id: id } = submitted.json;
  const getRun = async () => (await (await cluster.master()).get(`/runs/${id}`)).json;
  const names: string[] = [];
  for (const attempts of [1, 2]) {
    const { node: peer } = await eventually(`attempt ${attempts}`, async () => {
      const run = await getRun();
      return run.state === 'running' && run.attempts === attempts && run;
    });
    const node = cluster.nodes.find((each) => each.peer === peer);
    assert.ok(node);
    names.push(node.name);
    await node.kill('SIGKILL');
    await node.start();
  }
  const { error } = await eventually('its end', async () => {
    const run = await getRun();
    return run.state === 'failed' && run;
  });
  assert.ok(error.startsWith(`${names.join(' and ')} died soon after`), error);
});
