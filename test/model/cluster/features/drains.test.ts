/** A drain is complete only when the node's work runs elsewhere. Until then, that work stays. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storedZip } from '../../../support/builders/archives.ts';
import { RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { SimulatedResident } from '../ports/resident.ts';
import { addTenant } from './steps.ts';

const APP = `setTimeout(() => {}, 1e9);
  exports.handler = ({ target }) => (target ? { body: process.env.NODE_NAME } : process.env.NODE_NAME);`;
const BROKEN = 'throw new Error("the database is down")';
const SERVER = { serve: 'node main.js', url: 'public' };
const WORKERS = { serve: 'node main.js', processes: { worker: 'node main.js' }, idle_timeout_seconds: 1 };
const DONE = { in_progress: false, obstacles: [] };

interface Progress {
  readonly in_progress: boolean;
  readonly obstacles: readonly string[];
}

/** Runs `deploy` while only `host` takes work. The master is another node. */
async function setUp(deploy: (node: SimulatedNode) => Promise<unknown>) {
  const cluster = await SimulatedCluster.of(3);
  const { time } = cluster;
  const host = await cluster.follower();
  const others = cluster.nodes.filter((node) => node !== host);
  const setDrained = ({ id }: SimulatedNode, drained: boolean) =>
    host.api.ok('POST', `/cluster/workers/${id}/drain`, { drained });
  for (const node of others) await setDrained(node, true);
  await time.until('the new master', async () => (await cluster.master()) === host);
  await deploy(host);
  await time.pass(12_000);
  for (const node of others) await setDrained(node, false);
  await host.api.ok('POST', '/cluster/master/transfer', { to: others[0]?.id });
  await time.until('another master', async () => (await cluster.master()) !== host);
  const progress = async (): Promise<Progress> =>
    (await host.api.ok('GET', '/cluster')).members.find(({ id }: SimulatedNode) => id === host.id).drain;
  /** Returns the state at which the command would end. */
  const outcome = (): Promise<Progress> =>
    time.until('the end', () => progress().then((now) => now?.in_progress === false && now), 180_000);
  return {
    cluster,
    time,
    host,
    others,
    progress,
    outcome,
    drain: () => setDrained(host, true).then(outcome),
    begin: () => setDrained(host, true),
    undrain: () => setDrained(host, false),
    /** From now on, a process on the other nodes runs `source`, after `delayMs`. */
    startElsewhere(source: string, delayMs = 0): void {
      for (const { faults } of others)
        faults.intercept = (process) => {
          assert.ok(process instanceof SimulatedResident);
          process.clock.after(delayMs, () => process.start(source));
          return true;
        };
    },
    repair(): void {
      for (const { faults } of others) faults.intercept = null;
    },
    [Symbol.dispose]: () => cluster[Symbol.dispose](),
  };
}

/** Returns the name of the node that served the call. */
async function call({ api }: SimulatedNode, name = 'f'): Promise<string> {
  const { function_url: url } = await api.ok('GET', `/functions/${name}`);
  if (!url) return api.ok('POST', `/functions/${name}/invoke`, {});
  const { status, text } = await api.request('GET', url);
  assert.equal(status, 200, text);
  return text;
}

const KINDS = {
  server: SERVER,
  handler: {},
  'server with two minimum instances': { ...SERVER, min_instances: 2 },
  'server with one always-on instance': { ...SERVER, always_on: true, max_instances: 1 },
  'handler with a concurrency limit': { max_running: 1 },
  'handler with a CPU': { cpus: 1 },
  'handler with a CPU and a limit': { cpus: 1, max_running: 1 },
};
for (const [kind, settings] of Object.entries(KINDS))
  test(`a ${kind} that starts nowhere else serves on, and moves once it can`, async () => {
    using scene = await setUp(({ api }) => api.deploy('f', APP, settings));
    const { host, others, time } = scene;
    scene.startElsewhere(BROKEN);
    await scene.begin();
    for (let second = 0; second < 75; second += 5) {
      await time.pass(5000);
      assert.equal(await call(others[0] ?? host), host.name);
    }
    const { obstacles } = await scene.outcome();
    assert.match(obstacles.join('\n'), /^function f: .*the database is down$/);
    scene.repair();
    await time.until('the move', async () => (await call(host)) !== host.name, 120_000);
    assert.deepEqual(await scene.outcome(), DONE);
    assert.equal(host.processes.size, 0);
  });

const ofF = ({ api }: SimulatedNode) => api.deploy('f', APP, SERVER);

test('a rise in load waits for the old instances, and does not go to a node on which the load failed', async () => {
  const slow =
    'exports.handler = () => new Promise((done) => setTimeout(() => done(process.env.NODE_NAME), 1000));';
  using scene = await setUp(({ api }) => api.deploy('f', slow));
  const { host } = scene;
  scene.startElsewhere(BROKEN);
  await scene.drain();
  await scene.time.pass(10_000);
  const served = await Promise.all(Array.from({ length: 10 }, () => call(host)));
  assert.deepEqual(new Set(served), new Set([host.name]));
});

test('a second drain tries again at once', async () => {
  using scene = await setUp(ofF);
  scene.startElsewhere(BROKEN);
  for (const _attempt of [1, 2]) assert.equal((await scene.drain()).obstacles.length, 1);
  scene.repair();
  assert.deepEqual(await scene.drain(), DONE);
  assert.notEqual(await call(scene.host), scene.host.name);
});

test('a new master neither stops the old instance nor calls the drain complete', async () => {
  using scene = await setUp(ofF);
  const { cluster, host, time } = scene;
  scene.startElsewhere(BROKEN, 3000);
  await scene.begin();
  await time.pass(1000);
  const master = await cluster.master();
  master.crash();
  await cluster.master();
  assert.match((await scene.outcome()).obstacles.join(), /^function f: /);
  await time.pass(70_000);
  assert.equal(await call(host), host.name);
  scene.repair();
  assert.deepEqual(await scene.drain(), DONE);
});

test('an undrain ends the attempts, and leaves the old instance', async () => {
  using scene = await setUp(ofF);
  const { host, others, time } = scene;
  scene.startElsewhere(BROKEN);
  await scene.drain();
  await scene.undrain();
  scene.repair();
  await time.pass(45_000);
  assert.equal(await scene.progress(), undefined);
  assert.deepEqual(
    [host, ...others].map(({ processes }) => processes.size),
    [1, 0, 0],
  );
});

test('a rollback, and a deletion, each complete the drain', async () => {
  using scene = await setUp(async ({ api }) => {
    const fragile = `if (process.env.NODE_NAME !== process.env.HOME_NODE) ${BROKEN}; ${APP}`;
    const { name } = (await api.ok('GET', '/cluster')).members.find(
      ({ drained }: { drained: boolean }) => !drained,
    );
    await api.deploy('f', APP, SERVER);
    for (const each of ['f', 'g'])
      await api.deploy(each, fragile, { ...SERVER, environment: { HOME_NODE: name } });
  });
  const { host, time } = scene;
  assert.equal((await scene.drain()).obstacles.length, 2);
  await host.api.ok('POST', '/functions/f/rollback', { version: 1 });
  await host.api.ok('DELETE', '/functions/g');
  await time.pass(5000);
  assert.deepEqual(await scene.progress(), DONE);
  assert.notEqual(await call(host), host.name);
});

test('slow loads keep their old instances, and are named until they are done', async () => {
  const names = [...'abcdef'];
  using scene = await setUp(async ({ api }) => {
    for (const name of names) await api.deploy(name, APP, { ...SERVER, time_limit_seconds: 300 });
  });
  const { host, time } = scene;
  scene.startElsewhere(APP, 100_000);
  const { obstacles } = await scene.drain();
  assert.deepEqual(obstacles.map((each) => /^function (\w): .*not loaded/.exec(each)?.[1]).sort(), names);
  for (const name of names) assert.equal(await call(host, name), host.name);
  await time.pass(45_000);
  assert.deepEqual(await scene.progress(), DONE);
});

test('a function that only this node can run is named, with or without an instance', async () => {
  using scene = await setUp(async ({ api }) => {
    await api.deploy('warm', APP);
    await api.deploy('cold', APP, { idle_timeout_seconds: 1 });
  });
  const { host, others } = scene;
  for (const { id } of others) await host.api.ok('POST', `/cluster/workers/${id}/drain`, { drained: true });
  const { obstacles } = await scene.drain();
  assert.deepEqual(obstacles.map((each) => each.split(':')[0]).sort(), ['function cold', 'function warm']);
  for (const each of obstacles) assert.match(each, /down whenever it has no instance, until you undrain/);
  assert.equal(await call(host, 'warm'), host.name);
});

test('a function with a volume stops for its export, and is named, but not to a tenant', async () => {
  using scene = await setUp(({ api }) => api.deploy('f', APP, { volumes: ['books:/db'] }));
  const { host } = scene;
  assert.match((await scene.drain()).obstacles.join(), /^function f: its volume books /);
  assert.equal(host.processes.size, 0);
  const acme = await addTenant(host, 'acme');
  assert.doesNotMatch((await acme.request('GET', '/cluster')).text, /"obstacles"/);
});

test('a function is named until its last volume has left', async () => {
  using scene = await setUp(({ api }) => api.deploy('f', APP, { volumes: ['books:/db', 'covers:/covers'] }));
  const { host, others, time } = scene;
  const move = async (name: string): Promise<void> => {
    await host.api.ok('PUT', `/volumes/${name}?force=true&node=${others[0]?.name}`, '{}', RAW);
    await time.pass(3000);
  };
  await scene.drain();
  await move('books');
  assert.match(
    (await scene.drain()).obstacles.join(),
    RegExp(`^function f: .*covers is on node ${host.name}`),
  );
  await move('covers');
  assert.deepEqual(await scene.drain(), DONE);
});

/** Deploys a server whose start command is in a file. A deploy sends `GET /` if that file is a Procfile. */
const startedBy =
  (files: Record<string, string>, source = APP) =>
  async ({ api }: SimulatedNode) => {
    // Detection would prefer a handler that it recognizes.
    const main = source.replace('exports.handler', "exports['hand' + 'ler']");
    const { sha256 } = await api.ok('POST', '/files', storedZip({ 'main.js': main, ...files }), RAW);
    await api.ok('POST', '/functions', { name: 'f', sha256, file_name: 'f.zip', url: 'public' });
  };
const PROCFILE = { Procfile: 'web: node main.js' };
const serverThat = (body: string): string => `setTimeout(() => {}, 1e9); exports.handler = () => ${body};`;

for (const [fault, body] of Object.entries({
  exits: 'process.exit(1)',
  hangs: 'new Promise(() => {})',
  'returns 500': '({ status: 500 })',
}))
  test(`a server whose new instance ${fault} at its first request serves on, until a drain finds it repaired`, async () => {
    using scene = await setUp(startedBy(PROCFILE));
    const { host, others, time } = scene;
    scene.startElsewhere(serverThat(body));
    assert.match((await scene.drain()).obstacles.join(), /^function f: its new instance /);
    await time.pass(75_000);
    assert.match((await scene.outcome()).obstacles.join(), /^function f: .*GET \//);
    for (let second = 0; second < 40; second += 5) {
      await time.pass(5000);
      for (const entry of others) assert.equal(await call(entry), host.name);
    }
    scene.repair();
    assert.deepEqual(await scene.drain(), DONE);
    assert.notEqual(await call(host), host.name);
  });

test('a server moves if its first request gets 404', async () => {
  using scene = await setUp(startedBy(PROCFILE));
  scene.startElsewhere(serverThat('({ status: 404 })'));
  assert.deepEqual(await scene.drain(), DONE);
});

test('a server moves if its first request fails on the old instance too', async () => {
  using scene = await setUp(startedBy(PROCFILE, `let n = 0; ${serverThat('({ status: n++ ? 500 : 200 })')}`));
  scene.startElsewhere(serverThat('({ status: 500 })'));
  assert.deepEqual(await scene.drain(), DONE);
});

for (const [origin, deploy] of Object.entries({
  'a flag': ofF,
  'fsched.json': startedBy({ 'fsched.json': '{"serve": "node main.js"}' }),
}))
  test(`a drain sends no first request to a server whose command is from ${origin}`, async () => {
    using scene = await setUp(deploy);
    scene.startElsewhere(serverThat('process.exit(1)'));
    assert.deepEqual(await scene.drain(), DONE);
  });

const withWorkers = (worker: number) => (node: SimulatedNode) =>
  node.api.deploy('f', APP, { ...WORKERS, scale: { worker } });

test('a drain is complete when the workers are steady elsewhere', async () => {
  using scene = await setUp(withWorkers(2));
  assert.deepEqual(await scene.drain(), DONE);
  assert.deepEqual(
    [scene.host.processes.size, scene.others.flatMap(({ processes }) => [...processes]).length],
    [0, 2],
  );
});

for (const hasFailover of [false, true])
  test(`a worker whose replacement fails is named${hasFailover ? ' after a failover' : ''}`, async () => {
    using scene = await setUp(withWorkers(1));
    const { cluster, host, others, time } = scene;
    scene.startElsewhere(BROKEN);
    await scene.begin();
    await time.until('the stop', () => host.processes.size === 0);
    if (hasFailover) {
      await time.pass(1000);
      await host.api.ok('POST', '/cluster/master/transfer', { to: others[1]?.id });
      await time.until('the transfer', async () => (await cluster.master()) === others[1]);
    }
    assert.match((await scene.outcome()).obstacles.join(), /^function f: .*type worker/);
  });

test('the other workers stay while the first replacement fails', async () => {
  using scene = await setUp(withWorkers(3));
  scene.startElsewhere(BROKEN);
  assert.match((await scene.drain()).obstacles.join(), /^function f: .*type worker/);
  assert.equal(scene.host.processes.size, 2);
  scene.repair();
  await scene.time.until('the move', () => scene.host.processes.size === 0, 300_000);
  assert.deepEqual(await scene.outcome(), DONE);
});

test('a worker stays while no other node can take it', async () => {
  using scene = await setUp(withWorkers(1));
  const { host, others, time } = scene;
  for (const { id } of others) await host.api.ok('POST', `/cluster/workers/${id}/drain`, { drained: true });
  await scene.begin();
  await time.pass(90_000);
  assert.equal(host.processes.size, 1);
  assert.match((await scene.outcome()).obstacles.join(), /^function f: /);
});

test("another node's crash loop does not fail the drain of the master", async () => {
  using cluster = await SimulatedCluster.of(3);
  const { time } = cluster;
  const master = await cluster.master();
  const crashing = `if (process.env.FSCHED_PROCESS_TYPE === 'worker') ${BROKEN}; ${APP}`;
  await master.api.deploy('f', crashing, { ...WORKERS, scale: { worker: 1 } });
  await time.pass(120_000);
  const [block = assert.fail()] = master.parts.stateStore.blocks.all();
  const idle = cluster.nodes.find(({ id }) => id !== block.assignment.node) ?? assert.fail();
  if (idle !== master) await master.api.ok('POST', '/cluster/master/transfer', { to: idle.id });
  await time.until('the transfer', async () => (await cluster.master()) === idle);
  await idle.api.ok('POST', `/cluster/workers/${idle.id}/drain`, { drained: true });
  await time.pass(10_000);
  const { members } = await idle.api.ok('GET', '/cluster');
  assert.deepEqual(members.find(({ id }: SimulatedNode) => id === idle.id).drain, DONE);
});

test('a drain waits for the consumers of event sources', async () => {
  using scene = await setUp(async ({ api }) => {
    await api.deploy('f', APP, { idle_timeout_seconds: 1 });
    await api.ok('PUT', '/event-sources/jobs', {
      function_name: 'f',
      sqs: { queue_url: 'https://sqs.eu-west-1.amazonaws.com/123456789012/jobs' },
      credentials: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' },
    });
  });
  const { host, time } = scene;
  const nodes = async (): Promise<string[]> => (await host.api.ok('GET', '/event-sources/jobs')).status.nodes;
  await time.pass(10_000);
  assert.deepEqual(await nodes(), [host.name]);
  assert.deepEqual(await scene.drain(), DONE);
  assert.ok(!(await nodes()).includes(host.name));
});
