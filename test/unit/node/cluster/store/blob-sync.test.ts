import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { quorumSync } from '../../../../support/quorum-sync.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../state/fixtures.ts';

const OUTPUT_SHA = 'b'.repeat(64);

function setUp(options: { readonly voters?: readonly string[]; readonly holders?: readonly string[] } = {}) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const stored = new Map<string, number>();
  /** Stored blobs whose content is corrupt. */
  const damaged = new Set<string>();
  const asked: string[] = [];
  const atMost = new Set<number>();
  const state = { caughtUp: true, broken: false, askedFor: '' };
  const logged: unknown[] = [];
  const blobSync = quorumSync(
    { maxBytes: 1000 },
    {
      self: 'self',
      stateStore,
      blobStore: {
        open: async () => null,
        has: async (sha256) => {
          if (state.broken) throw new Error('EIO');
          if (damaged.delete(sha256)) stored.delete(sha256);
          return stored.has(sha256);
        },
        looksWhole: async (sha256) => {
          if (state.broken) throw new Error('EIO');
          return stored.has(sha256) && !damaged.has(sha256);
        },
        list: async () => {
          if (state.broken) throw new Error('EIO');
          return [...stored].map(([sha256, usedAtMs]) => ({ sha256, size: 0, usedAtMs }));
        },
        remove: async (sha256, unlessAskedSinceMs = Number.POSITIVE_INFINITY) => {
          const isAskedFor = sha256 === state.askedFor && clock.nowMs() > unlessAskedSinceMs;
          return !isAskedFor && stored.delete(sha256);
        },
      },
      mesh: {
        peers: () =>
          ['a', 'b', 'c'].map((id) => ({
            id,
            connected: id !== 'c',
            addresses: [],
            remoteAddress: null,
            rttMs: null,
            lastHeardAtMs: null,
            redial: null,
          })),
        fetchBlob: async (from, sha256, maxBytes) => {
          asked.push(from);
          atMost.add(maxBytes);
          if (!(options.holders ?? ['b']).includes(from))
            return fail({ code: 'REFUSED', message: 'not here' });
          stored.set(sha256, clock.nowMs());
          return succeed(undefined);
        },
      },
      configuration: () => ({ voters: options.voters ?? ['self', 'a', 'c'], learners: ['b'] }),
      caughtUp: () => state.caughtUp,
      clock,
      logger: { ...silentLogger, info: (fields) => void logged.push(fields) },
    },
  );
  return { blobSync, apply, clock, stored, damaged, asked, atMost, state, logged };
}

test('a blob fetch tries voters, then other connected members, and skips disconnected members', async () => {
  const { blobSync, asked } = setUp();
  assert.equal(await blobSync.ensure(TASK.sha256), true);
  assert.deepEqual(asked, ['a', 'b']);
});

test('a blob fetch is limited to the recorded size, or to the maximum size if none is recorded', async () => {
  const { blobSync, atMost } = setUp({ holders: ['a'] });
  await blobSync.ensure(TASK.sha256);
  assert.deepEqual([...atMost], [TASK.size]);
  await blobSync.ensure('c'.repeat(64));
  assert.deepEqual([...atMost], [TASK.size, 1000]);
});

test('concurrent requests for a blob share one fetch', async () => {
  const { blobSync, asked } = setUp({ holders: ['a'] });
  assert.deepEqual(await Promise.all([blobSync.ensure(TASK.sha256), blobSync.ensure(TASK.sha256)]), [
    true,
    true,
  ]);
  assert.deepEqual(asked, ['a']);
});

test('a voter fetches referenced blobs in the background, and a learner does not', async () => {
  const voter = setUp({ holders: ['a'] });
  await voter.blobSync.sweep();
  assert.deepEqual(voter.asked, [], 'not before it is started');
  voter.blobSync.start();
  voter.clock.advance(10_000);
  await settled();
  assert.ok(voter.stored.has(TASK.sha256));
  const learner = setUp({ voters: ['a'], holders: ['a'] });
  learner.blobSync.start();
  learner.clock.advance(10_000);
  await settled();
  assert.equal(learner.stored.size, 0);
});

test('a corrupt blob is fetched again: by a voter in the background, and by any node on demand', async () => {
  for (const voters of [['self'], ['a']]) {
    const { blobSync, clock, stored, damaged, asked } = setUp({ voters, holders: ['b'] });
    stored.set(TASK.sha256, 0);
    blobSync.start();
    clock.advance(10_000);
    await settled();
    assert.deepEqual(asked, []);
    damaged.add(TASK.sha256);
    clock.advance(10_000);
    await settled();
    assert.equal(damaged.size, voters.includes('self') ? 0 : 1);
    assert.equal(await blobSync.ensure(TASK.sha256), true);
    assert.equal(asked.at(-1), 'b');
    blobSync.stop();
  }
});

test('ensure() fails if the local blob is corrupt and no other member has it', async () => {
  const { blobSync, stored, damaged } = setUp({ holders: [] });
  stored.set(TASK.sha256, 0);
  damaged.add(TASK.sha256);
  assert.equal(await blobSync.ensure(TASK.sha256), false);
});

test('a non-voter deletes the blob of a deleted task, unless the blob was requested recently', async () => {
  const { blobSync, apply, clock, stored, state } = setUp({ voters: ['a'] });
  blobSync.start();
  stored.set(TASK.sha256, clock.nowMs());
  clock.advance(4_200_000);
  await settled();
  assert.ok(stored.has(TASK.sha256), 'a task names it');
  apply({ type: 'task-delete', taskId: TASK.id });
  state.askedFor = TASK.sha256;
  clock.advance(600_000);
  await settled();
  assert.ok(stored.has(TASK.sha256), 'the same file is being uploaded again');
  state.askedFor = '';
  clock.advance(600_000);
  await settled();
  assert.equal(stored.size, 0);
  blobSync.stop();
});

test('blob sync deletes unreferenced blobs that are an hour old, but only while the node is caught up', async () => {
  const { blobSync, apply, clock, stored, state } = setUp();
  const hour = 3_600_000;
  apply({ type: 'run-create', spec: spec('r'), assignment: assignment() });
  const done = finish('r');
  assert.ok(done.result);
  const blob = { kind: 'blob', sha256: OUTPUT_SHA, size: 1, truncated: false } as const;
  apply({ ...done, result: { ...done.result, stdout: blob } });
  for (const sha256 of [TASK.sha256, OUTPUT_SHA, 'old']) stored.set(sha256, clock.nowMs());
  clock.advance(hour + 1);
  stored.set('fresh', clock.nowMs());
  state.caughtUp = false;
  await blobSync.collect();
  assert.equal(stored.size, 4);
  state.caughtUp = true;
  await blobSync.collect();
  assert.deepEqual([...stored.keys()], [TASK.sha256, OUTPUT_SHA, 'fresh']);
});

test('a collection logs one line with the number of removed blobs, and none if there are none', async () => {
  const { blobSync, clock, stored, logged } = setUp();
  for (const sha256 of 'abc') stored.set(sha256, clock.nowMs());
  clock.advance(3_600_001);
  for (let round = 0; round < 2; round++) await blobSync.collect();
  assert.deepEqual(logged, [{ count: 3 }]);
});

test('blob sync recovers after temporary disk errors', async () => {
  const { blobSync, clock, stored, state } = setUp({ holders: ['a'] });
  blobSync.start();
  state.broken = true;
  // An unhandled rejection would fail this test.
  clock.advance(600_000);
  await settled();
  assert.equal(stored.size, 0);
  state.broken = false;
  clock.advance(10_000);
  await settled();
  assert.ok(stored.has(TASK.sha256));
  blobSync.stop();
});

test('a deploy checks only the new blobs, and the periodic sweep checks all', async () => {
  const { blobSync, apply, clock, stored } = setUp({ holders: ['a'] });
  stored.set(TASK.sha256, 0);
  blobSync.start();
  await blobSync.sweep();
  stored.clear();
  apply({ type: 'task-create', task: { ...TASK, id: 'next', sha256: OUTPUT_SHA } });
  await clock.pass(1);
  assert.deepEqual([...stored.keys()], [OUTPUT_SHA]);
  await clock.pass(10_000);
  assert.ok(stored.has(TASK.sha256));
});
