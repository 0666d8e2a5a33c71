import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasRoomToReload, Reloader, SAVE_MS } from '../../../../../node/calls/routing/reloader.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const HOUR = 3_600_000;
const TASKS = [
  ...['a', 'b', 'replaced', 'aliased'].map((name) => handlerTask(name)),
  { ...handlerTask('other'), tenant: 'other' },
  { ...handlerTask('child'), tenant: 'other.child' },
  { ...handlerTask('mounted'), settings: { volumes: [{ name: 'data', path: '/data' }] } },
  handlerTask('brief', { idleTimeoutMs: 60_000 }),
];
const taskOf = (id: string) => TASKS.find((each) => each.id === id);
const idOf = (name: string) => TASKS.find((each) => each.name === name)?.id ?? assert.fail();

function setUp(text = '') {
  const clock = new FakeClock();
  const world = {
    text,
    writes: 0,
    isFull: false,
    isCurrent: true,
    hasRoom: true,
    hasBeenFull: false,
    stuck: '',
  };
  const asked: unknown[] = [];
  let reloader: Reloader | undefined;
  const restart = async (downMs = 0) => {
    await reloader?.stop();
    clock.advance(downMs);
    reloader = new Reloader({
      clock,
      file: {
        read: async () => world.text,
        async write(text) {
          if (world.isFull) throw new Error('ENOSPC');
          Object.assign(world, { text, writes: world.writes + 1 });
        },
      },
      stateStore: {
        task: taskOf,
        taskNamed: (name) => (name.endsWith('ed') ? undefined : taskOf(idOf(name))),
        aliasesUsing: ({ name }) => Array(Number(name === 'aliased' || name === 'mounted')),
      },
      isCurrent: () => world.isCurrent,
      hasRoom: () => world.hasRoom,
      hasBeenFull: () => world.hasBeenFull,
      async callMaster(request) {
        asked.push(request.type === 'version-reload' && taskOf(request.taskId)?.name);
        return asked.at(-1) === world.stuck ? null : { type: 'ok' };
      },
    });
    reloader.start();
    await settled();
    await clock.pass(9000);
    return asked.splice(0);
  };
  const use = (...names: string[]) => {
    for (const name of names) {
      clock.advance(1);
      reloader?.noteUse(idOf(name));
    }
  };
  return { clock, world, asked, restart, use };
}

test('tenants take turns with their latest versions, until those would have expired', async () => {
  const { restart, use } = setUp();
  await restart();
  use('other', 'aliased', 'a', 'replaced', 'brief', 'b');
  assert.deepEqual(await restart(), ['b', 'other', 'brief', 'a', 'aliased']);
  assert.deepEqual(await restart(24 * HOUR), ['b', 'other', 'a', 'aliased']);
  assert.deepEqual(await restart(HOUR), [], 'loading is no use');
});

test("a sub-tenant shares its parent's turns, and an old version does not take a volume", async () => {
  const { restart, use } = setUp();
  await restart();
  use('mounted', 'a', 'other', 'child');
  assert.deepEqual(await restart(), ['child', 'a', 'other']);
});

test('loading waits for a master and for room, and a restart meanwhile forgets nothing', async () => {
  for (const key of ['isCurrent', 'hasRoom'] as const) {
    const { clock, world, asked, restart, use } = setUp();
    await restart();
    use('a');
    world[key] = false;
    assert.deepEqual([await restart(), await restart()], [[], []]);
    world[key] = true;
    await clock.pass(1000);
    assert.deepEqual(asked, ['a']);
  }
});

test('a version that does not load holds up no other and is given up', async () => {
  const { world, restart, use } = setUp();
  await restart();
  use('a', 'b');
  world.stuck = 'b';
  assert.equal((await restart()).join(''), 'babbbb');
});

test('steady use is written once, as soon as the disk has room', async () => {
  const { clock, world, restart, use } = setUp();
  await restart();
  for (const isFull of [true, false, false, false]) {
    world.isFull = isFull;
    use('a');
    await clock.pass(SAVE_MS);
  }
  assert.equal(world.writes, 1);
});

test('a damaged file is replaced', async () => {
  for (const text of ['[["a', '{}', '[[1, 2]]', '[null]']) {
    const { restart, use } = setUp(text);
    assert.deepEqual(await restart(), []);
    use('a');
    assert.deepEqual(await restart(), ['a']);
  }
});

test('a version is loaded until the last millisecond of its idle timeout', async () => {
  for (const [ageMs, expected] of [
    [59_999, ['brief']],
    [60_000, []],
  ] as const) {
    const { restart, use } = setUp();
    await restart();
    use('brief');
    assert.deepEqual(await restart(ageMs), expected);
  }
});

test('a time of use is renewed after a tenth of the idle timeout, but not within the interval of saving', async () => {
  for (const [name, renewalMs] of [
    ['a', 2.5 * HOUR],
    ['brief', SAVE_MS],
  ] as const)
    for (const gapMs of [renewalMs - 1, renewalMs]) {
      const { clock, world, restart, use } = setUp();
      await restart();
      use(name);
      const firstMs = clock.nowMs();
      clock.advance(gapMs - 1);
      use(name);
      await restart();
      assert.equal(JSON.parse(world.text)[0].atMs - firstMs, gapMs === renewalMs ? gapMs : 0);
    }
});

test('a deleted version is forgotten, and the others load', async () => {
  const { clock, world, restart } = setUp();
  const kept = { id: idOf('a'), atMs: clock.nowMs() };
  world.text = JSON.stringify([{ ...kept, id: handlerTask('deleted').id }, kept]);
  assert.deepEqual(await restart(), ['a']);
  await clock.pass(SAVE_MS);
  assert.deepEqual(JSON.parse(world.text), [kept]);
});

test('a reload yields to calls and to reserved work that computes, and leaves a quarter of the memory', () => {
  const idle = { cpus: 8, callCpus: 0, processes: [], availableBytes: 26, totalBytes: 100 };
  const busy = { work: 'reserved', usedCpus: 4, isLoading: false, isComputing: () => true } as const;
  for (const [name, use, expected] of [
    ['idle', {}, true],
    ['little memory', { availableBytes: 25 }, false],
    ['few calls', { callCpus: 3.9 }, true],
    ['many calls', { callCpus: 4 }, false],
    ['four threads', { processes: [busy] }, false],
    ['three threads', { processes: [{ ...busy, usedCpus: 3 }] }, true],
    [
      'calls and a process that has just woken',
      { callCpus: 3, processes: [{ ...busy, usedCpus: 0 }] },
      false,
    ],
    ['two processes', { processes: [2, 2].map((usedCpus) => ({ ...busy, usedCpus })) }, false],
    ['an instance between calls', { processes: [{ ...busy, work: null }] }, true],
    ['a process that waits', { processes: [{ ...busy, isComputing: () => false }] }, true],
    ['a process that loads', { processes: [{ ...busy, isLoading: true }] }, true],
    ['best-effort work', { processes: [{ ...busy, work: 'best-effort' }] }, true],
    ['a call counts once', { callCpus: 3, processes: [{ ...busy, work: 'call' }] }, true],
  ] as const)
    assert.equal(hasRoomToReload({ ...idle, ...use }), expected, name);
});

test('nothing more is loaded once the node has stopped an instance for memory', async () => {
  const { world, restart, use } = setUp();
  await restart();
  use('a', 'b');
  world.hasBeenFull = true;
  assert.deepEqual(await restart(), []);
});
