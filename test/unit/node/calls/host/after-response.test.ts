/** The time that a web server has between its last response and its freeze. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceWorkload } from '../../../../../node/worker/workload.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { createSite, ORDER } from './site-fixture.ts';

async function started(runtime: 'http' | 'node' = 'http', more = {}) {
  const { pool, clock, launched } = createSite();
  const deployment = { handler: { runtime, file: 'a', name: 'a', ...more }, dependencies: null, revision: 4 };
  const workload = instanceWorkload({ ...ORDER, deployment, tenant: { name: 'acme', weights: [1] } });
  const process = pool.start(workload, { cpus: [0], enter: null });
  await clock.pass(10);
  const kernel = { cpuMs: 5000, reads: 0, work: new Set<string>() };
  const priority = {
    begin: (kind: string) => kernel.work.add(kind) && (() => kernel.work.delete(kind)),
    readCpuMs: async () => ++kernel.reads && kernel.cpuMs,
  };
  const resident = Object.assign(launched[0] ?? assert.fail(), { priority });
  function serve(use: 'call' | 'run' = 'call', unusedMs = 0) {
    process.acquire(use);
    process.addActivity({ busyMs: 1, callMs: 1, calls: 1 });
    clock.advance(unusedMs);
    process.release(use, unusedMs);
  }
  /** Returns the state and the registered work after some seconds. */
  async function after(seconds: number) {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000);
      await settled();
    }
    return [resident.state, ...kernel.work].join();
  }
  return { pool, process, kernel, serve, after };
}

for (const use of ['call', 'run'] as const)
  test(`a server that waits after a ${use} runs for 30 s, at no charge and with its priority`, async () => {
    const { serve, after, pool, kernel } = await started();
    serve(use);
    await after(20);
    kernel.cpuMs += 10;
    await after(2);
    serve(use);
    assert.deepEqual([await after(29), await after(1), pool.takeCharges()], ['running', 'frozen', []]);
  });

test('the time counts from the response, and not from the return of a loan', async () => {
  const { serve, after } = await started();
  serve('call', 1000);
  assert.deepEqual([await after(28), await after(1)], ['running', 'frozen']);
});

test('a handler, and a server that has had no request, are frozen at once', async () => {
  const handler = await started('node');
  handler.serve();
  assert.deepEqual([await handler.after(1), await (await started()).after(1)], ['frozen', 'frozen']);
});

for (const end of ['call', 'freeze', 'kill'] as const)
  test(`a server that computes is charged best-effort work until a ${end}`, async () => {
    const { serve, after, pool, kernel, process } = await started();
    serve();
    await after(5);
    kernel.cpuMs += 700;
    assert.equal(await after(1), 'running,best-effort');
    assert.deepEqual(pool.takeCharges(), [{ tenant: 'acme', calls: 0, callMs: 0, wayMs: 700 }]);
    if (end === 'freeze') await after(24);
    const { reads } = kernel;
    if (end === 'call') process.acquire('call');
    if (end === 'kill') process.kill();
    await settled();
    assert.equal(await after(40), { call: 'running', freeze: 'frozen', kill: 'ended' }[end]);
    assert.equal(kernel.reads, reads);
  });

test('a static site has no work after a response', async () => {
  const { serve, after } = await started('http', { site: { directory: '.' } });
  serve();
  assert.equal(await after(1), 'frozen');
});
