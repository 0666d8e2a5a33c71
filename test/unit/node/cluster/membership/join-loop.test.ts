import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { configuredCandidate } from '../../../../../node/cluster/membership/discovery.ts';
import { JoinLoop } from '../../../../../node/cluster/membership/join-loop.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test('an admitted node that cannot store its cluster identity joins again', async () => {
  const clock = new FakeClock();
  let admissions = 0;
  const joining = new JoinLoop({
    mesh: {
      join: async () =>
        succeed({
          peer: 'a',
          tokenId: null,
          response: { type: 'admitted' as const, clusterId: 'c', members: [] },
        }),
    },
    self: () => ({ id: 'self', name: 'self', addresses: [], apiToken: null, mayVote: true }),
    candidates: async () => [configuredCandidate('a:1')],
    isNeeded: () => admissions < 2,
    onAdmitted: async () => {
      admissions += 1;
      // An unhandled rejection would fail this test.
      if (admissions === 1) throw new Error('EIO');
    },
    clock,
    random: systemRandom,
    logger: silentLogger,
  });
  joining.schedule(0);
  for (let seconds = 0; seconds < 10; seconds++) {
    clock.advance(1_000);
    await settled();
  }
  assert.equal(admissions, 2);
  joining.stop();
});
