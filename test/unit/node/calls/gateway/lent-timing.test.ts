/** The daemon and a gateway measure a call alike, although only the daemon knows of pauses and of all loans. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { threadTimes } from '../../../../support/builders/thread-times.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, until } from '../../../../support/lending-site.ts';

function meter({ resident, clock }: Awaited<ReturnType<typeof lendingSite>>) {
  const used = Object.assign(new PausedTime(clock), { cpuMs: 0, follow() {}, begin: () => () => {} });
  Object.assign(resident, { priority: used });
  resident.sample = () => {
    const threads = threadTimes([[used.cpuMs, 0]], { sleeps: used.cpuMs });
    return { cpuMs: used.cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false, threads };
  };
  return used;
}

for (const place of ['the daemon', 'a gateway', 'a granted slot'])
  test(`in ${place}, a pause is waiting for a CPU, and overlapping calls share the CPU time`, async () => {
    using rig = await lendingSite({ runtime: 'node' });
    const used = meter(rig);
    const call = place === 'the daemon' ? rig.call : rig.gateway()[place === 'a gateway' ? 'call' : 'queue'];
    for (const ids of [['a'], ['b', 'c']]) {
      const calls = ids.map((id) => call(id));
      await settled();
      used.record(true);
      await settled();
      rig.clock.advance(5);
      used.record(false);
      await settled();
      rig.clock.advance(15);
      used.cpuMs += 6 * ids.length;
      for (const id of ids) rig.resident.write(id, 'value', '1');
      await settled();
      const results = place === 'a granted slot' ? rig.routed.splice(0) : calls.map(({ result }) => result);
      assert.equal(results.length, ids.length);
      for (const result of results)
        assert.partialDeepStrictEqual(result, { timing: { computeMs: 6, cpuWaitMs: 5, ownWaitMs: 9 } });
    }
  });

test("a web server's CPU time is shared with the requests that others send to it", async () => {
  using rig = await lendingSite();
  const used = meter(rig);
  const first = rig.gateway().call('a');
  await rig.arrived(0);
  const calls = [rig.call('b'), rig.gateway().call('c')];
  await rig.arrived(2);
  await rig.clock.pass(40);
  used.cpuMs += 30;
  for (const at of [1, 2, 0]) rig.requests[at]?.response.flushHeaders();
  await until(() => [first, ...calls].every(({ stream }) => stream.beganAtMs !== undefined));
  for (const { response } of rig.requests) response.end();
  await until(() => calls.every(({ timing }) => timing));
  assert.deepEqual(
    calls.map(({ timing }) => timing?.computeMs),
    [10, 10],
  );
});
