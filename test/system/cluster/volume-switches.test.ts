import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { shellLine } from '../../../node/base/lib/shell-quote.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

/** Appends its version to a file in the volume. An event with `hold` runs until it is cancelled. */
const TILL = `import os, time
def handler(event):
    time.sleep(event.get("hold", 0))
    with open("db/rows", "a+") as rows:
        if "note" in event:
            print(event["note"], os.environ["V"], file=rows)
        rows.seek(0)
        return rows.read().splitlines()
`;
const commandIn = (text: string) => /"fsched ([^"]+)"/.exec(text)?.[1]?.split(' ') ?? assert.fail(text);

test('a function with a volume changes its version', async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'till/app.py': TILL, 'till/db/migrations/001.sql': 'one' });
  const notes = (...args: string[]) => user.fails(0, ...args);
  const version = async (name: string) => (await node.get(`/functions/${name}`)).json.version;
  const call = (reference: string, event = {}) => node.post(`/functions/${reference}/invoke`, event);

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
    const said = await notes('update', 'shop', '--volume', 'first:/moved');
    assert.match(said, /^[^\n]*volume first/);
    assert.equal(said.match(/the volume first/g)?.length, 1);
    declined('rollback', 'shop');
    assert.match((await user.json('task', 'delete', 'shop')).warnings.join(), /volume first/);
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
    const deploy = (...more: string[]) =>
      notes('deploy', 'till', '--volume', 'till:db:16M', '--env', 'V=1', ...more);
    assert.doesNotMatch(await deploy(), /hides/);
    user.write({ 'till/db/migrations/002.sql': 'two' });
    assert.deepEqual((await deploy()).match(/db\/\S+\.sql/g), ['db/migrations/002.sql']);
    assert.match(await deploy('--build', 'echo 3 > db/built'), /hides[^\n]*db\/built/);
  });

  await t.test('no queued work runs old code after the release command', async () => {
    const old = await version('till');
    await user.ok('alias', 'set', 'till@live', 'latest');
    await user.ok('alias', 'set', 'till@pinned', String(old));
    const submit = async (name: string, parameters: object): Promise<string> =>
      (await node.post('/submit', { function_name: name, parameters })).json.run_id;
    const run = async (id: string) => (await node.get(`/runs/${id}`)).json;
    const held = await submit('till', { hold: 600 });
    await eventually('the first event', async () => (await run(held)).state === 'running');
    const named = [];
    for (const name of ['till', 'till', 'till@live']) named.push(await submit(name, { note: name }));
    const pinned = await submit('till@pinned', { note: 'pinned' });
    const exact = await submit(`till@${old}`, { note: 'exact' });
    const array = async (name: string): Promise<string> =>
      (await node.post('/arrays', { function_name: name, items: [{ note: 'item' }] })).json.array_id;
    const arrays = [await array('till'), await array(`till@${old}`)];
    // The first event ends once the release command waits for the volume, so the second waits on the node.
    const updated = user.ok(
      'update',
      'till',
      '--env',
      'V=2',
      '--release',
      'sleep 1; echo release 2 >> db/rows',
    );
    await eventually('the release', async () =>
      (await node.get('/runs')).json.runs.some(({ purpose }: { purpose: string }) => purpose === 'release'),
    );
    await user.ok('cancel', held);
    await updated;
    for (const id of [...named, exact])
      await eventually('the event', async () => (await run(id)).finished_at !== null);
    for (const id of arrays)
      await eventually('the array', async () =>
        /succeeded|failed/.test((await node.get(`/arrays/${id}`)).json.state),
      );
    const rows = async (): Promise<string[]> => (await call('till')).json;
    assert.deepEqual((await rows()).toSorted(), ['item 2', 'release 2', 'till 2', 'till 2', 'till@live 2']);
    assert.equal((await run(exact)).state, 'failed');
    assert.equal((await run(pinned)).state, 'queued');
    await user.ok('alias', 'set', 'till@pinned', 'latest');
    await eventually('the event of the alias', async () => (await rows()).includes('pinned 2'));
    await user.ok('failed-events', 'replay', exact);
    await eventually('the replay', async () => (await rows()).includes('exact 2'));
    assert.equal((await node.post('/submit', { function_name: `till@${old}` })).status, 503);
    assert.equal(await user.ok('exec', `till@${old}`, '--', 'printenv', 'V'), '1');
  });

  await t.test(
    'a pinned alias follows a rollback to its version, and otherwise health has the remedy',
    async () => {
      const pinned = String(await version('till'));
      await user.ok('alias', 'set', 'till@pinned', pinned);
      await user.ok('update', 'till', '--env', 'V=3');
      await user.ok('rollback', 'till', pinned);
      assert.equal((await call('till@pinned')).status, 200);
      await user.ok('rollback', 'till');
      const refusal = await call('till@pinned');
      assert.equal(refusal.status, 503);
      const problems = async () => (await user.json('function', 'show', 'till')).problems.join();
      const reasons = async () => (await node.get('/cluster')).json.health.reasons.join();
      assert.match(await problems(), /till@pinned/);
      await eventually('the warning', async () => (await reasons()).includes('till@pinned'));
      assert.deepEqual(commandIn(await reasons()), commandIn(refusal.json.message));
      await user.ok(...commandIn(refusal.json.message));
      assert.equal((await call('till@pinned')).status, 200);
      await eventually('health', async () => !(await reasons()).includes('till@pinned'));
    },
  );
});
