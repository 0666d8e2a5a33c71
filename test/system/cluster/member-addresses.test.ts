/** Two machines in network namespaces. The second is a worker-only member, whose mesh address is its only private one. */
import assert from 'node:assert/strict';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';
import { NetworkLab, NO_NFTABLES, PRIVATE_LINK, PUBLIC_HOST } from '../../support/network-lab.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const DIAL = `import errno, socket
def handler(event, context):
    try: return socket.create_connection(tuple(event), 60).close() or "reached"
    except OSError as error: return errno.errorcode.get(error.errno, str(error))
`;
const MEMBER_V4 = '203.0.113.20';
const MEMBER_V6 = '2001:db8::20';

const options = {
  file: import.meta.filename,
  prepare: async () => undefined,
  skip: NO_NAMESPACE || NO_NFTABLES || NO_SERVER_SANDBOX,
};

testOnLoopback("the cluster's own machines", options, async (t) => {
  for (const name of Object.keys(process.env))
    if (/proxy$|^npm_config_/i.test(name)) delete process.env[name];
  using lab = await NetworkLab.open();
  const machine = await lab.addMachine();
  machine.addAddresses([MEMBER_V4, MEMBER_V6]);
  await using cluster = await TestCluster.create(['--llc', 'emulated']);
  const node = await cluster.add(['--listen', `${PRIVATE_LINK.near}:8300`], undefined, lab.command);
  using user = new FunctionUser(node);
  user.write({ 'dial/app.py': DIAL });
  await user.ok('tenants', 'set', 'acme', '--network', 'public');
  await user.ok('deploy', 'dial', '--tenant', 'acme', '--network');
  const dial = async (host: string, port = 80): Promise<string> =>
    (await node.post('/functions/dial/invoke', [host, port], { 'fsched-tenant': 'acme' })).json;
  const untilRefused = (host: string) =>
    eventually(`a refusal of ${host}`, async () => (await dial(host)) === 'ECONNREFUSED');
  for (const host of [MEMBER_V4, MEMBER_V6]) assert.equal(await dial(host), 'reached', 'before it joins');

  user.write({ token: (await user.json('token', 'create', '--join', '--role', 'worker')).token });
  const join = ['--join', node.meshTarget, '--token-file', `${user.directory}/token`];
  const ports = ['--listen', `${PRIVATE_LINK.far}:8300`, '--rest', '0.0.0.0:8200', '--allow-plain-http'];
  const member = await cluster.add([...join, ...ports], undefined, machine.command);
  await user.ok('drain', member.name);

  await t.test('public excludes the addresses that a member does not use for the mesh', async () => {
    for (const host of [MEMBER_V4, MEMBER_V6]) await untilRefused(host);
    assert.equal(await dial(PUBLIC_HOST), 'reached');
  });

  await t.test('it also excludes hundreds that the member gets later', async () => {
    const hosts = Array.from({ length: 600 }, (_, index) => `2001:db8:1::${(index + 1).toString(16)}`);
    machine.addAddresses(hosts);
    for (const host of ['2001:db8:1::258', '2001:db8:1::1', '2001:db8:1::100']) await untilRefused(host);
    assert.equal(await dial('2001:db8::10'), 'reached');
  });

  await t.test('the log and tenants set say what the API or a metadata service gives away', async () => {
    const ownApi = `127.0.0.1:${new URL(node.rest).port}`;
    await user.ok('update', 'dial', '--tenant', 'acme', '--env', 'LOG=new');
    for (const [address, risk] of [
      ['169.254.169.254:80', /cloud credentials/],
      [ownApi, /cluster's API/],
      [`${MEMBER_V4}:8200`, /cluster's API/],
    ] as const) {
      const [host = '', port] = address.split(':');
      assert.equal(await dial(host, Number(port)), 'ECONNREFUSED');
      const line = await eventually('the refusal', async () => {
        const log = await user.ok('logs', '--function', 'dial', '--tenant', 'acme');
        return log.split('\n').find((each) => each.includes(`TCP to ${address}`));
      });
      assert.match(line, risk);
      assert.doesNotMatch(line, /tenants set/);
      assert.match((await user.run('tenants', 'set', 'beta', '--network', address)).stderr, risk);
    }
    lab.names.set('member.internal', PRIVATE_LINK.far);
    for (const rule of ['10.0.0.0/8', 'member.internal:8200'])
      assert.match(
        (await user.run('tenants', 'set', 'beta', '--network', rule)).stderr,
        /cluster's API/,
        rule,
      );
    assert.equal(
      (await user.run('tenants', 'set', 'beta', '--network', 'public,10.0.0.0/8:5432')).stderr,
      '',
    );
  });

  await t.test('a restarted node excludes a member that is down, also for builds', async () => {
    await member.kill('SIGKILL');
    await node.kill('SIGTERM');
    await node.start();
    await cluster.master();
    for (const host of [MEMBER_V4, MEMBER_V6]) assert.equal(await dial(host), 'ECONNREFUSED', host);
    user.write({
      'built/package.json': JSON.stringify({ dependencies: { a: `http://${MEMBER_V4}/a.tgz` } }),
      'built/index.js': 'exports.handler = () => 1;',
    });
    const { stderr } = await user.run('deploy', 'built');
    assert.match(stderr, /--allow-registry 203\.0\.113\.20:80/);
  });
});
