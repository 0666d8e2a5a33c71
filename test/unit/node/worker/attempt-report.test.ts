import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AttemptContext, attemptReport } from '../../../../node/worker/attempt-report.ts';
import type { ProcessEnd } from '../../../../node/worker/process/launch.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { handlerTask } from '../../../support/builders/handler-task.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';

const output = (text: string, truncated = false) => ({ bytes: Buffer.from(text), truncated });
const KILLED = { exitStatus: 137, signal: 'SIGKILL', killed: true };

function reportOf(
  ended: Partial<ProcessEnd>,
  dispatch: Partial<Dispatch> = {},
  cause: AttemptContext['cause'] = null,
) {
  const isolation = { user: 'u', limits: 'none', sandbox: 'none', network: false, pinned: false } as const;
  const launched = { pid: 1, cpus: [], preparedAtMs: 0, startedAtMs: 0, isolation };
  const end = {
    exitStatus: 3,
    signal: null,
    executionTimeNs: 1,
    usage: null,
    stdout: output(''),
    stderr: output(''),
    killed: false,
    outOfMemoryAtBytes: null,
    overDisk: null,
    isGone: true,
    ...ended,
  };
  const context: AttemptContext = {
    standing: { enforcement: 'unenforced', reason: null },
    bandwidthPercent: null,
    usualWays: null,
    neighbours: 0,
    cause,
    cacheUse: null,
    atMs: 0,
    llc: { ways: 1, wayBytes: 1, cpuModel: 'c' },
  };
  return attemptReport(aLaunch(dispatch), { launched, end }, context);
}

const errorOf = (...given: Parameters<typeof reportOf>): string => reportOf(...given).error ?? '';

test('a failure refers to standard error only if the program wrote to it', () => {
  for (const end of [{}, { exitStatus: 127 }, { exitStatus: 139, signal: 'SIGSEGV' }]) {
    assert.match(errorOf({ ...end, stdout: output('a') }), /wrote nothing/);
    for (const stderr of [output('a'), output('', true)])
      assert.match(errorOf({ ...end, stderr }), /see its standard error/);
  }
});

test('a limit is reported with the remedy for that kind of run', () => {
  const command = { argv: ['sleep', '9'] };
  const outOfMemory = { ...KILLED, outOfMemoryAtBytes: 2 ** 20 };
  assert.match(errorOf(KILLED, {}, 'timed_out'), /smaller input/);
  assert.match(errorOf(KILLED, command, 'timed_out'), /60 s; raise --time-limit/);
  assert.match(errorOf(outOfMemory), /smaller input, or raise --memory-limit/);
  assert.match(errorOf(outOfMemory, { ...command, memoryBytes: 2 ** 20 }), /; raise --memory /);
});

test("a handler that is killed at a limit has a direct call's error type", () => {
  const handler = { deployment: handlerTask('f').deployment ?? assert.fail() };
  const typeOf = (...given: Parameters<typeof reportOf>) => reportOf(...given).result?.exception?.type;
  const outOfMemory = { ...KILLED, outOfMemoryAtBytes: 2 ** 20 };
  assert.equal(typeOf(outOfMemory, handler), 'Runtime.OutOfMemory');
  assert.equal(typeOf({ ...KILLED, overDisk: 'full' }, handler), 'Function.DiskLimitExceeded');
  const others = [
    typeOf({}, handler),
    typeOf(outOfMemory),
    typeOf(outOfMemory, { ...handler, argv: ['true'] }),
    typeOf(outOfMemory, handler, 'timed_out'),
  ];
  assert.deepEqual(others.filter(Boolean), []);
});
