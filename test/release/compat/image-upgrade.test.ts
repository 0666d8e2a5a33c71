/** Tests deploys of images, and of a handler beside a Procfile, at each step of a rolling upgrade from 0.2.0. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OWN_ARCHITECTURE } from '../../../node/code/images/start.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { compileImageProgram } from '../../support/image-program.ts';
import { executable, MockRegistry } from '../../support/oci-images.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { release } from './releases.ts';

test('a mixed cluster deploys images, and stores them after the upgrade', {
  skip: NO_SERVER_SANDBOX,
}, async () => {
  using registry = await MockRegistry.start();
  await using cluster = await TestCluster.create(['--allow-registry', registry.host], release('0.2.0'));
  await cluster.add(['--label', 'node=node-1']);
  for (const name of ['node-2', 'node-3']) await cluster.join(['--label', `node=${name}`]);
  await cluster.untilVoters(3);
  using user = new FunctionUser(cluster.first);
  const probe = executable(compileImageProgram(user.directory));
  const config = { Entrypoint: ['/probe', 'serve'], WorkingDir: '/', ExposedPorts: { '80/tcp': {} } };
  user.write({ 'both/index.mjs': 'export default (input) => 7;', 'both/Procfile': 'web: exit 1' });

  async function upgrade(node: DaemonProcess): Promise<void> {
    await node.kill('SIGTERM');
    node.bundle = BUNDLE;
    await node.start();
    await cluster.master();
  }
  async function assertRuns(name: string, node: DaemonProcess): Promise<void> {
    const { json } = await node.post('/submit?wait=120', {
      function_name: name,
      requires: [`node=${node.name}`],
    });
    assert.equal(json.result?.value?.data, name, JSON.stringify(json));
    assert.equal((await node.post(`/functions/${name}/invoke`, {})).json.data, name);
  }
  async function deployUnder(master: DaemonProcess, name: string): Promise<void> {
    await eventually('the master', async () => {
      const current = await cluster.master();
      if (current !== master) await current.post('/cluster/master/transfer', { to: master.peer });
      return current === master;
    });
    const image = await registry.image([{ probe }, { data: name }], { config });
    await user.ok('deploy', '--name', name, '--image', registry.tag(name, image));
    for (const node of cluster.nodes) await assertRuns(name, node);
    await user.ok('deploy', 'both');
    assert.equal(await user.ok('invoke', 'both'), '7');
  }

  const [first, second, third] = cluster.nodes as [DaemonProcess, DaemonProcess, DaemonProcess];
  await upgrade(second);
  await deployUnder(first, 'old-master');
  await deployUnder(second, 'new-master');
  for (const node of [first, third]) await upgrade(node);
  await eventually(
    'the level',
    async () => (await first.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );
  await deployUnder(second, 'upgraded');

  const names = ['old-master', 'new-master', 'upgraded'];
  for (const name of names)
    await eventually(`${name} to be stored`, async () =>
      (await first.get(`/functions/${name}`)).json.deployment.image.stored?.includes(OWN_ARCHITECTURE),
    );
  registry[Symbol.dispose]();
  const joining = ['--join', first.meshTarget, '--token-file', cluster.tokenFile, '--label', 'node=node-4'];
  const late = await new DaemonProcess('node-4', cluster.nextDataDir, [...cluster.flags, ...joining]).start();
  cluster.nodes.push(late);
  for (const name of names) await assertRuns(name, late);
  await cluster.untilStatesAreEqual();
});
