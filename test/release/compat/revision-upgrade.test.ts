/** Tests that handlers which were deployed on b2ef38a6 or 0.2.0 keep their results through upgrades. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { REVISION_CASES } from '../../support/revision-cases.ts';
import { release, restart, resultOf } from './releases.ts';

const previous = release('b2ef38a6');
const second = release('0.2.0');
const CASES = Object.entries(REVISION_CASES);

async function deploy(user: FunctionUser, name: string, kind = name): Promise<void> {
  const files = Object.entries(REVISION_CASES[kind]?.files ?? {});
  user.write(Object.fromEntries(files.map(([path, text]) => [`${name}/${path}`, text])));
  await user.ok('deploy', name);
}

async function assertResults(node: DaemonProcess, revision: 'first' | 'second'): Promise<void> {
  for (const [name, expected] of CASES) assert.equal(await resultOf(node, name), expected[revision], name);
}

test('handlers of b2ef38a6 keep their results on an upgraded node under an old master, and afterwards', async () => {
  await using cluster = await TestCluster.of(2, [], previous);
  const master = await cluster.master();
  const host = await cluster.follower();
  using user = new FunctionUser(master);
  for (const [name] of CASES) await deploy(user, name);
  await restart(host, BUNDLE, 3, ['--label', 'upgraded']);
  const { json } = await master.post('/submit?wait=120', {
    function_name: 'variables',
    requires: ['upgraded'],
  });
  assert.deepEqual(json.result?.value, [false, false], JSON.stringify(json));
  await restart(master, BUNDLE, SUPPORTED_LEVEL);
  await assertResults(host, 'first');
  await cluster.untilStatesAreEqual();
});

test('handlers that 0.2.0 changed get their results back, and those deployed on 0.2.0 keep theirs', async () => {
  await using cluster = await TestCluster.of(1, [], previous);
  const node = cluster.first;
  using user = new FunctionUser(node);
  for (const [name] of CASES) await deploy(user, name);
  await assertResults(node, 'first');

  await restart(node, second, 4);
  await assertResults(node, 'second');
  const early = 'sibling-of-root-module';
  await user.ok('update', early, '--env', 'A=1');
  await deploy(user, 'later', early);

  await restart(node, BUNDLE, SUPPORTED_LEVEL);
  await assertResults(node, 'first');
  assert.equal(await resultOf(node, 'later'), '"root"');
  assert.match(await user.ok('task', 'show', early), /runtime revision +1\b/);
  assert.match(await user.ok('task', 'show', 'later'), /runtime revision +2\b/);
  await user.ok('update', 'later', '--runtime-revision', '1');
  assert.equal(await resultOf(node, 'later'), '"sibling"');
  const { stderr } = await user.run('deploy', early, '--runtime-revision', '4');
  assert.match(stderr, /src\/config\.py is shadowed/);
  assert.equal(await resultOf(node, early), '"root"');
  await user.ok('rollback', early);
  assert.equal(await resultOf(node, early), '"sibling"');
});
