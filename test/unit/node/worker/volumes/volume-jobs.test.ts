import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SEED_MARKER_OPTION } from '../../../../../node/worker/volumes/seed-marker.ts';
import type { VolumeStorage } from '../../../../../node/worker/volumes/storage.ts';
import { ARCHIVE } from '../../../../../node/worker/volumes/tool-scripts.ts';
import type { ToolOrder } from '../../../../../node/worker/volumes/tools.ts';
import { VolumeJobs } from '../../../../../node/worker/volumes/volume-jobs.ts';
import type { Volume, VolumeRequest } from '../../../../../protocols/schema/volume.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const SIZE = aVolume().sizeBytes;
const DONE = { type: 'volume' };
const WRITE = { type: 'write', offset: 0, chunk: Buffer.from('ab') } as const;
const groupWith = (id: string): VolumeRequest['step'] => ({
  type: 'snapshot',
  others: [aVolume({ id, name: id })],
});
const untilKilled = ({ kill }: ToolOrder) =>
  new Promise((_, reject) => kill.addEventListener('abort', reject));

function setUp(t: TestContext) {
  const root = directoryWith(t);
  const clock = new FakeClock();
  const events: string[] = [];
  const note = async (event: string) => void events.push(event);
  const stored: Volume[] = [];
  const seeds: (string | null | undefined)[] = [];
  const usage = { usedBytes: MIB, isFull: false, isExact: true };
  const node = {
    spare: SIZE,
    counts: 0,
    isDeleted: true,
    wasUsed: true,
    awaitsSeed: (_volume: Volume): boolean => false,
    tool: (_order: ToolOrder): unknown => null,
  };
  const storage: VolumeStorage = {
    source: 'source',
    usage: async () => {
      node.counts++;
      return usage;
    },
    close: unexpected,
    watch: async () => ({
      access: 'write',
      overflow: new AbortController().signal,
      release: () => note('release'),
    }),
  };
  const jobs = new VolumeJobs({
    clock,
    stored: () => stored,
    spareBytes: async () => node.spare,
    isDeleted: () => node.isDeleted,
    runTool: async (tool, order) => {
      events.push(tool);
      await node.tool(order);
    },
    volumes: {
      exclusively: (_volume, _signal, work) => note('exclusive').then(work),
      whileFrozen: (group, _signal, work) => note(`frozen ${group.map(({ name }) => name)}`).then(work),
    },
    store: {
      makeTemporary: async (name) => {
        mkdirSync(join(root, name));
        return join(root, name);
      },
      create: async (volume) => void stored.push(volume),
      open: async () => storage,
      isImage: () => usage.isExact,
      wasUsed: () => node.wasUsed,
      awaitsSeed: async (volume) => node.awaitsSeed(volume),
      initialize: (_volume, fill, seed) => {
        seeds.push(seed);
        return fill();
      },
      grow: (_volume, copy) => copy('from', 'to'),
      remove: () => note('remove'),
    },
  });
  const ask = (step: VolumeRequest['step'], job = 'j', id = 'v1') =>
    jobs.answer({ job, volume: aVolume({ id }), step });
  const refusal = async (...request: Parameters<typeof ask>) => {
    const answer = await ask(...request);
    return answer.type === 'refused' ? answer.message : '';
  };
  return { root, clock, events, seeds, usage, node, jobs, ask, refusal };
}

test('the unused size of a directory is not promised to another volume', async (t) => {
  const { ask, refusal, node, usage } = setUp(t);
  usage.isExact = false;
  node.spare = 2 * SIZE - MIB - 1;
  const [first, second] = await Promise.all([
    ask({ type: 'create' }),
    refusal({ type: 'create' }, 'k', 'v2'),
  ]);
  assert.deepEqual([first, await ask({ type: 'grow' })], [DONE, DONE]);
  assert.match(second, /to spare/);
  assert.match(await refusal({ type: 'grow' }, 'k', 'v2'), /to spare/);
  node.spare++;
  assert.deepEqual(await ask({ type: 'create' }, 'l', 'v2'), DONE);
  usage.isExact = true;
  assert.deepEqual(await ask({ type: 'create' }, 'm', 'v3'), DONE);
});

test('the files of other volumes are counted only if the disk lacks room for their whole sizes', async (t) => {
  const { ask, node, usage } = setUp(t);
  usage.isExact = false;
  node.spare = 2 * SIZE;
  await ask({ type: 'create' });
  assert.deepEqual(await ask({ type: 'create' }, 'k', 'v2'), DONE);
  assert.equal(node.counts, 0);
  node.spare = 3 * SIZE - 1;
  assert.deepEqual(await ask({ type: 'create' }, 'l', 'v3'), DONE);
  assert.equal(node.counts, 2);
});

test('the space for an archive is reserved while it is written', async (t) => {
  const { ask, refusal, node } = setUp(t);
  node.tool = untilKilled;
  node.spare = MIB;
  void ask({ type: 'pack' });
  await settled();
  assert.match(await refusal(WRITE, 'k'), /to spare/);
  await ask({ type: 'close' });
  assert.deepEqual(await ask(WRITE, 'l'), DONE);
});

test('an export is packed exclusively, read by offset, and removed at its end', async (t) => {
  const { ask, refusal, node, events, root, clock, jobs, usage } = setUp(t);
  node.tool = ({ to }) => writeFileSync(join(to, ARCHIVE), 'abc');
  assert.deepEqual(await ask({ type: 'usage' }), { ...DONE, usage });
  assert.deepEqual(await ask({ type: 'pack' }), { ...DONE, archiveBytes: 3 });
  await clock.block(60_000);
  for (const offset of [0, 1])
    assert.deepEqual(await ask({ type: 'read', offset }), {
      ...DONE,
      chunk: Buffer.from('abc'.slice(offset)),
    });
  await jobs.stop();
  assert.deepEqual(
    [events, existsSync(join(root, 'j')), clock.pending()],
    [['exclusive', 'pack'], false, []],
  );
  assert.match(await refusal({ type: 'read', offset: 2 }), /interrupted/);
});

test('a slow step executes once, and is stopped when the master no longer asks', async (t) => {
  const { ask, node, events, clock } = setUp(t);
  node.tool = (order) => untilKilled(order).finally(() => events.push('killed'));
  for (let round = 0; round < 2; round++) {
    const answer = ask({ type: 'grow' });
    await clock.block(2000);
    assert.deepEqual(await answer, { type: 'volume-busy' });
    await clock.block(14_000);
  }
  assert.deepEqual(events, ['exclusive', 'copy']);
  await clock.block(1000);
  assert.equal(events.at(-1), 'killed');
});

test('an archive is assembled from its chunks, up to a limit', async (t) => {
  const { ask, refusal, root } = setUp(t);
  for (const offset of [0, 2]) assert.deepEqual(await ask({ ...WRITE, offset }), DONE);
  assert.equal(readFileSync(join(root, 'j', ARCHIVE), 'utf8'), 'abab');
  assert.deepEqual(await ask({ ...WRITE, offset: 1.5 * SIZE - 2 }), DONE);
  assert.match(await refusal({ ...WRITE, offset: 1.5 * SIZE - 1 }), /--size/);
});

test('an import fails with its cause, but may fill an image completely', async (t) => {
  for (const [isFull, isExact, isBroken, cause] of [
    [false, false, false, /^$/],
    [true, true, false, /^$/],
    [true, false, false, /--size/],
    [true, true, true, /--size/],
    [false, true, true, /bad header/],
  ] as const) {
    const { ask, refusal, node, usage, events } = setUp(t);
    Object.assign(usage, { isFull, isExact });
    node.tool = () => assert.ok(!isBroken, 'bad header');
    await ask(WRITE);
    assert.match(await refusal({ type: 'unpack' }), cause);
    assert.deepEqual(events, ['unpack', 'release']);
  }
});

test('files are removed only after the node has seen the deletion, and ended their users and transfers', async (t) => {
  const { ask, node, events, clock, root } = setUp(t);
  await ask(WRITE, 'own');
  await ask(WRITE, 'other', 'v2');
  node.isDeleted = false;
  const abandoned = ask({ type: 'remove' }, 'k');
  await ask({ type: 'close' }, 'k');
  const removed = ask({ type: 'remove' });
  await clock.pass(100);
  assert.deepEqual([events, (await abandoned).type], [[], 'refused']);
  node.isDeleted = true;
  await clock.pass(100);
  assert.deepEqual([await removed, events.splice(0)], [DONE, ['exclusive', 'remove']]);
  assert.deepEqual(
    ['own', 'other'].map((job) => existsSync(join(root, job))),
    [false, true],
  );
  node.wasUsed = false;
  await ask({ type: 'remove' }, 'l', 'v3');
  assert.deepEqual(events, ['remove']);
});

test('a snapshot stops nothing, needs room for a copy and an archive, and leaves only the archive', async (t) => {
  const { ask, refusal, node, events, root } = setUp(t);
  const orders: ToolOrder[] = [];
  node.tool = (order) => orders.push(order) && writeFileSync(join(order.to, ARCHIVE), 'abc');
  node.spare = 2 * MIB - 1;
  assert.match(await refusal({ type: 'snapshot' }, 'small'), /to spare/);
  node.spare++;
  assert.deepEqual(await ask({ type: 'snapshot' }), {
    ...DONE,
    archiveBytes: 3,
    otherArchiveBytes: [],
    frozenMs: 0,
  });
  assert.deepEqual(events, ['mirrorRunning', 'frozen data', 'mirrorFrozen', 'pack']);
  assert.deepEqual(
    orders.map(({ isBackground }) => isBackground),
    [true, false, true],
  );
  assert.equal(orders[2]?.from, orders[0]?.to);
  assert.equal(orders[0]?.argument, '');
  assert.ok(Math.abs(Number(orders[1]?.argument) - Date.now() / 1000) < 3600, 'seconds since 1970');
  assert.equal(existsSync(join(root, 'j-copy')), false);
});

test('a volume does not grow while a snapshot reads it', async (t) => {
  const { ask, node, events } = setUp(t);
  node.spare = 2 * SIZE;
  node.tool = untilKilled;
  void ask({ type: 'snapshot' });
  await settled();
  node.tool = () => null;
  const grown = ask({ type: 'grow' }, 'k');
  await settled();
  assert.deepEqual(events, ['mirrorRunning']);
  await ask({ type: 'close' });
  assert.deepEqual(await grown, DONE);
});

test('a snapshot of several volumes has one freeze, and an archive for each', async (t) => {
  const { ask, node, events, root } = setUp(t);
  node.tool = ({ volume, to }) => writeFileSync(join(to, ARCHIVE), volume.id);
  const answer = await ask(groupWith('second'));
  assert.deepEqual(answer, { ...DONE, archiveBytes: 2, otherArchiveBytes: [6], frozenMs: 0 });
  assert.equal(
    events.join(),
    'mirrorRunning,mirrorRunning,frozen data,second,mirrorFrozen,mirrorFrozen,pack,pack',
  );
  for (const id of ['v1', 'second'])
    assert.deepEqual(await ask({ type: 'read', offset: 0 }, 'j', id), { ...DONE, chunk: Buffer.from(id) });
  await ask({ type: 'close' });
  assert.deepEqual(readdirSync(root), []);
});

test('it needs room for all copies and one archive, because each archive replaces its copy', async (t) => {
  const { ask, refusal, node, root } = setUp(t);
  let copies = 0;
  node.tool = ({ to }) => {
    copies = readdirSync(root).filter((name) => name.endsWith('-copy')).length;
    writeFileSync(join(to, ARCHIVE), '');
  };
  node.spare = 3 * MIB - 1;
  assert.match(await refusal(groupWith('v2'), 'small'), /to spare/);
  node.spare++;
  assert.equal((await ask(groupWith('v2'))).type, 'volume');
  assert.equal(copies, 1, 'while the last archive is written');
});

test('any volume of a snapshot waits to grow, and its removal ends the snapshot', async (t) => {
  const { ask, node, events, root } = setUp(t);
  node.spare = 2 * SIZE;
  node.tool = untilKilled;
  const snapshot = ask(groupWith('v2'));
  await eventually('the copy', () => events.length > 0);
  node.tool = () => null;
  const grown = ask({ type: 'grow' }, 'k', 'v2');
  await settled();
  assert.deepEqual(events, ['mirrorRunning']);
  assert.deepEqual(await ask({ type: 'remove' }, 'l', 'v2'), DONE);
  assert.equal((await snapshot).type, 'refused');
  await grown;
  assert.deepEqual(readdirSync(root), []);
});

test('two snapshots of the same volumes in opposite order both end', async (t) => {
  const { ask, node } = setUp(t);
  node.tool = ({ to }) => writeFileSync(join(to, ARCHIVE), '');
  const answers = await Promise.all([ask(groupWith('v2')), ask(groupWith('v1'), 'k', 'v2')]);
  assert.deepEqual(
    answers.map(({ type }) => type),
    ['volume', 'volume'],
  );
});

test('the archive of a volume is marked if it awaits its seed at the moment of the copy', async (t) => {
  const { ask, node, events } = setUp(t);
  node.tool = ({ to }) => writeFileSync(join(to, ARCHIVE), '');
  node.awaitsSeed = ({ id }) => id === 'v2' && /exclusive|frozen/i.test(events.at(-1) ?? '');
  await ask({ type: 'pack' }, 'export', 'v2');
  assert.deepEqual(events.splice(0), ['exclusive', 'packUnseeded']);
  await ask(groupWith('v2'));
  assert.deepEqual(events.slice(-2), ['pack', 'packUnseeded']);
});

test('an imported volume still awaits its seed only if its archive is marked', async (t) => {
  const seedsAfter = async (...options: string[]) => {
    const { ask, seeds, root } = setUp(t);
    const chunk = execFileSync('tar', ['--format=posix', ...options, '-cf', '-', '.'], { cwd: root });
    await ask({ ...WRITE, chunk });
    assert.deepEqual(await ask({ type: 'unpack' }), DONE);
    return seeds;
  };
  assert.deepEqual(await seedsAfter(SEED_MARKER_OPTION), [null]);
  assert.deepEqual(await seedsAfter(), [undefined]);
});
