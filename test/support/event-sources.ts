/** A cluster whose function passes each event to the test, and returns or throws what the test decides. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { prng } from '../model/simulation/prng.ts';
import { TestCluster } from './daemon-process.ts';
import { eventually } from './eventually.ts';
import { FunctionUser } from './function-user.ts';
import { listenOnFreePort } from './local-server.ts';

// biome-ignore lint/suspicious/noExplicitAny: a test reads whatever JSON it expects
export type Json = any;

const RELAY = `import { request } from 'node:http';
import { json } from 'node:stream/consumers';
export const handler = async (event) => {
  const options = { host: '127.0.0.1', port: process.env.WITNESS, method: 'POST' };
  const response = await new Promise((resolve, reject) => request(options, resolve).on('error', reject).end(JSON.stringify(event)));
  const { value, error } = await json(response);
  if (error) throw new Error(error);
  return value;
};`;

export class SourceSite implements AsyncDisposable {
  cluster!: TestCluster;
  user!: FunctionUser;
  handle: (event: Json) => unknown = () => null;
  readonly #stack = new AsyncDisposableStack();
  #port = 0;

  async start(nodes = 1, flags = ['--allow-dial', '127.0.0.1']): Promise<this> {
    const witness = createServer(async (request, response) => {
      const reply = await json(request)
        .then(async (event) => ({ value: await this.handle(event) }))
        .catch((error: Error) => ({ error: error.message }));
      response.end(JSON.stringify(reply));
    });
    this.#port = await listenOnFreePort(witness);
    this.#stack.defer(() => witness.close().closeAllConnections());
    this.cluster = this.#stack.use(await TestCluster.of(nodes, ['--allow-network', ...flags]));
    this.user = this.#stack.use(new FunctionUser(this.cluster.first));
    this.user.write({ 'relay.mjs': RELAY });
    await this.deploy('relay');
    return this;
  }

  deploy(name: string, ...flags: string[]): Promise<string> {
    const settings = [
      '--network',
      '--env',
      `WITNESS=${this.#port}`,
      '--concurrency',
      '16',
      '--time-limit',
      '5m',
    ];
    return this.user.ok('deploy', 'relay.mjs', '--name', name, ...settings, ...flags);
  }

  /** Returns a reply with the status and the JSON. */
  put(name: string, body: object) {
    const init = { method: 'PUT', headers: { 'content-type': 'application/json' } };
    return this.#node.request(`/event-sources/${name}`, {
      ...init,
      body: JSON.stringify({ function_name: 'relay', ...body }),
    });
  }

  async add(name: string, body: object): Promise<void> {
    const { status, json } = await this.put(name, body);
    assert.equal(status, 200, JSON.stringify(json));
  }

  async remove(name: string): Promise<void> {
    assert.equal((await this.#node.request(`/event-sources/${name}`, { method: 'DELETE' })).status, 200);
  }

  /** Waits for a status that satisfies `isReady`. */
  status(name: string, isReady: (status: Json) => unknown = () => true): Promise<Json> {
    return eventually(`a status of ${name} for which ${isReady}`, async () => {
      const { status } = (await this.#node.get(`/event-sources/${name}`)).json;
      assert.ok(isReady(status), JSON.stringify(status));
      return status;
    });
  }

  get #node() {
    return this.cluster.up[0] ?? assert.fail();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Checks numbered messages for loss, and for the order of their first deliveries within each group. */
export class Ledger {
  readonly seen = new Set<number>();
  readonly disorder: string[] = [];
  duplicates = 0;
  readonly #last = new Map<unknown, number>();

  record(number: number, group: unknown): void {
    if (this.seen.has(number)) return void this.duplicates++;
    const last = this.#last.get(group) ?? -1;
    if (number < last) this.disorder.push(`${number} after ${last}`);
    this.#last.set(group, number);
    this.seen.add(number);
  }
}

interface Broker {
  kill(): Promise<unknown>;
  resume(): Promise<unknown>;
}

/**
 * Kills the consuming node, the master and the broker while `total` messages are consumed. Each kill happens while a
 * call is in progress, and the later calls wait for it, so that the messages cannot run out first.
 */
export async function consumeUnderKills(
  site: SourceSite,
  { name, total, broker }: { readonly name: string; readonly total: number; readonly broker: Broker },
  record: (event: Json, ledger: Ledger) => void,
): Promise<Ledger> {
  const ledger = new Ledger();
  const { cluster } = site;
  const consumer = async () => {
    const { nodes } = await site.status(name, (status) => status.nodes.length > 0);
    return cluster.nodes.find((node) => node.name === nodes[0]) ?? assert.fail();
  };
  const victims = [consumer, () => cluster.master(), async () => null];
  let limit = total / 4;
  let gate = Promise.withResolvers<void>();
  site.handle = async (event) => {
    record(event, ledger);
    while (ledger.seen.size >= limit) await gate.promise;
  };
  await site.user.ok('trigger', 'resume', name);
  for (const choose of victims) {
    await eventually(`${limit} messages`, () => ledger.seen.size >= limit);
    const node = await choose();
    await (node === null ? broker.kill() : node.kill('SIGKILL'));
    limit = node === null ? Number.POSITIVE_INFINITY : limit + total / 4;
    gate.resolve();
    gate = Promise.withResolvers();
    if (node === null) await site.status(name, ({ state }) => state === 'disconnected');
    else await eventually('progress without the node', () => ledger.seen.size >= limit);
    await (node === null ? broker.resume() : node.start());
  }
  await eventually('every message', () => ledger.seen.size === total);
  await site.status(name, ({ state, backlog }) => state === 'consuming' && backlog === 0);
  return ledger;
}

interface Operated {
  readonly name: string;
  readonly total: number;
  /** Returns the trigger's fields. Each round should change a setting or the credentials. */
  readonly fieldsOf: (round: number) => object;
}

/** The unit of progress between operations, as a share of the messages. */
const STEP_SHARE = 1 / 12;

/**
 * Consumes `total` messages through a seeded series of planned operations, and then stops the consuming node with
 * SIGSTOP. Each step happens while calls are in progress.
 */
export async function consumeThroughOperations(
  site: SourceSite,
  { name, total, fieldsOf }: Operated,
  record: (event: Json, ledger: Ledger) => void,
): Promise<{ ledger: Ledger; plannedDuplicates: number }> {
  const { cluster, user } = site;
  const ledger = new Ledger();
  const random = prng(Number(process.env.SEED ?? 1));
  const consumer = async () => {
    const { nodes } = await site.status(name, (status) => status.nodes.length > 0);
    return cluster.nodes.find((node) => node.name === nodes[0]) ?? assert.fail();
  };
  let limit = STEP_SHARE * total;
  let gate = Promise.withResolvers<void>();
  const advance = (share: number): Promise<unknown> => {
    limit = Math.min(total + 1, ledger.seen.size + share * total);
    gate.resolve();
    gate = Promise.withResolvers();
    return eventually(`${limit} messages`, () => ledger.seen.size >= Math.min(total, limit));
  };
  site.handle = async (event) => {
    record(event, ledger);
    while (ledger.seen.size >= limit) await gate.promise;
  };
  let round = 0;
  let drained = '';
  const operations = [
    () => site.add(name, fieldsOf(++round)),
    () => user.ok('trigger', 'pause', name).then(() => user.ok('trigger', 'resume', name)),
    () => site.deploy('relay', '--env', `ROUND=${++round}`),
    async () => {
      if (drained !== '') await user.ok('undrain', drained);
      const node = await consumer();
      drained = node.name;
      await cluster.first.post(`/cluster/workers/${node.peer}/drain`, { drained: true });
      // A drained master hands over its leadership, and refuses the changes that arrive meanwhile.
      await eventually('another master', async () => (await cluster.master()) !== node);
    },
  ];
  await site.add(name, fieldsOf(round));
  await advance(STEP_SHARE);
  for (const series = [...operations, ...operations]; series.length > 0; await advance(STEP_SHARE / 2))
    await series.splice(random.between(0, series.length - 1), 1)[0]?.();
  await user.ok('undrain', drained);
  const { duplicates: plannedDuplicates } = ledger;
  const { pid } = await consumer();
  process.kill(pid, 'SIGSTOP');
  try {
    await advance(4 * STEP_SHARE);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await advance(1);
  await site.status(
    name,
    ({ state, backlog, in_progress }) => state === 'consuming' && backlog + in_progress === 0,
  );
  return { ledger, plannedDuplicates };
}
