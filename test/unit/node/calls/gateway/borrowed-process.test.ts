import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import { MAX_LOG_CHARS } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { borrow, cache, EXITED, RECALL } from './borrowed-fixture.ts';

test('a gateway reports calls, their times and their logs, and returns an unused process to the daemon', async () => {
  const { clock, call, respond, pipes, reports, logs, returned } = borrow();
  for (const id of ['a', 'b']) {
    const result = call(id);
    clock.advance(4);
    pipes.listener?.onOutput('stdout', Buffer.from('line'));
    respond(id);
    assert.deepEqual(await result, { type: 'value', value: Buffer.from('2'), durationMs: 4, cache });
  }
  pipes.listener?.onOutput('stderr', Buffer.from('later'));
  clock.advance(2 * REPORT_MS);
  const [use = assert.fail()] = reports();
  assert.deepEqual([use.calls, use.busyMs, use.callMs], [2, 8, 8]);
  assert.deepEqual(logs(), [
    ['a', 'stdout'],
    ['b', 'stdout'],
    [null, 'stderr'],
  ]);
  assert.deepEqual(returned(), ['usable']);
});

test("a gateway ends a line and resets its limit before a process's only call, and keeps other lines whole", () => {
  const { clock, call, pipes, reports } = borrow({ slots: 3 });
  const print = (text: string) => pipes.listener?.onOutput('stdout', Buffer.from(text));
  print(`${'\n'.repeat(256 * 1024 - 4)}idle`);
  void call('a');
  print('own\n');
  void call('b');
  print('one ');
  void call('c');
  print('line\n');
  clock.advance(REPORT_MS);
  const texts = reports().flatMap((use) => use.logs.map(({ requestId, text }) => `${requestId}: ${text}`));
  assert.deepEqual(texts.slice(1), ['null: idle', 'a: own\n', 'null: one line\n']);
});

test('a borrowed process that the daemon recalls finishes its current call and takes no new call', async () => {
  const { process, call, respond, returned } = borrow();
  const result = call('a');
  process.receive(RECALL);
  await settled();
  assert.deepEqual([process.freeSlots > 0, returned()], [false, []]);
  respond('a');
  assert.equal((await result)?.type, 'value');
  assert.deepEqual(returned(), ['usable']);
});

test('a long call keeps only one slot of a recalled process, and the pipes stay open for it', async () => {
  const { process, call, respond, returned } = borrow({ slots: 3 });
  const result = call('a');
  process.recall();
  await settled();
  assert.deepEqual(returned(), ['usable', 'usable']);
  respond('a');
  assert.deepEqual([(await result)?.type, returned().length, process.isReturned], ['value', 3, true]);
});

test('responses may wait for a poll only on standing loans, and not for a function with a target', () => {
  assert.deepEqual(
    [{}, { slots: 0 }, { isUrgent: true }].map((options) => borrow(options).pipes.mayDelay()),
    [true, false, false],
  );
});

test('a call that exceeds its time limit fails, is logged, and makes the process unusable', async () => {
  const { clock, call, logs, returned } = borrow();
  const pending = call('a');
  clock.advance(1000);
  const result = await pending;
  assert.equal(result?.type === 'error' && result.failure, 'timeout');
  assert.deepEqual([logs(), returned()], [[['a', 'error']], ['unusable']]);
});

test('the time limit of a call excludes the pauses that the daemon reports', async () => {
  const { clock, process, call } = borrow();
  const pending = call('a');
  process.receive({ type: 'paused', loan: 7, isPaused: true });
  clock.advance(300);
  process.receive({ type: 'paused', loan: 7, isPaused: false });
  clock.advance(2000);
  assert.equal((await pending)?.durationMs, 1300);
});

test('when a borrowed process ends, calls that it has read fail, and unread calls may be forwarded', async () => {
  const { process, pipes, call, returned } = borrow({ slots: 2 });
  const results = Promise.all([call('a'), call('b')]);
  pipes.unread = 1;
  process.receive({ type: 'ended', loan: 7, end: { fault: null, end: EXITED } });
  const [read, unread] = await results;
  assert.deepEqual(
    [read?.type === 'error' && read.failure, unread, returned()],
    ['crash', null, ['unusable', 'unusable']],
  );
});

test("a gateway reports a handler's protocol error to the daemon, which kills the handler process", async () => {
  const { process, call, write, notices } = borrow();
  const pending = call('a');
  write('garbage\n');
  const [notice] = notices;
  assert.ok(notice?.type === 'fault');
  process.receive({ type: 'ended', loan: 7, end: { fault: notice.fault, end: EXITED } });
  const result = await pending;
  assert.equal(result?.type === 'error' && result.failure, 'protocol');
});

test('a borrowed process that has sent only part of a frame is not used again', async () => {
  const { process, write, returned } = borrow();
  write('- std');
  process.receive(RECALL);
  await settled();
  assert.deepEqual(returned(), ['unusable']);
});

test('a gateway returns a borrowed process if it logs too much or the daemon stops reading reports', async () => {
  const chatty = borrow();
  for (let chars = 0; chars <= MAX_LOG_CHARS; chars += 200_000) {
    const result = chatty.call(`c${chars}`);
    chatty.pipes.listener?.onOutput('stdout', Buffer.alloc(200_000, 'x'));
    chatty.respond(`c${chars}`);
    await result;
  }
  assert.deepEqual(chatty.returned(), ['usable']);
  const unread = borrow();
  void unread.call('a');
  unread.pipes.backlog = 100;
  unread.clock.advance(REPORT_MS);
  assert.equal(unread.process.slots, 0);
});
