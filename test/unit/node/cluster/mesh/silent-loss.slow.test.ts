/** Mesh connections that lose every packet, with the periodic checks under the test's control. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { portOf } from '../../../../../node/base/net/addresses.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { WATCH_PERIOD_MS } from '../../../../../node/cluster/mesh/libp2p-settings.ts';
import { eventually } from '../../../../support/eventually.ts';
import { LossyProxy } from '../../../../support/lossy-proxy.ts';
import { Fleet } from './fleet.ts';

function manualChecks() {
  const tasks: (() => void)[] = [];
  const clock: Clock = {
    ...systemClock,
    every(periodMs, task) {
      if (periodMs !== WATCH_PERIOD_MS) return systemClock.every(periodMs, task);
      tasks.push(task);
      return () => undefined;
    },
  };
  const check = (): void => {
    for (const task of tasks) task();
  };
  return { clock, check };
}

test('a dead connection is closed at both ends, although the end that notices first has connected again', async () => {
  const checks = { slow: manualChecks(), quick: manualChecks() };
  await using fleet = await Fleet.of(1, { clock: checks.slow.clock });
  const slow = fleet.at(0);
  const quick = await fleet.add({ clock: checks.quick.clock });
  using proxy = await LossyProxy.to(portOf(slow.mesh.addresses()[0] ?? ''));
  slow.mesh.setCluster('test', [{ id: quick.mesh.id, addresses: [] }]);
  quick.mesh.setCluster('test', [{ id: slow.mesh.id, addresses: [`/ip4/127.0.0.1/tcp/${proxy.port}`] }]);
  await eventually('both have measured the round trip', () =>
    fleet.nodes.every(({ mesh }) => typeof mesh.peers()[0]?.rttMs === 'number'),
  );
  proxy.silence();
  for (let count = 0; count < 5; count++) checks.quick.check();
  await quick.recorder.until(() => quick.recorder.changes.length === 3);
  for (let count = 0; count < 5; count++) {
    // A response over the new connection shows that the earlier pings and pongs have passed it.
    for (let trip = 0; trip < 3; trip++) await quick.mesh.call(slow.mesh.id, { type: 'held', masterTerm: 1 });
    checks.slow.check();
  }
  for (let tries = 0; tries < 100 && quick.recorder.frames.length === 0; tries++) {
    slow.mesh.sendRaftFrame(quick.mesh.id, Buffer.of(1));
    await delay(100);
  }
  assert.notEqual(quick.recorder.frames.length, 0);
  assert.equal((await slow.mesh.call(quick.mesh.id, { type: 'held', masterTerm: 1 })).ok, true);
  assert.deepEqual(slow.recorder.changes, [{ id: quick.mesh.id, connected: true }]);
});
