import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeMessage } from '../../../../../node/cluster/consensus/codec.ts';
import { LogStoreError } from '../../../../../node/cluster/consensus/log-store.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { Rig } from './rig.ts';

test('bootstrap creates a single-node cluster that soon has a leader, and cannot be repeated', async () => {
  await using rig = new Rig();
  const node = await rig.add('a');
  await rig.clock.pass(3000);
  assert.equal(node.driver.status().role, 'follower', 'without a configuration it waits');
  await node.driver.bootstrap();
  await rig.clock.pass(100);
  assert.deepEqual([node.driver.status().ready, node.driver.status().leader], [true, 'a']);
  await assert.rejects(node.driver.bootstrap(), { code: 'NOT_EMPTY' });
});

test('a proposal resolves with the result of its command once it is committed and applied', async () => {
  await using rig = new Rig();
  const [a, b, c] = await rig.cluster(['a', 'b', 'c']);
  const outcomes = await Promise.all([a?.propose('x'), a?.propose('y')]);
  assert.deepEqual(
    outcomes.map((outcome) => outcome?.ok && outcome.value.result),
    [1, 2],
  );
  await rig.clock.pass(200);
  for (const node of [a, b, c]) assert.deepEqual(node?.machine.applied, ['x', 'y']);
});

test('proposals from one event loop turn share one append and one write', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  await rig.clock.pass(10);
  const before = rig.frames;
  await Promise.all(Array.from({ length: 100 }, (_, number) => a?.propose(String(number))));
  assert.ok(rig.frames - before <= 12, `${rig.frames - before} frames for 100 proposals`);
});

test('a follower immediately refuses a proposal with NOT_LEADER and names the leader', async () => {
  await using rig = new Rig();
  const [, b] = await rig.cluster(['a', 'b', 'c']);
  assert.deepEqual(await b?.propose('x'), { ok: false, error: { code: 'NOT_LEADER', leader: 'a' } });
  const change = await b?.driver.changeConfiguration({ type: 'remove', node: 'a' });
  assert.deepEqual(change, { ok: false, error: { code: 'NOT_LEADER', leader: 'a' } });
});

test('an invalid configuration change is refused as INVALID_CHANGE', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  const outcome = await a?.driver.changeConfiguration({ type: 'promote', node: 'z' });
  assert.deepEqual(outcome?.ok === false && outcome.error.code, 'INVALID_CHANGE');
});

test('a proposal is UNKNOWN when leadership is lost before it is committed', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  rig.away.add('a');
  const lost = a?.propose('x');
  await rig.clock.pass(3000);
  assert.deepEqual(await lost, { ok: false, error: { code: 'UNKNOWN' } });
  const next = rig.leader();
  assert.ok(next !== undefined && next.id !== 'a');
});

test('a proposal is not acknowledged before the write is synced', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a']);
  const store = rig.stores.get('a');
  assert.ok(a !== undefined && store !== undefined);
  store.autoSync = false;
  let answered = false;
  const proposal = a.propose('x').then((outcome) => {
    answered = true;
    return outcome;
  });
  await rig.clock.pass(50);
  assert.deepEqual([answered, a.machine.applied], [false, []]);
  store.autoSync = true;
  store.sync();
  assert.equal((await proposal).ok, true);
});

test('proposals that arrive during a write are batched into the next write', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a']);
  const store = rig.stores.get('a');
  assert.ok(a !== undefined && store !== undefined);
  store.autoSync = false;
  const proposals = [];
  for (let number = 0; number < 20; number++) {
    proposals.push(a.propose(String(number)));
    await settled();
    assert.equal(store.unsynced, 1, 'one write in flight');
  }
  store.sync();
  await settled();
  assert.equal(store.unsynced, 1, 'nineteen proposals wait in one write');
  store.autoSync = true;
  store.sync();
  assert.ok((await Promise.all(proposals)).every(({ ok }) => ok));
});

test('after a crash the state is rebuilt from the log, and nothing acknowledged is lost', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a']);
  for (const text of ['x', 'y', 'z']) await a?.propose(text);
  rig.crash('a');
  const again = await rig.add('a');
  assert.deepEqual(
    again.machine.applied.slice(0, 2),
    ['x', 'y'],
    'the hint is enough for most of it at once',
  );
  await rig.clock.until(() => again.driver.status().ready);
  assert.deepEqual(again.machine.applied, ['x', 'y', 'z']);
});

test('a disk failure stops consensus, is reported once, and no proposal is acknowledged', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  const store = rig.stores.get('a');
  assert.ok(a !== undefined && store !== undefined);
  store.failure = new LogStoreError('DISK', 'no space left');
  assert.deepEqual(await a.propose('x'), { ok: false, error: { code: 'STOPPED' } });
  assert.deepEqual(a.fatal, [store.failure]);
  const frames = rig.frames;
  rig.away.add('b').add('c');
  await rig.clock.pass(500);
  assert.deepEqual([a.driver.status().role, a.fatal.length], ['follower', 1]);
  assert.ok(rig.frames - frames < 60);
  assert.deepEqual(await a.propose('y'), { ok: false, error: { code: 'STOPPED' } });
});

test('a follower does not campaign because its own event loop was blocked', async () => {
  await using rig = new Rig();
  const [a, b] = await rig.cluster(['a', 'b', 'c']);
  const { term } = a?.driver.status() ?? { term: 0 };
  await rig.clock.block(30_000);
  await rig.clock.pass(1000);
  assert.deepEqual([b?.driver.status().term, b?.driver.status().leader], [term, 'a']);
});

test('followers that notice the lost connection to a crashed leader elect a new leader within 600 ms', async () => {
  const times: number[] = [];
  for (let seed = 1; seed <= 50; seed++) {
    await using rig = new Rig(seed);
    const nodes = await rig.cluster(['a', 'b', 'c']);
    await rig.clock.pass(seed * 7);
    const killedAt = rig.clock.nowMs();
    rig.crash('a');
    for (const { driver } of nodes.slice(1)) driver.peerLost('a');
    await rig.clock.until(() => rig.leader() !== undefined);
    times.push(rig.clock.nowMs() - killedAt);
  }
  times.sort((x, y) => x - y);
  assert.ok((times[25] ?? 0) < 150, `median ${times[25]} ms`);
  assert.ok((times.at(-1) ?? 0) < 600, `worst ${times.at(-1)} ms`);
});

test('followers that do not notice a lost connection elect a new leader after the election timeout', async () => {
  await using rig = new Rig();
  await rig.cluster(['a', 'b', 'c']);
  rig.crash('a');
  await rig.clock.pass(550);
  assert.equal(rig.leader(), undefined);
  await rig.clock.until(() => rig.leader() !== undefined, 2000);
});

test('reset durably erases the log, term, vote and state, and the node then waits to be added again', async () => {
  await using rig = new Rig();
  const a = await rig.add('a');
  const b = await rig.add('b');
  for (const { driver } of [a, b]) await driver.bootstrap();
  await rig.clock.until(() => a.driver.status().ready && b.driver.status().ready);
  await b.propose('of the old cluster');
  await b.driver.reset();
  assert.deepEqual([b.driver.status().lastIndex, b.driver.status().term, b.machine.applied], [0, 0, []]);
  assert.equal(rig.stores.get('b')?.disk.entries.length, 0);
  await rig.clock.pass(3000);
  assert.equal(b.driver.status().role, 'follower');
  b.driver.introduce(['a']);
  await a.driver.changeConfiguration({ type: 'add-learner', node: 'b' });
  await a.propose('of the new cluster');
  await rig.clock.pass(300);
  assert.deepEqual(b.machine.applied, ['of the new cluster']);
  assert.deepEqual(a.driver.status().configuration, { voters: ['a'], learners: ['b'] });
});

test('listeners are notified of every change of role, leader, readiness and configuration', async () => {
  await using rig = new Rig();
  const a = await rig.add('a');
  const heard: string[] = [];
  const cancel = a.driver.onChange(({ role, ready, appliedIndex }) =>
    heard.push(`${role} ${ready} ${appliedIndex}`),
  );
  await a.driver.bootstrap();
  await rig.clock.pass(100);
  await a.propose('x');
  assert.deepEqual(heard, ['follower false 1', 'candidate false 1', 'leader false 1', 'leader true 2']);
  cancel();
  await a.driver.reset();
  assert.equal(heard.length, 4);
});

test('driver.stop fails pending proposals as STOPPED, awaits the write in flight, and is idempotent', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a']);
  const store = rig.stores.get('a');
  assert.ok(a !== undefined && store !== undefined);
  store.autoSync = false;
  const proposal = a.propose('x');
  await settled();
  let stopped = false;
  const stopping = a.driver.stop().then(() => {
    stopped = true;
  });
  assert.deepEqual(await proposal, { ok: false, error: { code: 'STOPPED' } });
  await settled();
  assert.equal(stopped, false);
  store.sync();
  await stopping;
  await a.driver.stop();
  assert.deepEqual(await a.propose('y'), { ok: false, error: { code: 'STOPPED' } });
  assert.equal(a.driver.status().role, 'follower');
});

test('a frame with an implausible term is dropped, and consensus continues', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  const { term } = a?.driver.status() ?? { term: 0 };
  const past = rig.clock.nowMs() + 1;
  for (const far of [Number.MAX_SAFE_INTEGER, past]) {
    a?.driver.receive('b', encodeMessage({ type: 'heartbeat', term: far, commitIndex: 0 }));
  }
  assert.equal(a?.driver.status().term, term);
  assert.deepEqual(
    a?.driver.violations().map(({ peer, violation, count }) => [peer, violation, count]),
    [['b', 'absurd-term', 2]],
  );
  assert.equal((await a?.propose('x'))?.ok, true);
});

test('malformed frames and oversized commands do not disrupt consensus', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  a?.driver.receive('b', Uint8Array.of(255, 1, 2));
  a?.driver.receive('b', new Uint8Array());
  await assert.rejects(a?.driver.propose(new Uint8Array(2_000_000)) ?? Promise.resolve(), {
    code: 'TOO_LARGE',
  });
  assert.equal((await a?.propose('x'))?.ok, true);
});

test('an idle cluster wakes up only for the heartbeats of its leader, and keeps their interval', async (t) => {
  await using rig = new Rig();
  await rig.cluster(['a', 'b', 'c']);
  await rig.clock.pass(500);
  const after = rig.clock.after.bind(rig.clock);
  let wakeUps = 0;
  t.mock.method(rig.clock, 'after', (delayMs: number, task: () => void) =>
    after(delayMs, () => {
      wakeUps++;
      task();
    }),
  );
  await rig.clock.pass(200);
  wakeUps = 0;
  rig.frames = 0;
  await rig.clock.pass(1000);
  assert.deepEqual({ wakeUps, frames: rig.frames }, { wakeUps: 10, frames: 40 });
});

test('sleeping through ticks delays neither the step-down of a leader nor the end of its lease', async () => {
  await using rig = new Rig();
  const nodes = await rig.cluster(['a', 'b', 'c']);
  await rig.clock.pass(500);
  const { frames } = rig;
  await rig.clock.until(() => rig.frames > frames);
  rig.away.add('a');
  const leaders = () => nodes.map(({ driver }) => driver.status().leader === 'a');
  await rig.clock.pass(570);
  assert.deepEqual(leaders(), [true, true, true]);
  await rig.clock.pass(30);
  assert.deepEqual(leaders(), [false, false, false]);
});

test('a proposal between two heartbeats ends the sleep of the leader', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  await rig.clock.pass(500);
  const { frames } = rig;
  await rig.clock.until(() => rig.frames > frames);
  assert.ok(Math.min(...rig.clock.pending()) > 20);
  await a?.propose('x');
  assert.ok(Math.min(...rig.clock.pending()) <= 20);
});

test('a leader does not sleep during a transfer of its leadership', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  await rig.clock.pass(500);
  const { frames } = rig;
  await rig.clock.until(() => rig.frames > frames);
  rig.away.add('b');
  assert.ok(Math.min(...rig.clock.pending()) > 20);
  void a?.driver.transfer('b');
  assert.ok(Math.min(...rig.clock.pending()) <= 20);
});
