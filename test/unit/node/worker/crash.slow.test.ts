import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { readBootId, readProcess } from '../../../../node/base/os/procfs.ts';
import { ProcessExecutor } from '../../../../node/worker/exec/process-executor.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { isAlive, livingOf } from './launch-bench.ts';

const HOST = fileURLToPath(new URL('./crash-host.ts', import.meta.url));

async function restart(directory: string): Promise<void> {
  const executor = new ProcessExecutor(
    { directory: join(directory, 'work'), searchPath: process.env.PATH ?? '' },
    { clock: systemClock, logger: silentLogger },
  );
  await executor.start();
  await eventually('the removal', async () =>
    (await readdir(join(directory, 'work'))).every((name) => name === '.pipes'),
  );
  await executor.stop();
}

describe('startup after a crash', () => {
  test("startup after a crash kills the previous daemon's programs and removes their directories", async (t) => {
    const directory = directoryWith(t);
    const runId = `crash${randomBytes(6).toString('hex')}`;
    const host = spawn(process.execPath, [HOST, directory, runId], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      const [line] = await once(host.stdout, 'data');
      const survivor = Number(line);
      assert.ok(isAlive(survivor));
      host.kill('SIGKILL');
      await once(host, 'exit');
      assert.ok(isAlive(survivor), 'it has a session of its own, and outlives the daemon');
      assert.deepEqual((await readdir(join(directory, 'work'))).sort(), [
        '.pipes',
        `${runId}-1`,
        `${runId}-1.pid`,
      ]);
      await restart(directory);
      assert.equal(isAlive(survivor), false);
      assert.deepEqual(await livingOf(runId), []);
      assert.deepEqual(await readdir(join(directory, 'work')), []);
    } finally {
      host.kill('SIGKILL');
    }
  });

  test("startup after a crash spares an unrelated process that has reused a lost program's pid", async (t) => {
    const directory = directoryWith(t);
    const innocent = spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' });
    // A process group without its leader, which can no longer be attributed to a run.
    const leader = spawn('sh', ['-c', 'sleep 1000 >/dev/null & echo $!'], {
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const orphan = Number(await text(leader.stdout));
    try {
      const pid = innocent.pid as number;
      const startTicks = readProcess(pid)?.startTicks ?? 0;
      await mkdir(join(directory, 'work/lost-1'), { recursive: true });
      const record = (name: string, root: object) =>
        writeFile(join(directory, 'work', name), JSON.stringify(root));
      await record('lost-1.pid', { pid, startTicks: startTicks - 1, bootId: readBootId() });
      await record('boot-1.pid', { pid, startTicks, bootId: 'another' });
      await record('group-1.pid', { pid: leader.pid, startTicks: startTicks - 1, bootId: readBootId() });
      await writeFile(join(directory, 'work/torn-2.pid'), '{"pid":');
      await restart(directory);
      assert.ok(isAlive(pid));
      assert.ok(isAlive(orphan));
      assert.deepEqual(await readdir(join(directory, 'work')), []);
    } finally {
      innocent.kill('SIGKILL');
      process.kill(orphan, 'SIGKILL');
    }
  });
});
