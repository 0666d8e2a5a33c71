import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import { addTenant, runOf, SLEEPER, untilHas, WAIT } from './steps.ts';

const SHOP = `if (process.argv[2]) process.exit(3);
exports.handler = (event) => { if (event.fail) throw new Error('no such row'); };`;
const ALL = 'https://ops.test/all';
const BETA = 'https://ops.test/beta';
const SLACK = 'https://hooks.slack.com/services/T0/B0/key';

test('the next master continues a schedule, and delivers the webhook event that was pending', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, world } = cluster;
  await first.api.upload('sleeper', SLEEPER);
  await first.api.ok('POST', '/webhooks', { name: 'ci', url: ALL, secret: 'a'.repeat(32) });
  await first.api.ok('POST', '/schedules', { ...runOf('sleeper'), name: 'often', cron: '* * * * *' });
  world.outside.fault = () => 'HTTP 500';
  const pending = await first.api.ok('POST', WAIT, runOf('sleeper'));
  await untilHas(first, '/webhooks', { webhooks: [{ pending: 1 }] });
  first.crash();
  world.outside.fault = () => null;
  const next = await cluster.master();
  const { last_run } = await untilHas(next, '/schedules/often', { last_run: { state: 'succeeded' } });
  await untilHas(next, '/webhooks', { webhooks: [{ pending: 0 }] });
  const delivered = world.outside.posts.map(({ body }) => JSON.parse(body).data.run_id);
  assert.deepEqual(delivered, [pending.run_id, last_run.run_id]);
});

test('problems are reported once, also across a failover, and so is their end', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, time, world } = cluster;
  const node = await cluster.follower();
  const bodiesOf = (url: string) =>
    world.outside.posts.flatMap((post) => (post.url === url ? JSON.parse(post.body) : []));
  const eventsOf = (url: string) =>
    bodiesOf(url).map(({ type, data }) => [type, data.kind, data.name].join(' ').trim());
  const until = (event: string) => time.until(event, () => eventsOf(ALL).includes(event));
  const acme = await addTenant(node, 'acme');
  await addTenant(node, 'beta');
  await acme.deploy('shop', SHOP);
  for (const [actsFor, url] of [
    [undefined, ALL],
    ['beta', BETA],
    ['acme', SLACK],
  ])
    await node.as({ actsFor }).ok('POST', '/webhooks', { name: 'own', url, events: 'problems' });
  const command = ['node', 'main.js', 'fail'];
  await acme.ok('POST', '/schedules', { name: 'breaks', function_name: 'shop', cron: '* * * * *', command });
  for (let count = 0; count < 3; count++)
    await acme.request('POST', '/functions/shop/invoke', { fail: true });
  await until('problem.started function shop');
  await until('problem.started schedule breaks');
  const metric = 'fsched_problem{kind="function",tenant="acme",name="shop"} 1';
  await time.until(
    metric,
    async () => (await first.api.request('GET', '/metrics')).text.includes(metric),
    30_000,
  );

  await time.pass(1000);
  first.crash();
  await until(`problem.started node ${first.name}`);
  for (let count = 0; count < 5; count++) await acme.ok('POST', '/functions/shop/invoke', {});
  await until('problem.ended function shop');
  await time.pass(1000);
  assert.deepEqual(
    eventsOf(ALL)
      .filter((event) => !/ node | cluster$/.test(event))
      .sort(),
    [
      'problem.ended function shop',
      'problem.started function shop',
      'problem.started schedule breaks',
      'webhook.created',
    ],
  );
  assert.deepEqual(eventsOf(BETA), ['webhook.created']);
  assert.deepEqual(
    bodiesOf(SLACK)
      .slice(3)
      .map(({ text }) => text.replace(/^.*?: /, '')),
    ['the problem with function shop of acme has ended (calls-failing)'],
  );
});

test("no webhook gets a secret that an exception quotes, whether it is the version's or the run's", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time, world } = cluster;
  const { api } = first;
  const secrets = { KEY: btoa('hunter two\n') };
  const code = `exports.handler = () => {
    throw new Error('bad key ' + encodeURIComponent(require('node:fs').readFileSync('/run/secrets/KEY')));
  };`;
  await api.ok('POST', '/webhooks', { name: 'runs', url: ALL, secret: 'a'.repeat(32) });
  await api.ok('POST', '/webhooks', { name: 'chat', url: SLACK, events: 'problems' });
  await api.deploy('stored', code, { secrets });
  await api.deploy('given', code);
  for (let count = 0; count < 3; count++) {
    await api.request('POST', WAIT, { function_name: 'stored', parameters: {} });
    const { text } = await api.request('POST', WAIT, { function_name: 'given', parameters: {}, secrets });
    assert.match(text, /bad key hunter%20two/);
  }
  const about = (url: string, name: string) =>
    world.outside.posts.find((post) => post.url === url && post.body.includes(name))?.body;
  for (const url of [ALL, SLACK]) {
    await time.until('the messages', () => about(url, 'stored') && about(url, 'given'));
    assert.match(about(url, 'stored') ?? '', /bad key \[secret\]/);
    assert.match(about(url, 'given') ?? '', /left out/);
  }
  assert.doesNotMatch(JSON.stringify(world.outside.posts), /hunter/);
});
