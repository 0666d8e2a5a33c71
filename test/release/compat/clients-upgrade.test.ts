/** Tests the CLIs of earlier releases against this version, during and after an upgrade. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { HANG_MS } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { builtReleases } from './releases.ts';

const FILES = {
  'hello.sh': 'echo "hello $1"',
  'echo.py': 'def handler(event):\n    return event\n',
};

/** Runs a release's CLI and returns its output. */
function run(program: string, user: FunctionUser, line: string): Promise<string> {
  const options = { env: user.node.environment, cwd: user.directory, timeout: HANG_MS };
  return new Promise((resolve, reject) =>
    execFile(process.execPath, [program, ...line.split(' ')], options, (error, stdout, stderr) =>
      error === null
        ? resolve(stdout + stderr)
        : reject(new Error(`${program} ${line} ended with ${error.code}:\n${stderr}${stdout}`)),
    ),
  );
}

test('the CLIs of earlier releases work with an upgraded cluster', async (t) => {
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(cluster.first);
  user.write(FILES);
  for (const { name: title, commit, level, program } of builtReleases())
    await t.test(title, async () => {
      const name = `v${commit}`;
      const ok = (line: string) => run(program, user, line);
      await ok(`task upload hello.sh --name ${name} --command sh`);
      await ok(`benchmark ${name} 7`);
      assert.match(await ok(`run ${name} 7`), /hello 7/);
      const { run_id: id } = JSON.parse(await ok(`submit ${name} {"input_size":8} --wait 120s --json`));
      assert.match(await ok(`logs ${id}`), /hello 8/);
      assert.match(await ok('task list'), new RegExp(name));
      assert.match(await ok('runs'), /succeeded/);
      assert.ok((await ok('status')).includes(cluster.first.name));
      for (const line of ['workers', 'capacity', 'model']) await ok(line);
      await ok(`schedule add ${name} ${name} --cron @daily`);
      assert.ok((await ok('schedule list')).includes(name));
      for (const line of ['members', 'tenants', 'token list', 'audit']) await ok(line);
      const before = await user.json('backup', `${name}.before`);
      const saved = JSON.parse(await ok(`backup ${name}.backup --json`));
      const restored = await user.json('restore', `${name}.backup`, '--data-dir', `${name}-restored`);
      const current = await user.json('backup', `${name}.current`);
      // The master may store a model, which is a file, between two backups.
      const { files } = restored.files === before.files ? before : current;
      assert.deepEqual([restored.tasks, restored.files, restored.term], [current.tasks, files, current.term]);
      // A release verifies a backup of a later level without decoding it, and refuses to restore it.
      assert.equal(saved.featureLevel, SUPPORTED_LEVEL);
      const restoring = ok(`restore ${name}.backup --data-dir ${name}-own --json`);
      if (level < SUPPORTED_LEVEL) await assert.rejects(restoring, /needs feature level/);
      else assert.equal(JSON.parse(await restoring).tasks, current.tasks);
      await ok(`deploy echo.py --name echo-${name}`);
      assert.match(await ok(`invoke echo-${name} {"n":41}`), /41/);
    });
});
