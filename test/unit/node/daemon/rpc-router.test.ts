import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { emptyStatus } from '../../../../node/cluster/consensus/status-view.ts';
import type { ConsensusStatus } from '../../../../node/cluster/consensus/types.ts';
import { RpcRouter } from '../../../../node/daemon/rpc-router.ts';
import type { LogLevel } from '../../../../protocols/schema/fields.ts';
import type { ControlRequest } from '../../../../protocols/schema/messages.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf, peerId } from '../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';

const [SELF, MASTER, LIAR] = ['self', 'master', 'liar'].map(peerId) as [string, string, string];
const CANCEL = { type: 'cancel', runId: 'r', attempt: 1, masterTerm: 5 } as const;
const dispatchIn = (term: number): ControlRequest => ({
  type: 'dispatch',
  dispatch: dispatchOf({ term }),
  masterTerm: term,
});

/** A worker that knows `MASTER` as the leader of term 5. */
function setUp(
  known: Partial<ConsensusStatus> = { term: 5, leader: MASTER },
  syncListeners = async () => {},
) {
  const clock = new FakeClock();
  const done: string[] = [];
  const log: { level: LogLevel } = { level: 'info' };
  const listeners = new Set<(status: ConsensusStatus) => void>();
  let status: ConsensusStatus = { ...emptyStatus(SELF), ...known };
  const desk = new RpcRouter({
    master: () => null,
    invocations: { report: () => assert.fail(), preload: () => assert.fail() },
    consensus: {
      status: () => status,
      snapshotChunk: async () => null,
      onChange: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    },
    attempts: {
      dispatch: async ({ term }) => {
        done.push(`dispatch of term ${term}`);
        return succeed(undefined);
      },
      cancel: () => done.push('cancel') > 0,
      held: () => [],
      output: () => null,
    },
    keys: {
      keep: async () => {
        done.push('key kept');
        return { type: 'ok' };
      },
      handleRequest: (to) => {
        done.push(`key given to ${to}`);
        return { type: 'ok' };
      },
    },
    log,
    syncListeners,
    onDuplicateReport: () => {},
    clock,
  });
  const learn = (news: Partial<ConsensusStatus>): void => {
    status = { ...status, ...news };
    for (const listener of listeners) listener(status);
  };
  /** Returns the response type, or the code of a refusal. */
  const ask = async (from: string, request: ControlRequest): Promise<string> => {
    const answer = await desk.answer(from, request);
    return answer.type === 'refused' ? answer.code : answer.type;
  };
  return { ask, clock, done, learn, listeners, log };
}

describe('a query about the runs and output of a worker', () => {
  const questions: readonly ControlRequest[] = [
    { type: 'held', masterTerm: 5 },
    { type: 'output', runId: 'r', attempt: 1, stream: 'stdout', offset: 0, masterTerm: 5 },
  ];
  for (const question of questions) {
    test(`a worker accepts a ${question.type} query from the master`, async () => {
      assert.equal(await setUp().ask(MASTER, question), question.type);
    });

    test(`a worker refuses a ${question.type} query from other members`, async () => {
      const { ask, clock } = setUp();
      const answer = ask(LIAR, question);
      await settled();
      clock.advance(2_000);
      assert.equal(await answer, 'NOT_MASTER');
    });
  }
});

describe('the cluster key', () => {
  const keep: ControlRequest = { type: 'cluster-key-keep', term: 5, key: new Uint8Array(32) };

  test('a node accepts the cluster key only from the master of the current term', async () => {
    const { ask, done } = setUp();
    assert.equal(await ask(LIAR, keep), 'NOT_MASTER');
    assert.equal(await ask(MASTER, { ...keep, term: 4 }), 'NOT_MASTER');
    assert.deepEqual(done, []);
    assert.equal(await ask(MASTER, keep), 'ok');
    assert.deepEqual(done, ['key kept']);
  });

  test('a request for the cluster key is attributed to the authenticated peer that sent it', async () => {
    const { ask, done } = setUp();
    await ask(LIAR, { type: 'cluster-key-ask', id: '0'.repeat(32) });
    assert.deepEqual(done, [`key given to ${LIAR}`]);
  });
});

describe('commands to a worker', () => {
  test('a worker accepts commands from the master of the current term', async () => {
    const { ask, done } = setUp();
    assert.deepEqual([await ask(MASTER, dispatchIn(5)), await ask(MASTER, CANCEL)], ['ok', 'ok']);
    assert.deepEqual(done, ['dispatch of term 5', 'cancel']);
  });

  test('a worker refuses commands from other members and from earlier terms', async () => {
    const { ask, clock, done, listeners } = setUp();
    assert.equal(await ask(LIAR, dispatchIn(5)), 'NOT_MASTER');
    assert.equal(await ask(MASTER, dispatchIn(4)), 'NOT_MASTER');
    // A request of a later term waits briefly in case its sender turns out to be the new master.
    const late = [ask(LIAR, dispatchIn(6)), ask(LIAR, { ...CANCEL, masterTerm: 6 })];
    await settled();
    clock.advance(2_000);
    assert.deepEqual(await Promise.all(late), ['NOT_MASTER', 'NOT_MASTER']);
    assert.deepEqual([done, listeners.size, clock.pending()], [[], 0, []]);
  });

  test("the master can set a worker's log level", async () => {
    const { ask, log } = setUp();
    assert.equal(await ask(MASTER, { type: 'log-level', level: 'debug', masterTerm: 5 }), 'ok');
    assert.equal(await ask(LIAR, { type: 'log-level', level: 'silent', masterTerm: 4 }), 'NOT_MASTER');
    assert.equal(log.level, 'debug');
  });

  const ORDERS: readonly ControlRequest[] = [
    dispatchIn(4),
    CANCEL,
    { type: 'held', masterTerm: 5 },
    { type: 'output', runId: 'r', attempt: 1, stream: 'stdout', offset: 0, masterTerm: 5 },
  ];

  test('a worker refuses a command from an earlier term at once, even if its sender is the leader again', async () => {
    const { ask, clock, done } = setUp();
    for (const order of ORDERS)
      assert.equal(await ask(MASTER, { ...order, masterTerm: 4 } as ControlRequest), 'NOT_MASTER');
    assert.deepEqual([done, clock.pending()], [[], []]);
  });

  test("a worker accepts the master's dispatch of an assignment made by an earlier master", async () => {
    const { ask, done } = setUp();
    assert.equal(await ask(MASTER, { ...dispatchIn(4), masterTerm: 5 } as ControlRequest), 'ok');
    assert.deepEqual(done, ['dispatch of term 4']);
  });

  test('a command from a new master waits until the worker learns of that master', async () => {
    const { ask, clock, done, learn } = setUp({ term: 5, leader: null });
    const early = [ask(MASTER, dispatchIn(6)), ask(MASTER, { ...CANCEL, masterTerm: 6 })];
    await settled();
    assert.deepEqual(done, []);
    learn({ term: 6, leader: MASTER });
    assert.deepEqual(await Promise.all(early), ['ok', 'ok']);
    assert.deepEqual(clock.pending(), []);
  });
});

test('a node confirms a change only after it has applied it, and its listeners have followed', async (t) => {
  const synced = Promise.withResolvers<void>();
  const sync = t.mock.fn(() => synced.promise);
  const { ask, clock, learn } = setUp(undefined, sync);
  const answer = ask(MASTER, { type: 'await-applied', index: 7 });
  await settled();
  assert.equal(sync.mock.callCount(), 0);
  learn({ appliedIndex: 7 });
  clock.advance(100);
  assert.equal(await Promise.race([answer, settled().then(() => 'waiting')]), 'waiting');
  synced.resolve();
  assert.equal(await answer, 'ok');
});
