/** Tests the listing of process families (a process and its descendants) with this machine's real processes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { readProcess } from '../../../../node/base/os/procfs.ts';
import { listFamilies } from '../../../../node/llc/emulator/processes.ts';
import { spawnProcess } from '../../../external/resctrl/processes.ts';

test('a process family consists of a process and all its descendants', async () => {
  const first = await spawnProcess();
  const second = await spawnProcess();
  const children = [await first.fork(), await first.fork()];
  const stranger = await second.fork();
  const familyOf = await listFamilies();
  assert.deepEqual(new Set(familyOf(first.pid)), new Set([first.pid, ...children]));
  assert.deepEqual(familyOf(second.pid), [second.pid, stranger]);
  await first.end();
  await second.end();
  assert.deepEqual((await listFamilies())(first.pid), [first.pid]);
});

test('a process family excludes zombies', async () => {
  // `sleep` never reaps the child that it inherits from the shell.
  using parent = spawn('sh', ['-c', 'sleep 600 & echo $!; exec sleep 600'], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const pid = parent.pid ?? assert.fail();
  const child = Number((await once(parent.stdout, 'data')).join(''));
  while ((await readFile(`/proc/${pid}/comm`, 'utf8')) !== 'sleep\n') await setTimeout(5);
  const before = (await listFamilies())(pid);
  process.kill(child, 'SIGKILL');
  while (readProcess(child)?.alive) await setTimeout(5);
  assert.deepEqual([before, readProcess(child)?.alive], [[pid, child], false]);
  assert.deepEqual((await listFamilies())(pid), [pid]);
});
