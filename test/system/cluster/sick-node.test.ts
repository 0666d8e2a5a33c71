/** Nodes that lack an interpreter or the launcher. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { EXIT } from '../../../cli/exit-codes.ts';
import type { Worker } from '../../../client/index.ts';
import { scratch } from '../../support/builders/directories.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually, HANG_MS } from '../../support/eventually.ts';
import { HAS_NAMESPACES, NEEDS_ROOT } from '../../unit/node/worker/isolation/machine.ts';

test('a node that lacks an interpreter', async (t) => {
  using root = scratch();
  chmodSync(root.at(), 0o755);
  for (const folder of ['more', 'fewer']) mkdirSync(root.at(folder));
  for (const name of ['greeter', 'lua'])
    writeFileSync(root.at('more', name), '#!/bin/sh\necho hello\n', { mode: 0o755 });
  // A search path with every program except the common interpreter, which may be installed.
  for (const name of readdirSync('/usr/bin'))
    if (name !== 'lua') symlinkSync(join('/usr/bin', name), root.at('fewer', name));
  await using cluster = await TestCluster.create();
  const master = await cluster.add(['--label', 'near'], undefined, ['env', `PATH=${root.at('fewer')}`]);
  const able = await cluster.join([], undefined, ['env', `PATH=${root.at('more')}:${process.env.PATH}`]);
  await eventually('both nodes to report their capacity', async () => {
    const { members } = (await master.get('/cluster')).json;
    return members.filter(({ llc }: Worker) => llc.length > 0).length === 2;
  });
  const run = async (command: string) => {
    await master.upload('names.txt', 'nobody', { name: command, command });
    return (await master.post('/submit?wait=300', { function_name: command, prefers: ['near'] })).json;
  };

  await t.test('passes the runs of a rare one on, and health names that node', async () => {
    assert.partialDeepStrictEqual(await run('greeter'), {
      attempts: 2,
      node: able.peer,
      result: { stdout: 'hello\n' },
    });
    await eventually('health that names the node', async () =>
      /node-1 can't start greeter, and others can/.test(
        (await master.get('/cluster')).json.health.reasons.join(),
      ),
    );
  });

  await t.test('reports a common one, and gets no run or benchmark that needs it', async () => {
    const json = await run('lua');
    assert.deepEqual(
      [json.state, json.attempts, json.node_reason],
      ['succeeded', 1, 'node-2 had capacity for it; node-1 could not start its program'],
    );
    assert.match(json.receipt.basis, /no other run was in its cache|ways to itself/);
    const asked = { task_id: json.task_id, command: 'lua', input_size: 1, profiler: 'wallclock' };
    const measured = await master.post('/controller/task/benchmark', asked);
    assert.equal(measured.status, 200, JSON.stringify(measured.json));
  });
});

test('a node on which no launcher runs does not start, and gives the cause', {
  skip: NEEDS_ROOT || (!HAS_NAMESPACES && 'without a view of its own it finds the launcher'),
}, async () => {
  using root = scratch();
  writeFileSync(root.at('cc'), '#!/bin/sh\necho "no such machine" >&2\nexit 1\n', { mode: 0o755 });
  const shipped = join(dirname(BUNDLE), `launcher-${process.arch}`);
  const script = `mount --bind /dev/null '${shipped}' && PATH="${root.at()}:$PATH" exec "$@"`;
  const words = ['--mount', 'sh', '-c', script, 'sh', process.execPath, BUNDLE, 'start'];
  const ended = spawnSync('unshare', [...words, '--data-dir', root.at('data')], {
    encoding: 'utf8',
    timeout: HANG_MS,
  });
  assert.equal(ended.status, EXIT.START_FAILED);
  assert.match(ended.stderr, /cannot start: it has no launcher for programs: .*: no such machine$/m);
});
