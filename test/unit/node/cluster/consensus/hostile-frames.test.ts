/** Tests that protocol violations by authenticated members have no harmful effects. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { encodeMessage } from '../../../../../node/cluster/consensus/codec.ts';
import { INITIAL_HARD_STATE } from '../../../../../node/cluster/consensus/log-store.ts';
import { memberToPlan, planMembership } from '../../../../../node/cluster/consensus/membership.ts';
import type { Message } from '../../../../../node/cluster/consensus/messages.ts';
import type { Entry } from '../../../../../node/cluster/consensus/types.ts';
import { hostileFrames } from '../../../../support/hostile-frames.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/memory-log-store.ts';
import { Bench, command, ELECTION_TICKS, threeVoters, voters } from './bench.ts';
import { Rig } from './rig.ts';

/** Voters a, b and c, with a leading in term 2, and a malicious learner w. */
function withLearner(): Bench {
  const bench = new Bench(['a', 'b', 'c', 'w'], { voters: ['a', 'b', 'c'], learners: ['w'] });
  bench.campaign('a');
  bench.node('a').propose('kept');
  bench.deliver();
  return bench;
}

const state = (bench: Bench, id: string): unknown[] => {
  const { role, term, leader, commitIndex, lastIndex } = bench.node(id).core.status();
  return [role, term, leader, commitIndex, lastIndex, bench.node(id).log()];
};

describe('a non-voter', () => {
  for (const [who, from] of [
    ['a learner', 'w'],
    ['a member outside of the configuration', 'x'],
  ] as const) {
    for (const ahead of [0, 1, 5, 1_000_000]) {
      test(`${who} that is ${ahead} terms ahead cannot change any log, term, leader or commit index`, () => {
        const bench = withLearner();
        const before = ['a', 'b', 'c'].map((id) => state(bench, id));
        for (const message of hostileFrames(2 + ahead, 3, 2)) {
          for (const id of ['a', 'b', 'c']) bench.node(id).receive(from, message);
        }
        assert.deepEqual(
          ['a', 'b', 'c'].map((id) => state(bench, id)),
          before,
        );
        assert.equal(
          bench.sent.some(
            ({ from: by, message }) =>
              by !== 'a' &&
              message.type === 'vote-response' &&
              !message.pre &&
              message.granted &&
              message.term > 2,
          ),
          false,
        );
        bench.node('a').propose('after');
        bench.tick(3);
        for (const id of ['a', 'b', 'c']) assert.deepEqual(bench.node(id).commands(), ['kept', 'after']);
      });
    }
  }

  test('a non-voter cannot disrupt an election', () => {
    const bench = withLearner();
    for (const message of hostileFrames(9, 3, 2)) bench.node('b').receive('w', message);
    bench.tick(4 * ELECTION_TICKS, ({ from, to }) => from === 'a' || to === 'a');
    const heads = ['b', 'c'].map((id) => bench.node(id).core.head());
    assert.equal(heads.filter(({ role }) => role === 'leader').length, 1);
    assert.ok(
      heads.every(({ term }) => term < 9),
      'an honest election is a term or two away',
    );
  });

  test('a node that has just restarted does not accept a non-voter as leader', () => {
    const bench = withLearner();
    bench.node('b').start();
    for (const message of hostileFrames(2, 3, 2)) bench.node('b').receive('w', message);
    assert.deepEqual(bench.node('b').core.head().leader, null);
    assert.equal(bench.node('b').refused.filter((objection) => objection === 'not-a-voter').length, 7);
  });

  test('a removed voter has no influence once its removal is committed', () => {
    const bench = threeVoters();
    bench.campaign('a');
    bench.node('a').step({ type: 'propose-change', change: { type: 'remove', node: 'c' } });
    bench.tick(3);
    const before = ['a', 'b'].map((id) => state(bench, id));
    for (const message of hostileFrames(7, 3, 2))
      for (const id of ['a', 'b']) bench.node(id).receive('c', message);
    assert.deepEqual(
      ['a', 'b'].map((id) => state(bench, id)),
      before,
    );
  });

  test('a demoted voter that campaigned before learning of its demotion can raise the term, but only slightly', () => {
    const bench = withLearner();
    bench.node('a').step({ type: 'propose-change', change: { type: 'demote', node: 'c' } });
    bench.deliverWithout('c');
    const { hardState } = bench.node('c').disk;
    bench.node('c').disk.write({ hardState: { ...hardState, term: 4, votedFor: 'c' }, entries: [] });
    bench.node('c').start();
    bench.tick(6 * ELECTION_TICKS);
    assert.deepEqual(bench.node('c').log(), bench.node('a').log());
    const { term } = bench.node('a').core.head();
    assert.ok(term > 4);
    bench
      .node('a')
      .receive('c', { type: 'append-rejected', term: 40, previousIndex: 1, hintIndex: 0, hintTerm: 0 });
    assert.equal(bench.node('a').core.head().term, term);
    assert.equal(bench.node('a').refused.at(-1), 'term-of-a-learner');
  });
});

describe('a malicious voter crashes no node', () => {
  test("the leader and its followers drop and report a second leader's messages in the same term", () => {
    const bench = withLearner();
    for (const id of ['a', 'b']) {
      const before = state(bench, id);
      for (const message of hostileFrames(2, 3, 2).slice(0, 3)) bench.node(id).receive('c', message);
      assert.deepEqual(state(bench, id), before);
      assert.deepEqual(bench.node(id).refused, ['second-leader', 'second-leader', 'second-leader']);
    }
    bench.node('a').propose('after');
    bench.tick(3);
    assert.deepEqual(bench.node('b').commands(), ['kept', 'after']);
  });

  test('appends that contradict committed entries are dropped', () => {
    const bench = withLearner();
    const log = bench.node('b').log();
    const append = { type: 'append', term: 3, commitIndex: 3 } as const;
    bench
      .node('b')
      .receive('c', { ...append, previousIndex: 2, previousTerm: 2, entries: [command(3, 3, 'other')] });
    bench
      .node('b')
      .receive('c', { ...append, previousIndex: 1, previousTerm: 1, entries: [command(3, 2, 'other')] });
    bench.node('b').receive('c', { ...append, previousIndex: 3, previousTerm: 1, entries: [] });
    assert.deepEqual(bench.node('b').log(), log);
    assert.deepEqual(bench.node('b').refused, Array(3).fill('contradicts-commit'));
  });

  test('appends with gaps, decreasing or future terms, or a configuration without voters are dropped', () => {
    const bench = withLearner();
    const append = { type: 'append', term: 3, previousIndex: 3, previousTerm: 2, commitIndex: 9 } as const;
    const nobody: Entry = {
      kind: 'configuration',
      term: 3,
      index: 4,
      configuration: { voters: [], learners: ['b'] },
    };
    for (const entries of [
      [command(3, 5, 'w')],
      [command(3, 4, 'w'), command(3, 6, 'w')],
      [command(1, 4, 'w')],
      [command(4, 4, 'w')],
      [command(3, Number.MAX_SAFE_INTEGER, 'w')],
      [nobody],
    ]) {
      bench.node('b').receive('c', { ...append, entries });
    }
    bench.node('b').receive('c', { ...append, previousTerm: 9, entries: [] });
    assert.equal(bench.node('b').core.log.lastIndex, 3);
    assert.deepEqual(bench.node('b').refused, Array(7).fill('unsound-append'));
  });

  test('an acknowledgement of entries that were never sent is dropped', () => {
    const bench = withLearner();
    bench.node('a').receive('c', { type: 'append-accepted', term: 2, matchIndex: 99 });
    assert.deepEqual(bench.node('a').refused, ['acknowledges-too-much']);
    assert.equal(bench.node('a').core.status().progress.get('c')?.matchIndex, 3);
  });

  test('repeated responses to one heartbeat make the leader send only one append', () => {
    const bench = withLearner();
    bench.node('a').propose('not for w');
    bench.deliverWithout('w');
    bench.node('a').tick();
    const start = bench.sent.length;
    for (let answer = 0; answer < 50; answer++)
      bench.node('a').receive('w', { type: 'heartbeat-response', term: 2 });
    const appends = bench.sent
      .slice(start)
      .filter(({ to, message }) => to === 'w' && message.type === 'append');
    assert.equal(appends.length, 1);
  });
});

describe('a node whose log is behind', () => {
  /** a, b and c are voters. While c is offline, d joins and is promoted, and ends up with a longer log than b. */
  function grown(): Bench {
    const bench = new Bench(['a', 'b', 'c', 'd'], voters('a', 'b', 'c'));
    bench.node('d').step({ type: 'introduce', by: ['b'] });
    bench.campaign('a');
    bench.deliver();
    const away = ({ from, to }: { from: string; to: string }): boolean => from === 'c' || to === 'c';
    for (const type of ['add-learner', 'promote'] as const) {
      bench.node('a').step({ type: 'propose-change', change: { type, node: 'd' } });
      bench.tick(4, away);
    }
    bench.node('a').propose('d has it, b has not');
    bench.deliver((letter) => away(letter) || letter.to === 'b');
    return bench;
  }

  test('a lagging node learns of a newer voter, votes for it and follows it', () => {
    const bench = grown();
    // a is gone permanently. A quorum of four needs b, c and d; only d is electable, and c does not know d.
    bench.tick(12 * ELECTION_TICKS, ({ from, to }) => from === 'a' || to === 'a');
    assert.equal(bench.node('d').core.head().role, 'leader');
    assert.deepEqual(bench.node('c').log(), bench.node('d').log());
  });

  test("a lagging node rejects a non-voter's claim about who the voters are", () => {
    const bench = grown();
    const word = {
      type: 'voters-response',
      term: 2,
      configurationIndex: 9,
      configurationTerm: 2,
      voters: ['d', 'w'],
    } as const;
    bench.node('c').receive('w', word);
    bench.node('c').receive('d', word);
    assert.deepEqual(bench.node('c').core.head().vouched, []);
    bench.node('c').receive('b', { ...word, voters: ['a', 'b', 'c', 'd'] });
    assert.ok(bench.node('c').core.head().vouched.includes('d'));
  });
});

describe('a claim about a later configuration', () => {
  const later = (voters: readonly string[], changes: object = {}): Message => ({
    type: 'voters-response',
    term: 9,
    configurationIndex: Number.MAX_SAFE_INTEGER,
    configurationTerm: 9,
    voters,
    ...changes,
  });

  test('a node forgets the voters that a peer reported once its own log has a newer configuration', () => {
    const bench = new Bench(['a', 'b', 'c', 'w'], voters('a', 'b', 'c'));
    bench.campaign('a');
    bench.node('w').step({ type: 'introduce', by: ['b'] });
    bench.deliver();
    assert.deepEqual([...bench.node('w').core.head().vouched].sort(), ['a', 'b', 'c']);
    for (const change of [
      { type: 'add-learner', node: 'w' },
      { type: 'remove', node: 'c' },
    ] as const) {
      bench.node('a').step({ type: 'propose-change', change });
      bench.tick(4);
    }
    assert.deepEqual(bench.node('w').core.head().configuration, { voters: ['a', 'b'], learners: ['w'] });
    assert.deepEqual(bench.node('w').core.head().vouched, []);
  });

  test('a removed node is no longer trusted to report the voters, nor are the nodes that it reported', () => {
    const bench = new Bench(['a', 'b', 'c', 'x'], voters('a', 'b', 'c', 'x'));
    bench.campaign('a');
    bench.deliver();
    for (const id of ['a', 'b', 'c']) {
      bench.node(id).receive('x', later(['x', 'puppet']));
      bench.node(id).receive('puppet', later(['x', 'puppet', 'another']));
      assert.ok(bench.node(id).core.head().vouched.includes('another'), 'as long as it has a vote');
    }
    bench.node('a').step({ type: 'propose-change', change: { type: 'remove', node: 'x' } });
    bench.tick(4);
    const before = ['a', 'b', 'c'].map((id) => state(bench, id));
    for (const id of ['a', 'b', 'c']) {
      assert.deepEqual(bench.node(id).core.head().vouched, [], id);
      for (const from of ['x', 'puppet', 'another']) {
        for (const message of hostileFrames(3, 4, 2)) bench.node(id).receive(from, message);
      }
    }
    assert.deepEqual(
      ['a', 'b', 'c'].map((id) => state(bench, id)),
      before,
    );
  });

  test('a node rejects voter reports from a future term, and limits the size and number of stored reports', () => {
    const bench = withLearner();
    const b = bench.node('b');
    b.receive('c', later(['c', 'puppet'], { term: 2, configurationTerm: Number.MAX_SAFE_INTEGER }));
    assert.deepEqual([b.core.head().vouched, b.refused], [[], ['absurd-term']]);
    const many = (name: string): string[] => Array.from({ length: 4096 }, (_, at) => `${name}${at}`);
    b.receive('c', later(many('p')));
    for (const puppet of b.core.head().vouched) b.receive(puppet, later(many(puppet)));
    for (const puppet of b.core.head().vouched) b.receive(puppet, later(many(puppet)));
    assert.ok(b.core.head().vouched.length <= 80 * 16, `${b.core.head().vouched.length} ids`);
    b.receive('a', later(['late']));
    assert.ok(b.core.head().vouched.includes('late'), 'the word of its own voters always finds room');
  });

  test('a joining node learns the voters from the node that admitted it, even if all initial voters are gone', () => {
    const bench = new Bench(['a', 'b', 'w'], voters('a'), { maxAppendBytes: 1 });
    const change = (type: 'add-learner' | 'promote' | 'remove', node: string, by: string): void => {
      bench.node(by).step({ type: 'propose-change', change: { type, node } });
      bench.tick(4);
    };
    bench.campaign('a');
    bench.node('b').step({ type: 'introduce', by: ['a'] });
    change('add-learner', 'b', 'a');
    change('promote', 'b', 'a');
    change('remove', 'a', 'a');
    const isGone = ({ from, to }: { from: string; to: string }): boolean => from === 'a' || to === 'a';
    bench.tick(4 * ELECTION_TICKS, isGone);
    assert.equal(bench.node('b').core.head().role, 'leader');
    bench.node('w').step({ type: 'introduce', by: ['b'] });
    bench.node('b').step({ type: 'propose-change', change: { type: 'add-learner', node: 'w' } });
    bench.tick(6 * ELECTION_TICKS, isGone);
    assert.deepEqual(bench.node('w').log(), bench.node('b').log());
    assert.deepEqual(bench.node('w').core.head().vouched, []);
  });
});

test('a learner that never responded counts as neither alive nor caught up, even if the log is very short', () => {
  const bench = new Bench(['a', 'b', 'c'], voters('a'));
  bench.campaign('a');
  for (const id of ['b', 'c']) {
    bench.node(id).step({ type: 'introduce', by: ['a'] });
    bench.node('a').step({ type: 'propose-change', change: { type: 'add-learner', node: id } });
    // b receives everything, but its responses are dropped.
    bench.tick(3, ({ from }) => from === 'b');
  }
  const status = bench.node('a').core.status();
  const plan = (): unknown =>
    planMembership({
      self: 'a',
      configuration: status.configuration,
      maxVoters: 3,
      members: ['a', 'b', 'c'].map((id) => memberToPlan(status, id)),
    });
  assert.deepEqual(memberToPlan(status, 'b'), { id: 'b', alive: false, caughtUp: false, mayVote: true });
  assert.deepEqual(memberToPlan(status, 'c'), { id: 'c', alive: true, caughtUp: true, mayVote: true });
  assert.equal(plan(), null, 'two voters are no better than one');
});

describe('terms', () => {
  test('elections still work however far a voter raises the term, even for a node that was offline', async () => {
    await using rig = new Rig();
    const [a, b, c] = await rig.cluster(['a', 'b', 'c']);
    rig.away.add('b');
    for (const term of [2 ** 20, 2 ** 21, 2 ** 30, rig.clock.nowMs(), 2 ** 50, Number.MAX_SAFE_INTEGER]) {
      a?.driver.receive(
        'c',
        encodeMessage({ type: 'append-rejected', term, previousIndex: 0, hintIndex: 0, hintTerm: 0 }),
      );
    }
    assert.ok((a?.driver.status().term ?? 0) <= rig.clock.nowMs());
    // The malicious voter stops, so the other two must form the quorum.
    await c?.driver.stop();
    rig.away.add('c').delete('b');
    await rig.clock.until(() => rig.leader() !== undefined);
    assert.equal((await rig.leader()?.propose('x'))?.ok, true);
    assert.deepEqual([...(a?.fatal ?? []), ...(b?.fatal ?? [])], []);
  });

  test('nodes that stored an implausibly high term recover', async () => {
    await using rig = new Rig();
    await rig.cluster(['a', 'b', 'c']);
    await rig.node('a').propose('kept');
    await rig.clock.pass(300);
    for (const id of ['a', 'b', 'c']) {
      rig.crash(id);
      const disk = rig.stores.get(id)?.disk ?? new MemoryDisk();
      disk.hardState = { ...disk.hardState, term: Number.MAX_SAFE_INTEGER, votedFor: id };
      await rig.add(id);
    }
    await rig.clock.until(() => rig.leader() !== undefined);
    assert.equal((await rig.leader()?.propose('x'))?.ok, true);
    assert.deepEqual(rig.leader()?.machine.applied, ['kept', 'x']);
  });

  test('a log with entries of an implausibly high term fails to open, and the error says what to do', async () => {
    await using rig = new Rig();
    const disk = new MemoryDisk();
    const term = Number.MAX_SAFE_INTEGER;
    disk.write({ hardState: { ...INITIAL_HARD_STATE, term }, entries: [command(term, 1, 'x')] });
    rig.stores.set('a', new MemoryLogStore(disk));
    await assert.rejects(rig.add('a'), { code: 'CORRUPT', message: /move the whole data directory away/ });
  });
});

test('invalid frames are dropped, counted and logged once a minute, and the node continues', async () => {
  await using rig = new Rig();
  const [a, b] = await rig.cluster(['a', 'b', 'c']);
  const { term, commitIndex } = a?.driver.status() ?? { term: 0, commitIndex: 0 };
  const frames: Message[] = [
    { type: 'heartbeat', term, commitIndex: 0 },
    { type: 'append', term, previousIndex: commitIndex, previousTerm: term, commitIndex: 99, entries: [] },
    { type: 'append-accepted', term, matchIndex: 99 },
  ];
  for (let round = 0; round < 1000; round++)
    for (const frame of frames) a?.driver.receive('c', encodeMessage(frame));
  a?.driver.receive('c', Uint8Array.of(255, 1, 2));
  assert.deepEqual(
    a?.driver.violations().map(({ peer, violation, count }) => [peer, violation, count]),
    [
      ['c', 'second-leader', 2000],
      ['c', 'acknowledges-too-much', 1000],
      ['c', 'malformed', 1],
    ],
  );
  assert.equal(rig.told.filter(({ peer }) => peer === 'c').length, 3);
  assert.equal((await a?.propose('x'))?.ok, true);
  await rig.clock.pass(300);
  assert.deepEqual([a?.fatal, b?.fatal, b?.machine.applied], [[], [], ['x']]);
});
