import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('a stopping node waits for its runs, and a second signal returns them to the queue', async () => {
  await using cluster = await TestCluster.of(1, ['--drain-timeout', '1h']);
  const master = cluster.first;
  const leaver = await cluster.join(['--label', 'leaver']);
  await master.upload('sleeper.mjs', SLEEPER, { command: NODE });
  const request = { function_name: 'sleeper', parameters: { input_size: UNTIL_WOKEN }, requires: ['leaver'] };
  const { run_id: id } = (await master.post('/submit', request)).json;
  const until = (state: string) =>
    eventually(state, async () => {
      const { json } = await master.get(`/runs/${id}`);
      return json.state === state && json;
    });
  await until('running');

  const exited = leaver.kill('SIGTERM');
  await eventually('the node to wait', () => /waiting for runs/.test(leaver.logs));
  assert.ok(leaver.isUp);
  assert.match(await (await fetch(`${leaver.rest}/readyz`)).text(), /being stopped/);
  // Signals in quick succession count as one key press.
  await new Promise((resolve) => setTimeout(resolve, 500));
  process.kill(leaver.pid, 'SIGTERM');
  assert.equal(await exited, 0);
  assert.match(leaver.logs, /runs returned to the queue/);
  assert.equal((await until('queued')).error, 'its node was stopped');
  await leaver.start();
  await wakeUntil(until('succeeded'), [id]);
});

/** Listens only if its database greets it. */
const SHOP = `require('node:net').connect(Number(process.env.DATABASE), '127.0.0.1')
  .on('data', () => require('node:http').createServer((_, reply) => reply.end('"open"')).listen(process.env.PORT));`;

test('a drain fails and names a server that starts nowhere else, which serves on until it does', async () => {
  await using cluster = await TestCluster.of(2, ['--allow-network']);
  const master = cluster.first;
  const host = await cluster.follower();
  using user = new FunctionUser(master);
  let isUp = true;
  await using database = createServer((socket) => socket.end(isUp ? 'hello' : '')).listen(0, '127.0.0.1');
  await once(database, 'listening');
  const environment = `DATABASE=${(database.address() as AddressInfo).port}`;
  user.write({ 'shop/server.js': SHOP });
  assert.match(await user.fails(1, 'drain', master.name), /loses the quorum/);
  const settings = ['--network', '--env', environment, '--max-instances', '1'];
  await user.ok('deploy', 'shop', '--serve', 'node server.js', ...settings);
  await user.ok('undrain', master.name);
  const visit = async (): Promise<string> => (await master.post('/functions/shop/invoke', {})).json;
  const hosts = async (): Promise<string[]> =>
    (await master.get('/instances')).json.instances.map(({ node }: { node: string }) => node);

  isUp = false;
  assert.match(await user.fails(1, 'drain', host.name), /function shop: its new instance does not start/);
  assert.equal(await visit(), 'open');
  assert.deepEqual(await hosts(), [host.name]);

  isUp = true;
  assert.match(await user.ok('drain', host.name), /safe to stop/);
  await host.kill('SIGKILL');
  assert.equal(await visit(), 'open');
});
