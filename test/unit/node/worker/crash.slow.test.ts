import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { ProcessExecutor } from '../../../../node/worker/exec/process-executor.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { launcherFor } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { isAlive, livingOf } from './launch-bench.ts';

const HOST = fileURLToPath(new URL('./crash-host.ts', import.meta.url));

async function restart(t: TestContext, directory: string): Promise<void> {
  const executor = new ProcessExecutor(
    { directory: join(directory, 'work'), searchPath: process.env.PATH ?? '' },
    { clock: systemClock, logger: silentLogger, launcher: launcherFor(t) },
  );
  await executor.start();
  await eventually('the removal', async () => (await readdir(join(directory, 'work'))).length === 0);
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
      assert.deepEqual((await readdir(join(directory, 'work'))).sort(), [`${runId}-1`]);
      await restart(t, directory);
      assert.equal(isAlive(survivor), false);
      assert.deepEqual(await livingOf(runId), []);
      assert.deepEqual(await readdir(join(directory, 'work')), []);
    } finally {
      host.kill('SIGKILL');
    }
  });
});
