import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  NodePriority,
  TARGET_TRAFFIC_MS,
} from '../../../../../node/worker/isolation/priority/node-priority.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { IDLE_LAUNCHER } from '../../../../support/launcher.ts';

test('a node is urgent for a while after it has passed on a call with a target', () => {
  const clock = new FakeClock();
  const policies: string[] = [];
  const priority = new NodePriority(
    {
      launcher: IDLE_LAUNCHER,
      cgroups: {
        setDaemonPriority: ({ policy }) => void policies.push(policy),
        moveToBackground: unexpected,
      },
      isSandboxed: true,
      sharesCacheInTime: () => false,
    },
    { clock },
  );
  const charge = (cpuClass: 'target' | 'normal') => priority.charge({ policy: {}, cpuClass }, 1);
  charge('normal');
  assert.deepEqual(policies, []);
  charge('target');
  clock.advance(TARGET_TRAFFIC_MS - 1);
  charge('target');
  clock.advance(TARGET_TRAFFIC_MS - 1);
  assert.deepEqual(policies, ['urgent']);
  clock.advance(1);
  assert.deepEqual([policies, clock.pending()], [['urgent', 'normal'], []]);
});
