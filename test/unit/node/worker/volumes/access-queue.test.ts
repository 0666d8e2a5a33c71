import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  AccessQueue,
  type Claim,
  REVIEW_MS,
  type Standing,
} from '../../../../../node/worker/volumes/access-queue.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

class User {
  hasRun = false;
  isStarting = false;
  isWanted = false;
  isShared = false;
  isLeaving = false;
  noteWanted() {
    this.isWanted = true;
  }
  setShared(isShared: boolean) {
    this.isShared = isShared;
  }
  giveWay() {
    this.isLeaving = true;
  }
}

function setUp() {
  const clock = new FakeClock();
  const standings: Record<string, Standing> = { old: 'replaced', live: 'newest', next: 'staged' };
  const queue = new AccessQueue({ clock, standingOf: (id) => standings[id] ?? 'unknown' });
  const take = async (taskId: string | null, more: Partial<Claim> = {}) => {
    const stop = new AbortController();
    const claim = { taskId, ...more, stop, state: 'waits', end: () => stop.abort() };
    void queue.take({ taskId, ...more }, stop.signal).then((release) => {
      claim.state = release ? 'holds' : 'left';
      claim.end = () => {
        claim.state = 'left';
        release?.();
      };
    });
    await settled();
    return claim;
  };
  const instance = async (taskId: string, changes: Partial<User> = {}, instances = 1) => {
    const user = Object.assign(new User(), changes);
    return Object.assign(await take(taskId, { user, instances }), { user });
  };
  const review = () => {
    clock.advance(REVIEW_MS);
    return settled();
  };
  return { clock, standings, queue, take, instance, review };
}

test('a staged version keeps the volume between its release command and its server, until it is discarded', async () => {
  const { take, instance, review, standings } = setUp();
  const live = await instance('live', { isStarting: true });
  const release = await take('next');
  assert.deepEqual([live.user.isLeaving, release.state], [true, 'waits']);
  const again = await instance('live');
  live.end();
  await settled();
  release.end();
  const server = await instance('next');
  assert.deepEqual([again.state, server.state], ['waits', 'holds']);
  server.end();
  delete standings.next;
  await review();
  assert.equal(again.state, 'holds');
});

test('commands run beside an instance, which stays awake, and pass an instance that waits', async () => {
  const { take, instance } = setUp();
  const { user } = await instance('live');
  const command = await take('live');
  assert.deepEqual([command.state, user.isShared, user.isLeaving], ['holds', true, false]);
  command.end();
  assert.equal(user.isShared, false);
  assert.equal((await instance('live')).state, 'waits');
  assert.equal((await take('live')).state, 'holds');
});

test('at the limit of instances, one resident process gives way', async () => {
  const { take, instance } = setUp();
  await take('live');
  await take('live', { instances: 3 });
  const residents = [await instance('live', {}, 3), await instance('live', {}, 3)];
  assert.equal((await take('live', { instances: 3 })).state, 'waits');
  assert.deepEqual(
    residents.map(({ state, user }) => [state, user.isLeaving]),
    [
      ['holds', true],
      ['holds', false],
    ],
  );
});

test('while an export waits for a command, calls continue, but further commands wait', async () => {
  const { take, instance } = setUp();
  const command = await take('live');
  await take(null);
  const { state, user } = await instance('live', { isStarting: true });
  assert.deepEqual([state, (await take('live')).state, user.isLeaving], ['holds', 'waits', false]);
  command.end();
  assert.deepEqual([user.isLeaving, (await instance('live', {}, 2)).state], [true, 'waits']);
});

test('an abort ends a wait, but a killed holder keeps the volume until it is dead', async () => {
  const { take, queue, clock } = setUp();
  assert.equal(await queue.take({ taskId: null }, AbortSignal.abort()), null);
  (await take(null)).stop.abort();
  const second = await take(null);
  second.stop.abort();
  await settled();
  assert.deepEqual([second.state, clock.pending()], ['left', []]);
});

test('in random histories, versions never overlap, the limit holds, and every claim is granted', async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = prng(seed);
    const { take, review, standings } = setUp();
    const claims: Awaited<ReturnType<typeof take>>[] = [];
    const inState = (wanted: string) => claims.filter(({ state }) => state === wanted);
    for (let step = 0; step < 80; step++) {
      const taskId = random.pick([null, 'old', 'live', 'live', 'next']);
      const user = taskId && taskId !== 'old' && random.chance(0.5) ? new User() : undefined;
      if (step < 30) claims.push(await take(taskId, { user, instances: random.chance(0.7) ? 2 : undefined }));
      if (step === 20) standings.next = 'newest';
      const holders = inState('holds');
      assert.ok(new Set(holders.map((each) => each.taskId ?? each)).size <= 1, `seed ${seed}`);
      assert.ok(holders.filter((each) => each.instances).length <= 2, `seed ${seed}`);
      for (const each of holders)
        if ((!(each.user instanceof User) || each.user.isLeaving) && (step >= 30 || random.chance(0.4)))
          each.end();
      await review();
    }
    assert.deepEqual(inState('waits'), [], `seed ${seed}`);
  }
});

test('the runs that waited for a deploy are refused once it is live, and proceed if it fails', async () => {
  for (const outcome of ['live', 'failed']) {
    const { take, instance, review, standings } = setUp();
    const release = await take('next');
    const runs = [await take('live'), await instance('live', { hasRun: true }, 2)];
    const forCalls = await instance('live', {}, 2);
    release.end();
    if (outcome === 'live') Object.assign(standings, { live: 'replaced', next: 'newest' });
    else delete standings.next;
    await review();
    for (const { state } of runs) assert.equal(state, outcome === 'live' ? 'left' : 'holds');
    assert.equal(forCalls.state, outcome === 'live' ? 'waits' : 'holds');
  }
});

test('a command that was meant for a replaced version gets the volume', async () => {
  const { take } = setUp();
  assert.equal((await take('old', { mayUseReplaced: true })).state, 'holds');
});
