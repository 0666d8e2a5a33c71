import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller, Reply } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { World } from '../world.ts';
import { addTenant, runOf, SLEEPER, untilHas } from './steps.ts';

const MINUTE_MS = 60_000;
/** A command does what its last word says, and an event never returns. */
const APP = `
  const how = process.argv.at(-1);
  if (how === 'spin') spin();
  if (how === 'later') setTimeout(spin, 10_000);
  if (['sleep', 'spin', 'later'].includes(how)) setTimeout(() => {}, 1e9);
  if (how === 'slow') setTimeout(() => {}, 90_000);
  exports.handler = ({ hangs }) => (hangs ? new Promise(() => {}) : null);`;
const FIXED = 'exports.handler = () => null;';
const RELEASE = { release: 'node main.js' };
const commandOf = (how: string) => ({ command: ['node', 'main.js', how] });
const HUNG_EVENT = { parameters: { hangs: true }, time_limit_seconds: 900 };

async function machineWith(cpus: number): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(new World(1));
  cluster.add().cpus = cpus;
  await cluster.first.start();
  await cluster.grow(1);
  return cluster;
}

const everyMinute = (api: Caller, name: string, function_name: string, more: object): Promise<unknown> =>
  api.ok('POST', '/schedules', { name, function_name, cron: '* * * * *', ...more });

const runsIn = async (api: Caller, state: string): Promise<Reply['json'][]> =>
  (await api.ok('GET', `/runs?state=${state}`)).runs;

const exec = async ({ api }: SimulatedNode, how: string): Promise<string> =>
  `/runs/${(await api.ok('POST', '/functions/app/exec', commandOf(how))).run_id}`;

/** Fails if the deploy of a fix takes longer than a few seconds. */
async function deployFix(api: Caller, { time }: SimulatedNode, settings: object = {}): Promise<void> {
  const beganMs = time.nowMs();
  await api.deploy('app', FIXED, { ...RELEASE, ...settings });
  assert.ok(time.nowMs() - beganMs < 10_000, `the deploy took ${time.nowMs() - beganMs} ms`);
}

test('a command holds the only CPU while it computes, and not while it sleeps', async () => {
  using cluster = await machineWith(1);
  const node = cluster.first;
  await node.api.deploy('app', APP);
  const later = await exec(node, 'later');
  await untilHas(node, await exec(node, 'quick'), { state: 'succeeded' });
  await node.time.pass(12_000);
  const behind = await exec(node, 'quick');
  await node.time.pass(20_000);
  assert.equal((await node.api.ok('GET', behind)).state, 'queued');
  await node.api.ok('DELETE', later);
  await untilHas(node, behind, { state: 'succeeded' });
});

const HANGS = {
  'commands that sleep': commandOf('sleep'),
  'commands that spin': commandOf('spin'),
  'events that hang': HUNG_EVENT,
};
for (const [what, hang] of Object.entries(HANGS))
  for (const cpus of [1, 2])
    test(`on ${cpus} CPUs, scheduled ${what} stop neither another tenant's schedule nor a deploy`, async () => {
      using cluster = await machineWith(cpus);
      const node = cluster.first;
      const acme = await addTenant(node, 'acme');
      const other = await addTenant(node, 'other');
      await acme.deploy('app', APP);
      await other.deploy('app', APP);
      await everyMinute(acme, 'hangs', 'app', hang);
      await everyMinute(other, 'works', 'app', commandOf('quick'));
      await node.time.pass(4 * MINUTE_MS + 5000);
      assert.equal((await runsIn(other, 'succeeded')).length, 4);
      assert.equal((await runsIn(acme, 'running')).length, what.endsWith('spin') ? cpus : 4);
      await deployFix(acme, node);
    });

test('scheduled programs that reserve CPUs keep them, and leave the last one', async () => {
  using cluster = await machineWith(3);
  const node = cluster.first;
  const { api, time } = node;
  await api.upload('sleeper', SLEEPER);
  await everyMinute(api, 'hangs', 'sleeper', { ...runOf('sleeper', 1e9), cpus: 1, time_limit_seconds: 900 });
  await time.pass(4 * MINUTE_MS);
  assert.equal((await runsIn(api, 'running')).length, 2);
  await deployFix(api, node);
  const large = await api.ok('POST', '/submit', { ...runOf('sleeper'), cpus: 2 });
  await time.pass(5000);
  assert.equal((await api.ok('GET', `/runs/${large.run_id}`)).state, 'queued');
});

const LIMITS = {
  function: { ofFunction: { max_running: 3 }, ofTenant: {} },
  tenant: { ofFunction: {}, ofTenant: { limits: { runs: 3 } } },
};
for (const [owner, { ofFunction, ofTenant }] of Object.entries(LIMITS))
  test(`copies leave the last slot of their ${owner} to the release command`, async () => {
    using cluster = await machineWith(4);
    const node = cluster.first;
    const acme = await addTenant(node, 'acme', ofTenant);
    await acme.deploy('app', APP, ofFunction);
    await everyMinute(acme, 'hangs', 'app', commandOf('sleep'));
    await node.time.pass(4 * MINUTE_MS);
    assert.equal((await runsIn(acme, 'running')).length, 2);
    await deployFix(acme, node, ofFunction);
  });

test('two schedules take turns at the only slot of their function', async () => {
  using cluster = await machineWith(2);
  const { api, time } = cluster.first;
  await api.deploy('app', APP, { max_running: 1 });
  await everyMinute(api, 'hangs', 'app', { ...commandOf('sleep'), time_limit_seconds: 170 });
  await time.pass(9 * MINUTE_MS);
  await everyMinute(api, 'works', 'app', commandOf('quick'));
  await time.pass(7 * MINUTE_MS);
  assert.notEqual((await runsIn(api, 'succeeded')).length, 0);
});

test('a deploy gets the volume when the copies that had it have ended, and later copies run the fix', async () => {
  using cluster = await machineWith(1);
  const { api, time } = cluster.first;
  const volume = { volumes: ['data:/data'] };
  await api.deploy('app', APP, volume);
  await everyMinute(api, 'hangs', 'app', { ...commandOf('sleep'), time_limit_seconds: 100 });
  await time.pass(3 * MINUTE_MS);
  const beganMs = time.nowMs();
  const deployed = api.deploy('app', FIXED, { ...RELEASE, ...volume });
  await time.pass(5000);
  await api.upload('sleeper', SLEEPER);
  assert.equal((await api.ok('POST', '/submit?wait=10', runOf('sleeper'))).state, 'succeeded');
  await deployed;
  assert.ok(time.nowMs() - beganMs < 110_000, `the deploy took ${time.nowMs() - beganMs} ms`);
  await time.until('no copies', async () => (await runsIn(api, 'running')).length === 0);
});

test('due times that wait through a busy period all get their run, in order', async () => {
  using cluster = await machineWith(1);
  const node = cluster.first;
  const { api, time } = node;
  await api.deploy('app', APP);
  const busy = await exec(node, 'spin');
  await everyMinute(api, 'works', 'app', commandOf('quick'));
  await time.pass(4 * MINUTE_MS);
  await api.ok('DELETE', busy);
  await time.pass(5000);
  const starts = (await runsIn(api, 'succeeded')).map((run) => run.started_at);
  assert.equal(starts.length, 4);
  assert.deepEqual(starts, starts.toSorted().toReversed());
});

test('runs that usually overlap use all slots of their function', async () => {
  using cluster = await machineWith(2);
  const { api, time } = cluster.first;
  await api.deploy('app', APP, { max_running: 2 });
  await everyMinute(api, 'slow', 'app', commandOf('slow'));
  await time.pass(12 * MINUTE_MS + 10_000);
  assert.deepEqual(await runsIn(api, 'queued'), []);
});
