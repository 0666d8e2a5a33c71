/** A gateway's ends of real pipes, with this test in the place of the handler. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readdirSync, readlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import type { Pace } from '../../../../../node/base/lib/turns.ts';
import { RESTING, RestingPipes, systemLoanPorts } from '../../../../../node/calls/gateway/loans/ports.ts';
import { openPipes } from '../../../../../node/worker/exec/resident/pipes.ts';
import { UNPACED } from '../../../../support/builders/calls.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/lending-site.ts';

function setUp() {
  const stack = new DisposableStack();
  const clock = new FakeClock();
  const { path } = stack.use(scratch());
  const paths = ['calls', 'responses', 'stdout', 'stderr'].map((name) => join(path, name));
  execFileSync('mkfifo', paths);
  const fds = paths.map((each) =>
    stack.adopt(openSync(each, constants.O_RDWR | constants.O_NONBLOCK), closeSync),
  );
  const seen: string[] = [];
  const listenerOf = (name: string) => ({
    onResponse: (bytes: Buffer) => void seen.push(`${name} response ${bytes}`),
    onOutput: (stream: string, bytes: Buffer) => void seen.push(`${name} ${stream} ${bytes}`),
  });
  const daemon = openPipes(paths, listenerOf('daemon'), clock);
  stack.defer(() => void daemon.close());
  const terms = { process: 'p', pipes: daemon.lend() ?? assert.fail() };
  const ports = stack.use(systemLoanPorts(process.pid, clock));
  /** Like a session, the reader drains the output before it takes a response. */
  function open(name: string, { mayDelay = false, pace: given = UNPACED } = {}) {
    const pace = { ...given, afterPoll: (job: () => void) => void setImmediate(() => given.later(job)) };
    const listener = listenerOf(name);
    const onResponse = (bytes: Buffer): void => {
      pipes.drainOutput();
      listener.onResponse(bytes);
    };
    const session = { ...listener, onResponse, sliceBytes: 4096 };
    const pipes = ports.openPipes(terms, { session, pace, mayDelay: () => mayDelay }, 'default');
    return pipes;
  }
  const isOwn = (fd: string) => orNull(() => readlinkSync(`/proc/self/fd/${fd}`))?.startsWith(path);
  return {
    seen,
    daemon,
    ports,
    terms,
    open,
    respond: (text: string) => writeSync(fds[1] ?? -1, text),
    print: (text: string) => writeSync(fds[2] ?? -1, text),
    descriptors: () => readdirSync('/proc/self/fd').filter(isOwn).length,
    [Symbol.dispose]: () => stack.dispose(),
  };
}

/** A pace whose account has no turn until the test gives it one. */
function starved() {
  const jobs: (() => void)[] = [];
  const pace: Pace = { mayRun: () => false, later: (job) => jobs.push(job) };
  return { jobs, pace };
}

for (const mayDelay of [false, true])
  test(`output is delivered before its response, which ${mayDelay ? 'waits for a poll' : 'does not wait'}`, async () => {
    using rig = setUp();
    const pipes = rig.open('a', { mayDelay });
    for (const id of ['1', '2']) {
      // In this order, the poll reports the response first.
      rig.respond(id);
      rig.print(id);
      await until(() => rig.seen.length === 2);
      assert.deepEqual(rig.seen.splice(0), [`a stdout ${id}`, `a response ${id}`]);
    }
    pipes.close(false);
  });

test('nothing is delivered outside a turn, and a response takes the waiting output along', async () => {
  using rig = setUp();
  const { jobs, pace } = starved();
  const pipes = rig.open('a', { pace });
  rig.respond('1');
  await until(() => jobs.length === 1);
  rig.print('line');
  await until(() => jobs.length === 2);
  assert.deepEqual(rig.seen, []);
  jobs.shift()?.();
  assert.deepEqual(rig.seen, ['a stdout line', 'a response 1']);
  jobs.shift()?.();
  assert.equal(rig.seen.length, 2);
  pipes.close(false);
});

test('closing delivers what is left once, counts the unread calls, and does not let such pipes rest', async () => {
  using rig = setUp();
  const before = rig.descriptors();
  const { jobs, pace } = starved();
  const pipes = rig.open('a', { pace });
  pipes.send(Buffer.from('call'));
  rig.respond('1');
  await until(() => jobs.length === 1);
  rig.print('line');
  assert.equal(pipes.close(true), 4);
  for (const job of jobs) job();
  assert.deepEqual(rig.seen, ['a stdout line', 'a response 1']);
  await until(() => rig.descriptors() === before);
});

test('resting pipes stay open but are not read, and serve the next loan of their process', async () => {
  using rig = setUp();
  const before = rig.descriptors();
  const first = rig.open('a');
  assert.equal(first.close(true), 0);
  rig.print('idle');
  for (let turn = 0; turn < 3; turn++) await settled();
  assert.deepEqual(rig.seen, []);
  rig.daemon.takeBack();
  await until(() => rig.seen.length === 1);
  rig.daemon.lend();
  const second = rig.open('b');
  rig.respond('1');
  await until(() => rig.seen.length === 2);
  assert.deepEqual([rig.seen, second === first], [['daemon stdout idle', 'b response 1'], true]);
  second.close(true);
  rig.print('later');
  rig.ports[Symbol.dispose]();
  await until(() => rig.descriptors() === before);
  assert.equal(rig.seen.length, 2);
});

test('a descriptor that is no longer the lent pipe is not opened', () => {
  using rig = setUp();
  const before = rig.descriptors();
  rig.terms.pipes = rig.terms.pipes.map((each, index) => (index === 3 ? { ...each, inode: '0:0' } : each));
  assert.throws(() => rig.open('a'));
  assert.equal(rig.descriptors(), before);
});

test("one tenant's resting pipes do not close another's, and all close once in time", () => {
  const clock = new FakeClock();
  const resting = new RestingPipes(clock);
  const closed: string[] = [];
  const add = (tenant: string, process: string) =>
    resting.add(tenant, process, { closeIfResting: () => void closed.push(process) });
  add('quiet', 'q');
  for (let at = 0; at < RESTING.max; at++) add('loud', `l${at}`);
  assert.deepEqual(closed, ['l0']);
  clock.advance(RESTING.ttlMs);
  assert.deepEqual([closed.length, resting.get('q')], [RESTING.max + 1, undefined]);
});
