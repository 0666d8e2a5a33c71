/** Tries each kind of the daemon's connections against each kind of destination. The kernel reports each attempt. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import pMap from 'p-map';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NEEDS_LAB } from '../../support/lab-options.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';
import { NetworkLab, OWN_PUBLIC_ADDRESS, PUBLIC_HOST } from '../../support/network-lab.ts';

const BY_RULE = '10.0.3.5';
const BY_OPTION = '10.0.4.5';
const BY_NAME = '10.0.5.5';
const HOSTS = [PUBLIC_HOST, OWN_PUBLIC_ADDRESS, BY_RULE, BY_OPTION, 'db.internal', '169.254.169.254'];
const EVENTS = ['destination', 'sqs', 'kafka', 'rabbitmq', 'trigger'] as const;
const KINDS = [...EVENTS, 'issuer', 'pull', 'build'] as const;
type Kind = (typeof KINDS)[number];

/** Nothing listens on these ports. Each kind and tenant has its own, so that late retries disturb no other. */
const portOf = (kind: Kind, tenant: string): number =>
  (tenant === 'acme' ? 6100 : 6200) + KINDS.indexOf(kind);
const RULES = ['public', '10.0.3.0/24', ...KINDS.map((kind) => `db.internal:${portOf(kind, 'acme')}`)];

function expected(kind: Kind, tenant: string): string[] {
  if (tenant === 'beta') return [PUBLIC_HOST, BY_OPTION, ...(kind === 'build' ? [] : [OWN_PUBLIC_ADDRESS])];
  return [PUBLIC_HOST, BY_RULE, BY_NAME, ...(EVENTS.some((each) => each === kind) ? [] : [BY_OPTION])];
}

const WITNESS = `table ip witness {
  set dialled { type ipv4_addr . inet_service; flags dynamic; }
  chain output { type filter hook output priority 0; tcp flags syn add @dialled { ip daddr . tcp dport }; }
}`;
const dialled = (port: number): string[] =>
  execFileSync('nft', ['-n', 'list', 'set', 'ip', 'witness', 'dialled'], { encoding: 'utf8' })
    .match(new RegExp(`[\\d.]+(?= \\. ${port}\\b)`, 'g'))
    ?.sort() ?? [];

const FILES = {
  'broken.mjs': 'export const handler = async () => { throw new Error("no"); };',
  'built/app.py': 'def handler(event, context): pass',
  'built/fetch.py': `import sys, urllib.request
for host in sys.argv[1:]:
    try: urllib.request.urlopen(f"http://{host}/")
    except OSError: pass`,
};
const ENVIRONMENT = Object.entries(KEYS).flatMap((pair) => ['--env', pair.join('=')]);

testOnLoopback("the daemon's connections", { ...NEEDS_LAB, file: import.meta.filename }, async (t) => {
  using lab = await NetworkLab.open();
  execFileSync('nft', ['-f', '-'], { input: WITNESS });
  await using cluster = await TestCluster.create(['--llc', 'emulated', '--allow-dial', '10.0.4.0/24']);
  const node = await cluster.add([], undefined, lab.command);
  await cluster.master();
  using user = new FunctionUser(node);
  user.write(FILES);
  await user.ok('tenants', 'set', 'acme', '--network', RULES.join());
  await user.ok('tenants', 'set', 'beta');

  /** Fails an event, and returns what the deploy and the first delivery have said. */
  const deadLetter = async (tenant: string, name: string, address: string): Promise<string> => {
    const own = ['--tenant', tenant];
    const queue = ['--dead-letter-queue', `http://${address}/1/queue`];
    const { stderr } = await user.run(
      'deploy',
      'broken.mjs',
      '--name',
      name,
      ...own,
      ...queue,
      ...ENVIRONMENT,
    );
    await node.post(`/functions/${name}/invoke`, {}, { 'fsched-tenant': tenant, prefer: 'respond-async' });
    const delivery = await eventually(
      'the first delivery',
      async () => /1 pending, because.*/s.exec(await user.ok('failed-events', name, ...own))?.[0],
    );
    return `${stderr}\n${delivery}`;
  };
  const connect = (kind: Kind, tenant: string, address: string, at: number): Promise<unknown> => {
    const run = (...words: string[]) => user.run(...words, '--tenant', tenant);
    const add = (...words: string[]) => run('trigger', 'add', `${kind}${at}`, 'sender0', ...words);
    const amqp = ['--amqp', `amqp://${address}`, '--queue', 'jobs'];
    const authorizers = [{ name: 'login', type: 'jwt', issuers: [`https://${address}/`], audiences: ['a'] }];
    const routes = [{ method: 'GET', path: '/', function_name: 'sender0', authorizer: 'login' }];
    user.write({ [`routes${at}.json`]: JSON.stringify({ routes, authorizers }) });
    return {
      destination: () => deadLetter(tenant, `sender${at}`, address),
      sqs: () => add('--sqs', `http://${address}/1/queue`, '--function-credentials'),
      kafka: () => add('--kafka', address, '--topic', 'jobs'),
      rabbitmq: () => add(...amqp, '--direct'),
      trigger: () => add(...amqp),
      issuer: () => run('routes', 'set', `site${at}`, `routes${at}.json`),
      pull: () => run('deploy', '--image', `${address}/app:1`, '--name', `image${at}`),
      build: () => run('deploy', 'built', '--name', `built${at}`, '--build', `python3 fetch.py ${address}`),
    }[kind]();
  };

  for (const tenant of ['acme', 'beta'])
    for (const kind of KINDS)
      await t.test(`${kind}, for a tenant ${tenant === 'acme' ? 'with' : 'without'} rules`, async () => {
        const port = portOf(kind, tenant);
        const addresses = HOSTS.map((host) => `${host}:${port}`);
        const said = await pMap(kind === 'build' ? [addresses.join(' ')] : addresses, (address, at) =>
          connect(kind, tenant, address, at),
        );
        assert.deepEqual(dialled(port), expected(kind, tenant).sort(), JSON.stringify(said));
      });

  await t.test('with none, not even a query leaves, and the advised rule lets the event go', async () => {
    await user.ok('tenants', 'set', 'gamma', '--network', 'none');
    lab.names.set('queue.test', PUBLIC_HOST);
    const advice = 'fsched tenants set gamma --network +queue.test:6300';
    const said = await deadLetter('gamma', 'sender', 'queue.test:6300');
    assert.equal(said.split(advice).length, 3, said);
    const problems = async (): Promise<{ code: string; tenant: string; message: string }[]> =>
      (await node.get('/cluster')).json.health.problems;
    const problem = async () =>
      (await problems()).find(({ code, tenant }) => code === 'outside-rules' && tenant === 'gamma');
    assert.ok((await eventually('the problem', problem)).message.includes(advice));
    assert.equal(lab.asked.includes('queue.test'), false);

    await user.ok(...advice.split(' ').slice(1));
    await eventually('the connection', () => dialled(6300).length > 0);
    await eventually('the end of the problem', async () => (await problem()) === undefined);
  });
});
