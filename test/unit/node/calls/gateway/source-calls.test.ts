import assert from 'node:assert/strict';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { openLinkClient } from '../../../../../node/calls/gateway/call-links.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import type { DaemonChannel } from '../../../../../node/calls/gateway/child/daemon-channel.ts';
import { SourceCalls } from '../../../../../node/calls/gateway/child/source-calls.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aTask } from '../../api/rest/fixtures.ts';

const CALL = { requestId: 'r', event: Buffer.from('{"Records":[]}') };
const RETURNED = { type: 'value' as const, value: Buffer.from('1'), durationMs: 1 };
const TASK = { ...aTask('0'.repeat(32)), tenant: 'shop', settings: { maxSlowdown: 1.1 } };

function setUp(failures: { found?: Answer<never>; answer?: Answer<never> } = {}) {
  const { found = succeed(TASK), answer = succeed(RETURNED) } = failures;
  const steps: unknown[] = [];
  const accounts = new Accounts({ clock: systemClock, idleMs: () => 0 });
  const sources = new SourceCalls({
    accounts,
    clock: systemClock,
    random: { next: () => 0 },
    answers: { confirm: async () => void steps.push('confirm'), get: (_key, load) => load() },
    channel: {
      ask: (async (_query: 'lookUp', { name, words }: { name: string; words: string[] }) => {
        steps.push([name, ...words].join(' '));
        return found;
      }) as DaemonChannel['ask'],
    },
    dispatcher: {
      invoke: async (task, call, { pace }) => {
        const isUrgent = pace.account === accounts.of({ tenant: 'shop', hasTarget: true });
        steps.push({ id: task.id, event: String(Buffer.from(call.event)), isUrgent, calls: sources.calls });
        return answer;
      },
    },
  });
  const [near, far] = duplexPair();
  void sources.serve(far, { type: 'source', tenant: 'shop', reference: 'orders@live' });
  const link = openLinkClient(near, 'buffered', systemClock);
  return { steps, sources, call: () => link.call('0'.repeat(32), CALL) };
}

test("a source's call resolves its reference from confirmed state, and runs in its function's account", async () => {
  const { steps, sources, call } = setUp();
  assert.partialDeepStrictEqual(await call(), { type: 'value', durationMs: 1 });
  assert.deepEqual(steps, [
    'confirm',
    'function orders@live shop',
    { id: TASK.id, event: '{"Records":[]}', isUrgent: true, calls: 1 },
  ]);
  assert.equal(sources.calls, 0);
});

test("a source's call that is unknown or refused has not started, and gives the reason", async () => {
  const unknown = setUp({ found: fail({ code: 'NOT_FOUND', message: 'no function orders' }) });
  assert.deepEqual(await unknown.call(), { type: 'not-started', message: 'no function orders' });
  const refused = setUp({ answer: fail({ code: 'QUEUE_FULL', message: 'the queue is full' }) });
  assert.deepEqual(await refused.call(), { type: 'not-started', message: 'the queue is full' });
});
