import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_PLAN } from '../../../../../node/code/platforms/reading.ts';
import { AFTER_RESPONSE_MS } from '../../../../../node/worker/handlers/after-response.ts';
import { HandlerProcess } from '../../../../../node/worker/handlers/handler-process.ts';
import { EVICTED } from '../../../../../node/worker/process/faults.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';

const PLAN = { ...EMPTY_PLAN, platform: 'cloudflare' } as const;

async function frozen({
  runtime = 'http' as 'http' | 'node',
  revision = 3,
  graceMs = 5000,
  isLoaded = true,
  isFetch = false,
}) {
  const clock = new FakeClock();
  const deployment = {
    handler: { runtime, file: 'a', name: 'a', ...(isFetch && { fetch: PLAN }) },
    dependencies: null,
    revision,
  };
  const user = { user: { name: 'a', uid: 1, gid: 1 }, own: true, release: async () => {} };
  const process = new HandlerProcess(
    { id: 'p', workload: anInstance({ deployment, graceMs }), placement: { cpus: [0], enter: null } },
    {
      clock,
      admit: async () => succeed(user),
      onReady() {},
      gate: { async enter() {}, leave() {} },
      executor: { launchResident: async (...given) => succeed(new FakeResident(...given)) },
    },
  );
  await process.started;
  await clock.pass(1);
  /** The state in which each SIGTERM found the process. */
  const terminations: string[] = [];
  const terminate = (): boolean => terminations.push(resident.state) > 0;
  const resident: FakeResident & { terminations: string[] } = Object.assign(
    process.resident as FakeResident,
    {
      terminations,
      terminate,
    },
  );
  if (isLoaded) resident.write('-', 'ready');
  await clock.pass(2000);
  assert.equal(resident.state, isLoaded ? 'frozen' : 'running');
  return { clock, process, resident };
}

for (const how of ['stop', 'retire'] as const)
  test(`${how} thaws a server, sends one SIGTERM, and kills it after its grace period`, async () => {
    const { clock, process, resident } = await frozen({});
    process[how]();
    process.stop();
    clock.advance(4999);
    assert.deepEqual(
      [resident.terminations, resident.state, process.takesWork],
      [['running'], 'running', false],
    );
    clock.advance(1);
    assert.deepEqual([resident.state, process.isStopping], ['ended', false]);
  });

test('a kill ends a server within its grace period', async () => {
  const { process, resident } = await frozen({});
  process.stop();
  process.kill();
  assert.equal(resident.state, 'ended');
});

for (const [title, changes] of [
  ['a handler', { runtime: 'node' }],
  ['a server of revision 2', { revision: 2 }],
  ['a server with a grace period of 0', { graceMs: 0 }],
  ['a server that is still starting', { isLoaded: false }],
] as const)
  test(`${title} is killed at once`, async () => {
    const { process, resident } = await frozen(changes);
    process.stop();
    assert.deepEqual([resident.terminations, resident.state], [[], 'ended']);
  });

/** Returns a server that has just responded, and has reported background work. */
async function responded(isFetch = true) {
  const { clock, process, resident } = await frozen({ isFetch });
  process.acquire('call');
  process.beginRequest()();
  resident.write('-', 'busy');
  process.release('call');
  return { clock, process, resident, limitMs: process.workload.policy.timeLimitMs };
}

test('Fetch handlers are neither idle nor frozen until their background work ends, however silent they are', async () => {
  const { clock, process, resident } = await responded();
  await clock.pass(AFTER_RESPONSE_MS + 5000);
  assert.deepEqual({ state: resident.state, isIdle: process.isIdle }, { state: 'running', isIdle: false });
  resident.write('-', 'idle');
  await clock.pass(0);
  assert.deepEqual({ state: resident.state, isIdle: process.isIdle }, { state: 'frozen', isIdle: true });
});

test('an eviction waits for background work, but only for the time limit', async () => {
  const { clock, process, resident, limitMs } = await responded();
  process.stop(EVICTED);
  await clock.pass(limitMs - 1);
  assert.deepEqual(
    { signals: resident.terminations, takesWork: process.takesWork },
    { signals: [], takesWork: false },
  );
  await clock.pass(1);
  assert.deepEqual(resident.terminations, ['running']);
});

test('an eviction goes ahead as soon as the background work ends', async () => {
  const { process, resident } = await responded();
  process.stop(EVICTED);
  resident.write('-', 'idle');
  assert.deepEqual(resident.terminations, ['running']);
});

test('background work counts during a request that has outlasted the time limit', async () => {
  const { clock, process, limitMs } = await responded();
  process.acquire('call');
  process.beginRequest();
  await clock.pass(limitMs + 5000);
  assert.equal(process.isBusy, true);
});

test("another server's report of background work counts for nothing", async () => {
  const { process, resident } = await responded(false);
  process.stop(EVICTED);
  assert.deepEqual(resident.terminations, ['running']);
});
