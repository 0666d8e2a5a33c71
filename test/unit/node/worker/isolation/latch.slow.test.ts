/** The launcher holds a program back until it is in its cache partition. No process may be left waiting. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { readProcess } from '../../../../../node/base/os/procfs.ts';
import { ProcessExecutor } from '../../../../../node/worker/exec/process-executor.ts';
import { LauncherClient } from '../../../../../node/worker/launcher/launcher-client.ts';
import type { LaunchSpec } from '../../../../../node/worker/process/launch.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { isAlive } from '../launch-bench.ts';

const HOST = fileURLToPath(new URL('./latch-host.ts', import.meta.url));

async function withExecutor(
  task: (
    launch: (
      source: string,
      enter: LaunchSpec['enter'],
      options?: { readonly kill?: AbortSignal; readonly command?: string },
    ) => ReturnType<ProcessExecutor['launch']>,
    directory: string,
  ) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-latch-'));
  await using launcher = new LauncherClient(LAUNCHER_PATH, silentLogger);
  const executor = new ProcessExecutor(
    { directory: join(directory, 'work'), searchPath: process.env.PATH ?? '' },
    { clock: systemClock, logger: silentLogger, launcher },
  );
  await executor.start();
  try {
    await task(async (source, enter, options = {}) => {
      const { kill = new AbortController().signal, command = 'sh' } = options;
      const filePath = join(directory, 'source');
      await writeFile(filePath, source);
      const user = await executor.allocateUser('latched', 1);
      assert.ok(user.ok);
      return executor.launch(
        {
          ...aLaunch({ runId: 'latched', fileName: 'f', command }),
          user: user.value,
          filePath,
          enter: enter ?? null,
        },
        kill,
      );
    }, directory);
    assert.deepEqual(await readdir(join(directory, 'work')), []);
  } finally {
    await executor.stop();
    await rm(directory, { recursive: true });
  }
}

describe('the latch', () => {
  test('a program is delayed until it is in its cache partition, and keeps its pid, variables and descriptors', () =>
    withExecutor(async (launch, directory) => {
      const mark = join(directory, 'mark');
      let entered = 0;
      let enteredAtNs = 0n;
      const source = `const fs = require('node:fs'); fs.writeFileSync('${mark}', '');
        const target = (fd) => { try { return fs.readlinkSync('/proc/self/fd/' + fd); } catch { return ''; } };
        console.log(JSON.stringify({ pid: process.pid, names: Object.keys(process.env).filter((name) => name !== '_').sort(), third: target(3) }));`;
      const launched = await launch(
        source,
        async (pid) => {
          entered = pid;
          await new Promise<void>((resolve) => systemClock.after(50, resolve));
          assert.equal(existsSync(mark), false);
          assert.equal(isAlive(pid), true);
          enteredAtNs = process.hrtime.bigint();
        },
        { command: process.execPath },
      );
      assert.ok(launched.ok);
      const end = await launched.value.ended;
      assert.ok(end);
      const sinceNs = Number(process.hrtime.bigint() - enteredAtNs);
      const seen = JSON.parse(Buffer.from(end.stdout.bytes).toString());
      const names = [
        'FSCHED_ATTEMPT',
        'FSCHED_INPUT_SIZE',
        'FSCHED_RUN_ID',
        'FSCHED_TASK_ID',
        'HOME',
        'LANG',
      ];
      assert.deepEqual(seen.names, [...names, 'LOGNAME', 'PATH', 'TMPDIR', 'USER']);
      assert.equal(seen.pid, entered);
      assert.doesNotMatch(seen.third, /^socket/, 'the descriptor of the latch is closed');
      assert.equal(launched.value.pid, entered);
      assert.ok(
        end.executionTimeNs <= sinceNs,
        `the wait at the latch does not count as execution time: ${end.executionTimeNs}`,
      );
    }));

  test('a program never starts, and no process remains, if it cannot enter its cache partition', () =>
    withExecutor(async (launch, directory) => {
      const mark = join(directory, 'mark');
      let entered = 0;
      const launched = await launch(`: > ${mark}`, async (pid) => {
        entered = pid;
        throw new Error('no CLOSID is free');
      });
      assert.ok(!launched.ok);
      assert.equal(launched.error.code, 'NOT_STARTED');
      assert.match(launched.error.message, /no CLOSID is free/);
      assert.equal(readProcess(entered)?.alive ?? false, false);
      assert.equal(existsSync(mark), false);
    }));

  test('a program never starts if it is killed while it waits to enter its cache partition', () =>
    withExecutor(async (launch, directory) => {
      const mark = join(directory, 'mark');
      const kill = new AbortController();
      const launched = await launch(`: > ${mark}`, async () => kill.abort(), { kill: kill.signal });
      assert.ok(!launched.ok);
      assert.equal(launched.error.code, 'KILLED');
      assert.equal(existsSync(mark), false);
    }));

  test('a program that waits to enter its cache partition ends without starting when the daemon dies', async (t) => {
    const directory = directoryWith(t);
    const host = spawn(process.execPath, [HOST, directory], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      const [line] = await once(host.stdout, 'data');
      const pid = Number(line);
      assert.ok(isAlive(pid));
      host.kill('SIGKILL');
      await once(host, 'exit');
      for (let poll = 0; isAlive(pid); poll++) {
        assert.ok(poll < 1000, 'the process still waits');
        await new Promise<void>((resolve) => systemClock.after(2, resolve));
      }
      assert.equal(existsSync(join(directory, 'mark')), false);
    } finally {
      host.kill('SIGKILL');
    }
  });
});
