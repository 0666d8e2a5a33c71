import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import type { ConfigurationChange } from '../../../../../node/cluster/consensus/types.ts';
import { Autopilot } from '../../../../../node/master/cluster/autopilot.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { stalledStatusOf } from '../../../../support/builders/stalled-status.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

/** Returns the changes that three voters and a learner get within `ms`, while one voter has a fault. */
async function changesWithin(ms: number, fault: 'stalled' | 'silent'): Promise<ConfigurationChange[]> {
  const ids = ['self', 'sick', 'well', 'spare'].map(peerId);
  const has = (kind: typeof fault, id: string) => fault === kind && id === peerId('sick');
  const { stateStore, apply } = stateWithTask();
  stateStore.reset();
  for (const id of ids) apply({ type: 'member-put', member: memberOf(id) });
  const status = {
    ...emptyStatus(peerId('self')),
    configuration: { voters: ids.slice(0, 3), learners: ids.slice(3) },
    progress: new Map(
      ids
        .slice(1)
        .map((id) => [id, { matchIndex: 1, nextIndex: 2, active: !has('silent', id), caughtUp: true }]),
    ),
  };
  const changes: ConfigurationChange[] = [];
  const clock = new FakeClock();
  new Autopilot(
    { voters: 3, replaceVoterAfter: 1000 },
    {
      consensus: {
        status: () => status,
        async changeConfiguration(change) {
          changes.push(change);
          return fail({ code: 'STOPPED' });
        },
      },
      statusCache: { get: (id) => (has('stalled', id) ? stalledStatusOf(id) : undefined) },
      stateStore,
      clock,
      logger: silentLogger,
    },
  ).start();
  clock.advance(ms);
  await settled();
  return changes;
}

test('a stalled voter is replaced like an unresponsive one', async () => {
  assert.deepEqual(await changesWithin(1000, 'stalled'), []);
  const changes = await changesWithin(2000, 'stalled');
  assert.equal(changes.length, 1);
  assert.deepEqual(changes, await changesWithin(2000, 'silent'));
});
