import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HandlerProcess } from '../../../../../node/worker/handlers/handler-process.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';

async function frozen({
  runtime = 'http' as 'http' | 'node',
  revision = 3,
  graceMs = 5000,
  isLoaded = true,
}) {
  const clock = new FakeClock();
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null, revision };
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
