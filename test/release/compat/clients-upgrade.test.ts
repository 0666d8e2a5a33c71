/** Tests the CLIs of earlier releases against this version, during and after an upgrade. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually, HANG_MS } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { ownPort } from '../../support/own-port.ts';
import { builtReleases, FROM_EARLY, release } from './releases.ts';

const FILES = {
  'hello.sh': 'echo "hello $1"',
  'echo.py': 'def handler(event):\n    return event\n',
  sizes: '1\n2\n',
};

/** Runs a release's CLI and returns its output. Rejects unless the CLI exits with `exitCode`. */
function run(program: string, user: FunctionUser, line: string, exitCode = 0): Promise<string> {
  const options = { env: user.node.environment, cwd: user.directory, timeout: HANG_MS };
  return new Promise((resolve, reject) =>
    execFile(process.execPath, [program, ...line.split(' ')], options, (error, stdout, stderr) =>
      (error?.code ?? 0) === exitCode
        ? resolve(stdout + stderr)
        : reject(new Error(`${program} ${line} ended with ${error?.code ?? 0}:\n${stderr}${stdout}`)),
    ),
  );
}

test('the CLIs of earlier releases work with an upgraded cluster', async (t) => {
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(cluster.first);
  user.write(FILES);
  // Create objects that the older releases cannot create, so that their CLIs have to list such objects.
  await user.ok('deploy', 'echo.py', '--name', 'current');
  await user.ok('submit', 'current', '--batch', 'sizes');
  // An alias adds a record that the earlier releases cannot decode.
  await user.ok('alias', 'set', 'current@live', '1');

  const releases = builtReleases();
  for (const { name: title, commit, level, program } of releases)
    await t.test(title, async () => {
      const name = `v${commit}`;
      const ok = (line: string) => run(program, user, line);
      await ok(`task upload hello.sh --name ${name} --command sh`);
      await ok(`benchmark ${name} 7`);
      assert.match(await ok(`run ${name} 7`), /hello 7/);
      const { run_id: id } = JSON.parse(await ok(`submit ${name} {"input_size":8} --wait 120s --json`));
      assert.match(await ok(`logs ${id}`), /hello 8/);
      assert.match(await ok('task list'), /current/);
      assert.match(await ok('runs'), /succeeded/);
      assert.ok((await ok('status')).includes(cluster.first.name));
      for (const line of ['workers', 'capacity', 'model']) await ok(line);
      if (title === '83533c5') return;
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
      // From 0.2.0, a release verifies a backup of a later level without decoding it, and refuses to restore it.
      if (level >= 4) {
        assert.equal(saved.featureLevel, SUPPORTED_LEVEL);
        const restoring = ok(`restore ${name}.backup --data-dir ${name}-own --json`);
        if (level < SUPPORTED_LEVEL) return assert.rejects(restoring, /needs feature level/);
        const own = JSON.parse(await restoring);
        return assert.deepEqual([own.tasks, own.files], [current.tasks, files]);
      }
      assert.deepEqual([saved.tasks, saved.runs, saved.withoutFile], [restored.tasks, restored.runs, []]);
      // An earlier release can read only part of the backup, so it must refuse to start a cluster from the restored
      // data.
      await ok(`restore ${name}.backup --data-dir ${name}-outline`);
      await run(
        program,
        user,
        `start --data-dir ${name}-outline --listen 127.0.0.1:0 --rest 127.0.0.1:0`,
        13,
      );
    });

  const previous = releases.find(({ level }) => level > 0)?.program ?? assert.fail();
  await run(previous, user, 'deploy echo.py');
  assert.match(await run(previous, user, 'invoke echo {"n":41}'), /41/);
  assert.equal((await user.json('backup', 'new.backup')).tasks, releases.length + 2);
});

for (const name of ['6155459', 'b2ef38a6'])
  test(
    `an upgraded follower works with a master of ${name}, and refuses newer routes`,
    FROM_EARLY,
    async () => {
      const program = release(name);
      await using cluster = await TestCluster.of(1, [], program);
      const master = cluster.first;
      const follower = await cluster.join();
      await eventually('two members', async () => (await master.get('/cluster')).json.members.length === 2);
      await follower.kill('SIGKILL');
      follower.bundle = BUNDLE;
      await follower.start();
      await eventually('a forwarded request', async () => (await follower.get('/tasks')).status === 200);
      using user = new FunctionUser(follower);
      user.write(FILES);

      const routesOf = async (node: typeof master): Promise<string[]> =>
        Object.entries<object>((await node.get('/openapi.json')).json.paths).flatMap(([path, methods]) =>
          Object.keys(methods).map((method) => `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, 'x')}`),
        );
      const known = await routesOf(master);
      assert.equal(await cluster.master(), master);
      let conflicts = 0;
      for (const route of (await routesOf(follower)).filter((each) => !known.includes(each))) {
        const [method = '', path = ''] = route.split(' ');
        const response = await follower.fetch(path, { method });
        const text = await response.text();
        assert.doesNotMatch(text, /describes this API|METHOD_NOT_ALLOWED/, route);
        if (response.status === 409 && text.includes(master.name)) conflicts++;
      }
      assert.ok(conflicts > 0);

      await run(program, user, 'task upload hello.sh --name hello --command sh');
      for (const client of [release('b2ef38a6'), BUNDLE])
        assert.match(await run(client, user, 'submit hello --batch sizes'), /^(?:[0-9a-f]{32}\n){2}/);
      await run(program, user, 'backup through-follower');
    },
  );

test('the cluster stays on the embedded blob store while a member runs b2ef38a6', FROM_EARLY, async () => {
  const previous = release('b2ef38a6');
  await using cluster = await TestCluster.of(1, [], previous);
  const { first } = cluster;
  const old = await cluster.join();
  await eventually('two members', async () => (await first.get('/cluster')).json.members.length === 2);
  await first.kill('SIGKILL');
  first.bundle = BUNDLE;
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  await first.start([
    '--blob-store',
    's3://files',
    '--blob-store-endpoint',
    `http://127.0.0.1:${await ownPort()}`,
  ]);
  const status = await eventually('an obstacle', async () => {
    const { json } = await first.get('/cluster/blob-store');
    return json.obstacle?.includes(`${old.name} (level 3)`) && json;
  });
  assert.equal(status.store, 'quorum');
  using user = new FunctionUser(old);
  user.write(FILES);
  await eventually('a forwarded request', async () => (await old.get('/tasks')).status === 200);
  await run(previous, user, 'task upload hello.sh --name hello --command sh');
  await run(previous, user, 'benchmark hello 7');
});
