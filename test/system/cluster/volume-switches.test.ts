import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { shellLine } from '../../../node/base/lib/shell-quote.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const TILL = 'def handler(event): return 1';

test('a function with a volume changes its version', async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'till/app.py': TILL, 'till/db/migrations/001.sql': 'one' });
  const notes = (...args: string[]) => user.fails(0, ...args);
  const version = async (name: string) => (await node.get(`/functions/${name}`)).json.version;

  await t.test('a change that takes a volume from its path is asked first', async () => {
    await user.ok('deploy', 'till', '--name', 'shop');
    await user.ok('update', 'shop', '--volume', 'first:db:16M');
    const declined = (...args: string[]) => {
      const options = { env: node.environment, cwd: user.directory, input: 'n\n', encoding: 'utf8' } as const;
      const line = shellLine([process.execPath, BUNDLE, ...args]);
      const { status, stdout } = spawnSync('script', ['-qec', line, '/dev/null'], options);
      assert.equal(status, 1, stdout);
      assert.match(stdout, /volume first.*\[y\/N\]/s);
    };
    declined('task', 'delete', 'shop');
    declined('update', 'shop', '--volume', 'second:/more:16M');
    declined('deploy', 'till', '--name', 'shop', '--volume', 'frist:db:16M');
    assert.equal(await version('shop'), 2);
    const said = await notes('update', 'shop', '--volume', 'first:/moved', '--yes');
    assert.match(said, /^[^\n]*volume first/);
    assert.equal(said.match(/the volume first/g)?.length, 1);
    declined('rollback', 'shop');
    assert.match((await user.json('task', 'delete', 'shop', '--yes')).warnings.join(), /volume first/);
  });

  await t.test('--watch asks too, when a later save changes the volume', async () => {
    const save = (name: string) =>
      user.write({ 'shop/app.py': TILL, 'shop/fsched.json': `{"volumes": ["${name}:db"]}` });
    save('first');
    const line = shellLine([process.execPath, BUNDLE, 'deploy', 'shop', '--watch']);
    using watch = spawn('script', ['-qec', line, '/dev/null'], {
      env: node.environment,
      cwd: user.directory,
    });
    let output = '';
    watch.stdout.on('data', (chunk) => {
      output += chunk;
    });
    await eventually('the first deploy', () => output.includes('watching'));
    const live = await version('shop');
    save('frist');
    await eventually('the question', () => output.includes('[y/N]'));
    watch.stdin.write('n\n');
    await once(watch, 'exit');
    assert.equal(await version('shop'), live);
  });

  await t.test('a deploy names the new files that the volume hides, also those of a build', async () => {
    const deploy = (...more: string[]) => notes('deploy', 'till', '--volume', 'till:db:16M', ...more);
    assert.doesNotMatch(await deploy(), /hides/);
    user.write({ 'till/db/migrations/002.sql': 'two' });
    assert.deepEqual((await deploy()).match(/db\/\S+\.sql/g), ['db/migrations/002.sql']);
    assert.match(await deploy('--build', 'echo 3 > db/built'), /hides[^\n]*db\/built/);
  });
});
