/** Tests clusters whose members run the oldest supported release and this build. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, rename, rm } from 'node:fs/promises';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { SQUARES } from '../../system/cluster/programs.ts';
import { runAsTenant } from '../../system/cluster/tenant-run.ts';
import { builtReleases } from './releases.ts';

const { program: older, level: OLD_LEVEL } = builtReleases()[0] ?? assert.fail();

const TOO_OLD = new RegExp(`the cluster is at level ${SUPPORTED_LEVEL}; upgrade fsched`);

const untilNewestLevel = (node: DaemonProcess) =>
  eventually(
    'the newest feature level',
    async () => (await node.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );

function startWith(node: DaemonProcess, bundle: string): Promise<DaemonProcess> {
  node.bundle = bundle;
  return node.start();
}

/** Adds a node of this build, whichever build the cluster was created with. */
function addCurrent(cluster: TestCluster, flags: readonly string[]): Promise<DaemonProcess> {
  const all = [...cluster.flags, '--token-file', cluster.tokenFile, ...flags];
  const node = new DaemonProcess(`node-${cluster.nodes.length + 1}`, cluster.nextDataDir, all);
  cluster.nodes.push(node);
  return node.start();
}

test('the cluster keeps working while its nodes are upgraded one by one, the master last', async () => {
  await using cluster = await TestCluster.of(3, [], older);
  await cluster.first.upload('squares.mjs', SQUARES);
  let runs = 0;
  const run = async (node: DaemonProcess): Promise<void> => {
    const body = { function_name: 'squares', parameters: { input_size: 4 } };
    const { json } = await node.post('/submit?wait=300', body);
    assert.equal(json.result?.stdout, '14\n', JSON.stringify(json));
    runs += 1;
  };
  await run(cluster.first);

  const master = await cluster.master();
  for (const node of [...cluster.nodes.filter((each) => each !== master), master]) {
    assert.equal(await node.kill('SIGTERM'), 0);
    await startWith(node, BUNDLE);
    await cluster.master();
    // Every node must serve a run, whichever version leads or executes it.
    for (const each of cluster.nodes) await run(each);
    await runAsTenant(node);
    runs += 1;
    await cluster.untilStatesAreEqual();
  }
  const { json } = await cluster.first.get('/runs');
  assert.equal(json.runs.length, runs);

  await untilNewestLevel(master);
  await cluster.untilStatesAreEqual();
  await assert.rejects(cluster.join(), TOO_OLD);
  cluster.nodes.pop();
  assert.equal((await master.get('/cluster')).json.members.length, 3);

  await master.kill('SIGTERM');
  await assert.rejects(startWith(master, older), TOO_OLD);
  await startWith(master, BUNDLE);
  await cluster.untilStatesAreEqual();
});

test('upgraded nodes join an old cluster, which keeps its feature level while an old member is down', async () => {
  await using cluster = await TestCluster.of(1, ['--compact-after', '10'], older);
  const { first } = cluster;
  await addCurrent(cluster, ['--join', first.meshTarget]);
  // This node founds its own cluster at the newest feature level, and abandons that cluster when it is invited.
  const invited = await addCurrent(cluster, []);
  assert.equal((await first.post('/cluster/worker/add', { host: invited.meshTarget })).status, 200);
  await cluster.untilVoters(3);
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
  await Promise.all(cluster.nodes.slice(1).map((node) => node.start()));
  const master = await cluster.master();
  for (let round = 0; round < 3; round += 1) await runAsTenant(master);
  const status = execFileSync(process.execPath, [BUNDLE, 'status'], {
    env: master.environment,
    encoding: 'utf8',
  });
  assert.match(
    status,
    new RegExp(`level ${OLD_LEVEL}; for level ${SUPPORTED_LEVEL}, upgrade or start node-1`),
  );

  // The old build reads the new build's snapshots, both from a peer and after a rollback.
  await first.start();
  await cluster.untilStatesAreEqual();
  await invited.kill('SIGTERM');
  await startWith(invited, older);
  await cluster.untilStatesAreEqual();
});

test('a member that is rolled back to the old version with its old data directory stops, or is isolated', async () => {
  await using cluster = await TestCluster.of(2, [], older);
  const master = await cluster.master();
  const member = await cluster.follower();
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
  const saved = `${member.dataDir}.saved`;
  await cp(member.dataDir, saved, { recursive: true, filter: (path) => !path.endsWith('/work') });
  await Promise.all(cluster.nodes.map((node) => startWith(node, BUNDLE)));
  await untilNewestLevel(master);
  await member.kill('SIGTERM');
  await rm(member.dataDir, { recursive: true });
  await rename(saved, member.dataDir);
  // It stops if the log's new level reaches it before its own gossip reaches the master, which then isolates it.
  await startWith(member, older).catch((error) => assert.match(error.message, TOO_OLD));
  await eventually('the member to be out of service, with the cause', async () => {
    const { alive, troubles, takes_runs } = (await master.get('/cluster')).json.members[1];
    return alive ? takes_runs === false && TOO_OLD.test(troubles.join()) : TOO_OLD.test(member.logs);
  });
  await runAsTenant(master);
});

test('beside an old member, projects deploy and requests are logged, while secrets and stages wait for its upgrade', async () => {
  await using cluster = await TestCluster.of(1, [], older);
  const { first: old } = cluster;
  const node = await addCurrent(cluster, ['--join', old.meshTarget]);
  await addCurrent(cluster, ['--join', old.meshTarget]);
  await cluster.untilVoters(3);
  using user = new FunctionUser(node);
  user.write({
    'shop/fsched.json': '{"functions": {"a": {"path": "a"}}}',
    'shop/a/a.py': 'def handler(event): return 1',
    key: 'k',
  });
  // The old master must not take a stage for production.
  assert.notEqual((await user.run('deploy', 'shop', '--stage', 'staging')).exitCode, 0);
  assert.equal(await user.ok('deploy', 'shop'), 'a@1');
  await user.ok('node', 'transfer', node.name);
  await eventually('the new master', async () => (await cluster.master()) === node);
  for (const words of [
    ['secret', 'set', 'KEY=key'],
    ['deploy', 'shop', '--stage', 'staging'],
    ['update', 'a', '--use-secret', 'KEY'],
  ])
    assert.match((await user.run(...words)).stderr, /need feature level 12/);
  assert.equal(await user.ok('deploy', 'shop', '--env', 'A=1'), 'a@2');
  assert.deepEqual((await user.json('project', 'show', 'shop')).releases, []);
  await user.ok('invoke', 'a');
  const log = await eventually('the request', async () => {
    const { json } = await node.get('/functions/a/requests');
    return json.entries.length > 0 && json;
  });
  assert.deepEqual(log.unreachable, [old.name]);
  assert.deepEqual((await node.get('/functions/a/logs')).json.unreachable, []);
  await cluster.untilStatesAreEqual();
});
