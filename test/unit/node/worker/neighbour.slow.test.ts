import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { readProcFile } from '../../../../node/base/os/procfs.ts';
import { startNeighbour } from '../../../../node/worker/profilers/trials/neighbour.ts';

const cpu = Number(/Cpus_allowed_list:\s*(\d+)/.exec(readProcFile('/proc/self/status'))?.[1]);
const OPTIONS = { cpu, fillBytes: 4096, streamBytes: 65_536, limitMs: 20_000 };

test('a neighbour rests at its time limit, and ends when it is aborted', async () => {
  const abort = new AbortController();
  using neighbour = await startNeighbour({ ...OPTIONS, limitMs: 0, signal: abort.signal });
  assert.ok(neighbour);
  for (const condition of ['compute', 'fill', 'stream'] as const) await neighbour.set(condition);
  await sleep(20);
  assert.equal((await neighbour.set('alone'))?.steps, 3);
  abort.abort();
  assert.equal(await neighbour.set('alone'), null);
  assert.equal(await startNeighbour({ ...OPTIONS, signal: abort.signal }), null);
});

test('a streaming neighbour ends when its parent is killed', { timeout: 15_000 }, async () => {
  const parent = `
    const { startNeighbour } = await import('${import.meta.resolve('../../../../node/worker/profilers/trials/neighbour.ts')}');
    const neighbour = await startNeighbour(${JSON.stringify(OPTIONS)});
    await neighbour.set('stream');
    process.stdout.write(String(neighbour.pid), () => process.kill(process.pid, 'SIGKILL'));`;
  const pid = Number(spawnSync(process.execPath, ['--input-type=module', '-e', parent]).stdout);
  assert.ok(pid > 0);
  while (readProcFile(`/proc/${pid}/cmdline`) !== '') await sleep(10);
});
