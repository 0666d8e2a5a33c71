/**
 * Checks the scheduling policy and autogroup that the kernel reports for real programs. The programs sleep, so their
 * priority is never raised to give them their minimum CPU share.
 */

import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import { readThreads, sampleThreads } from '../../../../../node/worker/isolation/priority/process-tree.ts';
import { canRaisePriority } from '../../../../../node/worker/isolation/priority/thread-priority.ts';
import type { IsolationOptions } from '../../../../../node/worker/isolation/types.ts';
import { aLaunch } from '../../../../support/builders/workloads.ts';
import { eventually } from '../../../../support/eventually.ts';
import { LaunchBench, livingOf } from '../launch-bench.ts';
import { NEEDS_ROOT, NO_SANDBOX, rangeOf } from './machine.ts';

const CAN_RAISE = canRaisePriority();
/** The file is empty in the session of init, as under some CI runners. Programs still get autogroups of their own. */
const HAS_AUTOGROUPS = existsSync('/proc/self/autogroup');
const NORMAL = { policies: [0], nices: [0] };
const LOW = { policies: [5], nices: [HAS_AUTOGROUPS ? 19 : 0] };

/** A program that starts a second thread, and a child process in a separate session. */
const FAMILY = `import os, threading, time
if os.fork() == 0:
    os.setsid()
    time.sleep(600)
threading.Thread(target=time.sleep, args=(600,)).start()
print("up", flush=True)
`;

function priorityOf(pids: readonly number[]) {
  const read = (path: string): string => readFileSync(`/proc/${path}`, 'latin1');
  const policies = pids.flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((tid) =>
      Number(read(`${pid}/task/${tid}/stat`).split(') ')[1]?.split(' ')[38]),
    ),
  );
  const nices = pids.map((pid) =>
    Number(orNull(() => /nice (\d+)/.exec(read(`${pid}/autogroup`))?.[1]) ?? 0),
  );
  return { policies: [...new Set(policies)], nices: [...new Set(nices)] };
}

async function expectPriority(runId: string, expected: typeof LOW): Promise<void> {
  const pids = await livingOf(runId);
  await eventually(`${runId} has its priority`, () => {
    assert.deepEqual(priorityOf(pids), expected);
    return true;
  });
}

/** Starts a program and registers a direct call in progress on it. */
async function beginCall(bench: LaunchBench) {
  const runId = `call${process.hrtime.bigint()}`;
  const filePath = join(bench.directory, runId);
  await writeFile(filePath, 'exec sleep 600');
  const user = await bench.executor.allocateUser(runId, 1);
  assert.ok(user.ok);
  const kill = new AbortController();
  const order = {
    ...aLaunch({ runId, command: 'sh' }),
    filePath,
    user: user.value,
    cpus: bench.domain.cpus,
  };
  const launched = await bench.executor.launch(order, kill.signal);
  assert.ok(launched.ok && launched.value.priority);
  launched.value.priority.begin('call');
  return {
    runId,
    async [Symbol.asyncDispose]() {
      kill.abort();
      await user.value.release((await launched.value.ended)?.isGone);
    },
  };
}

async function startRun(bench: LaunchBench, source: string, changes: Parameters<LaunchBench['start']>[1]) {
  const runId = await bench.start(source, { command: '/usr/bin/python3', timeLimitMs: 600_000, ...changes });
  await bench.written(runId, 'up');
  return runId;
}

const MODES: readonly [string, Partial<IsolationOptions>, string | false][] = [
  ['without a sandbox', {}, false],
  ['in a sandbox', { sandbox: 'on' }, NO_SANDBOX],
  ['as a user of its own', { runAs: rangeOf(8), sandbox: 'on' }, NEEDS_ROOT || NO_SANDBOX],
];

describe('CPU priority without cgroups', () => {
  for (const [name, isolation, skip] of MODES) {
    test(`every thread of a best-effort run ${name} gets low CPU priority once the node has calls`, {
      skip,
    }, async () => {
      await using bench = await LaunchBench.create({ isolation });
      assert.equal(bench.executor.limitStatus?.priority, CAN_RAISE ? 'sched-idle' : 'sched-idle-permanent');
      const earlier = await startRun(bench, FAMILY, { lowPriority: true });
      const reserved = await startRun(bench, FAMILY, {});
      assert.deepEqual(priorityOf(await livingOf(earlier)), NORMAL);
      await using call = await beginCall(bench);
      await expectPriority(earlier, LOW);
      await expectPriority(await startRun(bench, FAMILY, { lowPriority: true }), LOW);
      assert.deepEqual(priorityOf([...(await livingOf(reserved)), ...(await livingOf(call.runId))]), NORMAL);
    });
  }

  test('a program cannot raise its own CPU priority', { skip: NO_SANDBOX }, async () => {
    await using bench = await LaunchBench.create({ isolation: { sandbox: 'on' } });
    await using _ = await beginCall(bench);
    const source = `import os, resource, time
while os.sched_getscheduler(0) != os.SCHED_IDLE: time.sleep(0.01)
try: os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
except PermissionError: print("refused", resource.getrlimit(resource.RLIMIT_NICE), end=" ")
if os.fork() == 0: os.setsid()
else: print("up", flush=True)
time.sleep(600)`;
    const runId = await startRun(bench, source, { lowPriority: true });
    assert.equal(await bench.written(runId, 'up'), 'refused (0, 0) up\n');
    await expectPriority(runId, LOW);
  });

  test('a best-effort run in a pre-warmed process gets low CPU priority', {}, async () => {
    await using bench = await LaunchBench.create();
    await using _ = await beginCall(bench);
    const source = 'import os, time\nprint(os.getpid(), "up", flush=True)\ntime.sleep(600)';
    let pid = 0;
    await eventually('a run starts warm', async () => {
      const runId = await startRun(bench, source, { lowPriority: true, warm: 1 });
      pid = Number.parseInt(await bench.written(runId, 'up'), 10);
      if (bench.executor.starts.warm > 0) return true;
      bench.worker.cancel(runId, 1);
      return false;
    });
    await eventually('it is low', () => isDeepStrictEqual(priorityOf([pid]), LOW));
  });

  test('a run gets normal CPU priority again during its grace period', async () => {
    await using bench = await LaunchBench.create();
    await using _ = await beginCall(bench);
    const source = `import signal\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\n${FAMILY}time.sleep(600)`;
    const runId = await startRun(bench, source, { lowPriority: true, graceMs: 60_000 });
    await expectPriority(runId, LOW);
    bench.worker.cancel(runId, 1);
    await expectPriority(runId, CAN_RAISE ? NORMAL : { ...NORMAL, policies: LOW.policies });
    for (const pid of await livingOf(runId)) orNull(() => process.kill(pid, 'SIGKILL'));
  });
});

test('a CPU sample includes the CPU time and the runnable threads of a program and its children', async () => {
  await using bench = await LaunchBench.create();
  const source = `import os, time
if os.fork() == 0:
    while time.process_time() < 0.1: pass
    os._exit(0)
os.wait()
print(os.getpid(), "up", flush=True)
if os.fork() > 0: time.sleep(600)
while True: pass`;
  const runId = await startRun(bench, source, {});
  const root = { pid: Number.parseInt(await bench.written(runId, 'up'), 10), isMember: true };
  const sample = async () => sampleThreads(await readThreads(root), new Map());
  assert.ok((await sample()).cpuMs >= 80);
  await eventually('only the child is runnable', async () => (await sample()).runnable === 1);
});
