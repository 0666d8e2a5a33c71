/** Scheduled commands, and the webhooks that report their failures and other problems. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const HANDLER = `def handler(event, context):
    if event.get("fail"): raise KeyError("no such row")
    return open("data/log").read()
`;
const SLACK = '/services/T0/B0/key';
const DISCORD = '/api/webhooks/1/key';

test('problems are reported once, also across a failover, and so is their end', {
  skip: NO_SERVER_SANDBOX,
}, async () => {
  const received: { path: string; body: string }[] = [];
  await using receiver = createServer(async (request, response) => {
    received.push({ path: request.url ?? '', body: await text(request) });
    response.end();
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  const base = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  const bodiesOf = (path: string) =>
    received.filter((each) => each.path === path).map(({ body }) => JSON.parse(body));
  const eventsOf = (path: string) =>
    bodiesOf(path).map(({ type, data }) => [type, data.kind, data.name].filter(Boolean).join(' '));
  const until = (path: string, event: string) => eventually(event, () => eventsOf(path).includes(event));

  await using cluster = await TestCluster.of(3, ['--allow-dial', '127.0.0.1/32']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'shop/app.py': HANDLER, 'shop/data/.keep': '', secret: 'hidden' });
  for (const tenant of ['acme', 'beta']) await user.ok('tenants', 'set', tenant);
  await user.ok(
    'deploy',
    'shop',
    '--tenant',
    'acme',
    '--volume',
    'files:data',
    '--env',
    'OWNER=ada',
    '--secret',
    'KEY=secret',
  );
  await user.ok('webhook', 'add', 'all', `${base}/all`, '--events', 'problems');
  await user.ok('webhook', 'add', 'alive', `${base}/alive`, '--events', 'heartbeat');
  await user.ok('webhook', 'add', 'own', `${base}/beta`, '--events', 'problems', '--tenant', 'beta');
  await user.ok('webhook', 'add', 'own', base + SLACK, '--events', 'problems', '--tenant', 'acme');
  await user.ok('webhook', 'add', 'discord', base + DISCORD, '--events', 'problems');
  await user.ok('webhook', 'add', 'ntfy', `${base}/topic`, '--events', 'problems', '--format', 'ntfy');

  const schedule = (name: string, script: string) =>
    user.ok(
      'schedule',
      'add',
      name,
      'shop',
      '--tenant',
      'acme',
      '--cron',
      '* * * * *',
      '--',
      'sh',
      '-c',
      script,
    );
  await schedule(
    'writes',
    'echo "$OWNER $(cat "$FSCHED_SECRETS_DIR/KEY")" > data/new && mv data/new data/log',
  );
  await schedule('breaks', 'exit 3');
  assert.match(await user.fails(2, 'schedule', 'add', 'x', 'shop', '--cron', '@daily', '--'), /is missing/);
  const { token } = await user.json('token', 'create', '--of', 'acme', '--scope', 'submit');
  const wanted = { name: 'x', function_name: 'shop', cron: '@daily', command: ['true'] };
  assert.equal((await new TenantCaller(node, { token }).request('POST', '/schedules', wanted)).status, 403);

  const call = (event: object) => node.post('/functions/shop/invoke', event, { 'fsched-tenant': 'acme' });
  for (const _ of [1, 2, 3]) await call({ fail: true });
  await until('/all', 'problem.started function shop');
  await until('/all', 'problem.started schedule breaks');
  await eventually('the problem in Discord and ntfy', () => {
    const isShop = (text: string) => text.startsWith('fsched: problem with function shop of acme: ');
    const inDiscord = bodiesOf(DISCORD).some(({ content }) => isShop(content));
    return inDiscord && received.some(({ path, body }) => path === '/topic' && isShop(body));
  });
  assert.equal((await call({})).json, 'ada hidden\n');
  await eventually('the metric', async () =>
    (await (await (await cluster.master()).fetch('/metrics')).text()).includes(
      'fsched_problem{kind="function",tenant="acme",name="shop"} 1',
    ),
  );

  const [{ node_id: host }] = (await user.json('volume', 'list', '--tenant', 'acme')).volumes;
  const keeper = cluster.nodes.find(({ peer }) => peer === host) ?? assert.fail('no node has the volume');
  const lost = cluster.nodes.find((each) => each !== node && each !== keeper) ?? assert.fail();
  await eventually('the commit of each message', async () => {
    const { webhooks } = await user.json('webhook', 'list');
    const last = Math.max(...bodiesOf('/all').map(({ timestamp }) => Date.parse(timestamp)));
    return bodiesOf(SLACK).length === 3 && Date.parse(webhooks[0].last_sent_at) >= last;
  });
  await node.post('/cluster/master/transfer', { to: lost.peer });
  await eventually('the new master', async () => (await cluster.master()) === lost);
  await lost.kill('SIGKILL');
  await cluster.master();
  for (const _ of [1, 2, 3, 4, 5]) await eventually('a call', async () => (await call({})).status === 200);
  await until('/all', `problem.started node ${lost.name}`);
  await until('/all', 'problem.ended function shop');
  await eventually('the end in Slack', () => bodiesOf(SLACK).length >= 4);

  const ofTenant = eventsOf('/all').filter((event) => !event.includes(' node '));
  assert.deepEqual(ofTenant.sort(), [
    'problem.ended function shop',
    'problem.started function shop',
    'problem.started schedule breaks',
    'webhook.created',
  ]);
  assert.deepEqual(eventsOf('/beta'), ['webhook.created']);
  assert.equal(bodiesOf(SLACK).length, 4);
  assert.equal(bodiesOf(SLACK).at(-1).text, 'fsched: the problem with function shop of acme has ended');
  assert.ok(eventsOf('/alive').filter((event) => event === 'heartbeat').length >= 2);
});
