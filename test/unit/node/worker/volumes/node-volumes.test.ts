import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REVIEW_MS } from '../../../../../node/worker/volumes/access-queue.ts';
import { NodeVolumes, START_WAIT_MS, STATE_LAG_MS } from '../../../../../node/worker/volumes/node-volumes.ts';
import { attemptWorkload, type Workload } from '../../../../../node/worker/workload.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { dispatchOf } from '../../../../support/builders/entities.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { NODE_B } from '../../master/runs/scheduling-fixture.ts';

function setUp() {
  const clock = new FakeClock();
  const events: string[] = [];
  const rows = [aVolume(), aVolume({ id: 'v2', tenant: 'red' })];
  const { signal } = new AbortController();
  const volumes = new NodeVolumes({
    self: aVolume().node,
    clock,
    standingOf: () => 'newest',
    named: ({ tenant }) => rows.find((each) => each.tenant === tenant),
    runTool: async (tool, { from, to }) => void events.push(`${tool} ${from} ${to}`),
    whileFrozen: async (pids, work) => {
      events.push(`freeze ${pids}`);
      await work();
    },
    store: {
      readMark: async () => 0,
      initialize: (_volume, fill) => fill(),
      open: async ({ id }) => ({
        source: id,
        usage: unexpected,
        close: unexpected,
        watch: async (_size, mayDelete) => ({
          access: mayDelete ? 'delete' : 'write',
          overflow: signal,
          release: () => events.push('release'),
        }),
      }),
    },
  });
  const acquire = (changes: Partial<Workload> = {}, seed: string | null = null, kill = signal) => {
    const workload = { ...anInstance({ scaling: { ...DEFAULT_SCALING, maxInstances: 1 } }), ...changes };
    return volumes.acquire({ name: 'data', workload, user: undefined, seed, kill });
  };
  /** Returns the function with which one process takes each of its volumes. */
  const process = () => {
    const workload: Workload = { ...anInstance(), job: { kind: 'worker', processType: 'w' } };
    return (name: string) => volumes.acquire({ name, workload, user: undefined, seed: null, kill: signal });
  };
  return { clock, events, rows, volumes, signal, acquire, process };
}

async function granted(acquired: ReturnType<NodeVolumes['acquire']>) {
  const lease = await Promise.race([acquired, settled()]);
  return lease?.ok ? lease.value : undefined;
}

test('a second instance waits, but not a worker, a command or another tenant', async () => {
  const { acquire, events } = setUp();
  const first = await granted(acquire({}, '/code'));
  const second = acquire();
  assert.equal(await granted(second), undefined);
  assert.equal((await granted(acquire({ job: { kind: 'worker', processType: 'w' } })))?.access, 'write');
  assert.equal(
    (await granted(acquire({ job: attemptWorkload(dispatchOf({ argv: ['rm'] })).job })))?.access,
    'delete',
  );
  assert.equal(
    (await granted(acquire(anInstance({ taskId: 'other', tenant: { name: 'red', weights: [1] } }))))?.source,
    'v2',
  );
  first?.release();
  assert.ok(await granted(second));
  assert.deepEqual(events, ['seed /code v1', 'release']);
});

test('a process that waited for an import gets the new files', async () => {
  const { acquire, volumes, rows, signal } = setUp();
  const work = volumes.exclusively(aVolume(), signal, () =>
    settled().then(() => rows.unshift(aVolume({ id: 'new' }))),
  );
  const waiting = acquire();
  await work;
  assert.equal((await granted(waiting))?.source, 'new');
  assert.equal((await acquire({}, null, AbortSignal.abort())).ok, false);
  await assert.rejects(volumes.exclusively(aVolume(), AbortSignal.abort(), unexpected), {
    name: 'AbortError',
  });
});

test('a node whose state lags waits for the volume, but mounts none that is elsewhere', async () => {
  const { acquire, rows, clock } = setUp();
  rows[0] = aVolume({ node: NODE_B, nodeName: 'b' });
  const refused = acquire();
  await clock.pass(STATE_LAG_MS + 100);
  assert.match(JSON.stringify(await refused), /on node b/);
  rows.shift();
  const early = acquire();
  await clock.pass(100);
  rows.push(aVolume());
  await clock.pass(100);
  assert.ok(await granted(early));
});

test("a freeze waits for starting processes, takes only the volume's own, and keeps new ones out", async () => {
  const { acquire, volumes, events, clock, signal } = setUp();
  const command = attemptWorkload(dispatchOf());
  const worker = { job: { ...command.job, kind: 'command', argv: ['a'] } } as Partial<Workload>;
  const ended = await granted(acquire(worker));
  ended?.started(5);
  ended?.release();
  (await granted(acquire(worker)))?.started(7);
  const starting = await granted(acquire(worker));
  const copy = Promise.withResolvers<void>();
  const frozen = volumes.whileFrozen([aVolume()], signal, () => copy.promise);
  await volumes.whileFrozen([aVolume({ tenant: 'red' })], signal, async () => undefined);
  starting?.started(8);
  clock.advance(REVIEW_MS);
  const later = acquire(worker);
  assert.equal(await granted(later), undefined);
  assert.deepEqual(events, ['release', 'freeze ', 'freeze 7,8']);
  copy.resolve();
  await frozen;
  assert.ok(await granted(later));
});

test('a process that never starts fails the freeze', async () => {
  const { acquire, volumes, clock, signal } = setUp();
  await granted(acquire());
  const failed = assert.rejects(volumes.whileFrozen([aVolume()], signal, unexpected), /starting/);
  for (let ms = 0; ms <= START_WAIT_MS; ms += REVIEW_MS) await settled().then(() => clock.advance(REVIEW_MS));
  await failed;
});

const GROUP = [aVolume({ name: 'db' }), aVolume({ name: 'uploads' })];

test('one freeze takes each process that has any volume of the group, and keeps new ones out of all', async () => {
  const { process, volumes, events, signal } = setUp();
  const start = async (pid: number, ...names: string[]) => {
    const take = process();
    const leases = [];
    for (const name of names) leases.push(await granted(take(name)));
    for (const lease of leases) lease?.started(pid);
  };
  await start(5, 'db', 'uploads');
  await start(6, 'uploads');
  await start(7, 'other');
  const copy = Promise.withResolvers<void>();
  const frozen = volumes.whileFrozen(GROUP, signal, () => copy.promise);
  const later = process()('uploads');
  const overlapping = volumes.whileFrozen(GROUP.slice(0, 1), signal, async () => undefined);
  assert.equal(await granted(later), undefined);
  assert.deepEqual(events, ['freeze 5,6']);
  copy.resolve();
  await Promise.all([frozen, overlapping]);
  assert.ok(await granted(later));
  assert.equal(events.at(-1), 'freeze 5');
});

for (const next of ['uploads', 'other'])
  test(`a process that has one volume of the group, and then takes ${next}, waits for the freeze`, async () => {
    const { process, volumes, clock, events, signal } = setUp();
    const take = process();
    await granted(take('db'));
    const copy = Promise.withResolvers<void>();
    const frozen = volumes.whileFrozen(GROUP, signal, () => copy.promise);
    await settled();
    const second = take(next);
    await clock.pass(REVIEW_MS);
    assert.deepEqual({ events, lease: await granted(second) }, { events: ['freeze '], lease: undefined });
    copy.resolve();
    await frozen;
    assert.ok(await granted(second));
  });

test('a process that waits for an export of its second volume does not delay a freeze', async () => {
  const { process, volumes, events, signal } = setUp();
  const exported = Promise.withResolvers<void>();
  void volumes.exclusively(aVolume({ name: 'uploads' }), signal, () => exported.promise);
  const take = process();
  await granted(take('db'));
  const second = take('uploads');
  const failed = assert.rejects(
    volumes.whileFrozen(GROUP, signal, () => Promise.reject(new Error('no copy'))),
    /no copy/,
  );
  await settled();
  assert.deepEqual(events, ['freeze ']);
  await failed;
  exported.resolve();
  assert.ok(await granted(second));
});

test('a process that waited for one freeze also waits for the next, if that begins first', async () => {
  const { process, volumes, events, signal } = setUp();
  const copies = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  for (const { promise } of copies) void volumes.whileFrozen(GROUP, signal, () => promise);
  const waiting = process()('db');
  for (const [earlier, copy] of copies.entries()) {
    assert.equal(await granted(waiting), undefined);
    assert.equal(events.length, earlier + 1, 'freezes so far');
    copy.resolve();
  }
  assert.ok(await granted(waiting));
});

test('a process does not get one volume from before a restore and another from after it', async () => {
  const { rows, process } = setUp();
  const take = process();
  assert.equal((await granted(take('data')))?.source, 'v1');
  rows[0] = aVolume({ id: 'restored' });
  assert.equal((await take('files')).ok, false);
});
