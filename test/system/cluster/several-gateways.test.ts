/** What the gateways of one node share, and what the loss of one of them costs. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { eventually } from '../../support/eventually.ts';
import { gatewaysOf } from '../../support/gateways.ts';
import { type CallOptions, Client, succeeded } from './conformance/client.ts';
import { ENTRIES, type Entry, nameOf } from './conformance/entries.ts';
import { settled } from './conformance/patience.ts';
import type { Program, Variant } from './conformance/programs.ts';
import { Site } from './conformance/site.ts';

const entryOf = (name: string): Entry => ENTRIES.find((entry) => entry.name === name) ?? assert.fail(name);
const INVOKE = entryOf('invoke');
const SERVER = entryOf('server URL');
const STREAMER = entryOf('streaming handler');

async function startSite(t: TestContext, count: number) {
  const site = new Site({ gateways: count, slots: 'any', hasTls: false });
  t.after(() => site[Symbol.asyncDispose]());
  await site.start();

  async function open(entry: Entry, variant: Variant = 'main'): Promise<Client> {
    const connection = await site.connect(entry.listener);
    t.after(() => connection.destroy());
    return new Client(entry, connection, { token: site.token, variant });
  }

  /** Connects to one gateway, by stopping the others until it has responded. */
  async function openAt(gateway: number, entry: Entry, variant?: Variant): Promise<Client> {
    const others = gatewaysOf(site.node.pid).filter((pid) => pid !== gateway);
    for (const pid of others) process.kill(pid, 'SIGSTOP');
    try {
      const client = await open(entry, variant);
      client.connection.write('GET /readyz/calls HTTP/1.1\r\nHost: localhost\r\n\r\n');
      await client.connection.readBody((await client.connection.readHead()) ?? assert.fail());
      return client;
    } finally {
      for (const pid of others) process.kill(pid, 'SIGCONT');
    }
  }

  /** Starts a call that waits in its function. */
  async function hold(client: Client, options: CallOptions = {}) {
    const tag = randomUUID();
    site.witness.hold(tag);
    client.send({ ...options, tag });
    assert.equal(await settled(() => site.witness.count('ran', tag), Boolean), 1);
    return { client, tag };
  }

  const limitToOneInstance = (program: Program): Promise<unknown> =>
    site.api('PATCH', `/functions/${nameOf(program, 'main')}`, { max_instances: 1 });

  const gateways = (): Promise<number[]> =>
    eventually(`${count} gateways`, () => {
      const pids = gatewaysOf(site.node.pid);
      return pids.length === count && pids;
    });

  return { site, open, openAt, hold, limitToOneInstance, gateways };
}

test('a killed gateway fails its calls in progress, and its replacement serves the connections that waited', async (t) => {
  const { site, open, hold, gateways } = await startSite(t, 1);
  const [gateway = assert.fail()] = await gateways();
  const running = await Promise.all(ENTRIES.map(async (entry) => hold(await open(entry))));
  async function sendToAll() {
    const clients = await Promise.all(ENTRIES.map((entry) => open(entry)));
    return clients.map((client) => {
      const tag = randomUUID();
      client.send({ tag });
      return { client, tag };
    });
  }

  process.kill(gateway, 'SIGSTOP');
  const before = await sendToAll().finally(() => process.kill(gateway, 'SIGKILL'));
  for (const { client } of running) assert.equal(await client.connection.readHead(), null);
  const meanwhile = await sendToAll();

  for (const { client, tag } of [...before, ...meanwhile]) succeeded(await client.read(), tag);
  for (const { tag } of [...running, ...before, ...meanwhile])
    assert.equal(site.witness.count('ran', tag), 1);
  site.closeSpares();
  assert.equal((await site.metrics())('fsched_gateway_failures_total'), 1);
});

test('two gateways', async (t) => {
  const { site, openAt, hold, limitToOneInstance, gateways } = await startSite(t, 2);
  const [first = assert.fail(), second = assert.fail()] = await gateways();

  await t.test('share one instance of a Node handler, beside a long streamed call', async () => {
    await limitToOneInstance('streamer');
    for (const [streaming, other] of [
      [first, second],
      [second, first],
    ] as const) {
      const listener = await openAt(streaming, STREAMER);
      const { instance } = (await listener.ok({})).report;
      const flowing = randomUUID();
      assert.equal((await listener.flow({ tag: flowing })).status, 200);
      const clients: Client[] = [];
      for (const gateway of [streaming, other, other, streaming])
        clients.push(await openAt(gateway, STREAMER));
      for (let round = 0; round < 5; round++) {
        // No call returns before all four are in the handler.
        const calls = clients.map((client) => hold(client, { bodyBytes: round * 100_000 }));
        const held: { client: Client; tag: string }[] = await Promise.all(calls);
        site.witness.releaseAll();
        for (const { client, tag } of held)
          assert.equal(succeeded(await client.read(), tag).report.instance, instance);
      }
      assert.equal(site.witness.count('closed', flowing), 0);
      listener.connection.destroy();
      assert.equal(await settled(() => site.witness.count('closed', flowing), Boolean), 1);
    }
  });

  await t.test("go on when the other is killed, also with calls on a server's shared instance", async () => {
    await limitToOneInstance('server');
    const doomed = [await hold(await openAt(first, INVOKE)), await hold(await openAt(first, SERVER))];
    const running = [
      await hold(await openAt(second, INVOKE, 'solo')),
      await hold(await openAt(second, SERVER)),
    ];
    const queued = { client: await openAt(second, INVOKE, 'solo'), tag: randomUUID() };
    queued.client.send({ tag: queued.tag });

    process.kill(first, 'SIGKILL');
    for (const { client } of doomed) assert.equal(await client.connection.readHead(), null);
    site.closeSpares();
    await eventually(
      'the failure',
      async () => (await site.metrics())('fsched_gateway_failures_total') === 1,
    );
    site.witness.releaseAll();

    for (const { client, tag } of [...running, queued]) succeeded(await client.read(), tag);
    for (const { client } of running) await client.ok({});
  });
});
