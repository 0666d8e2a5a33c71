/**
 * Attacks real daemons as an unauthenticated peer and as a compromised member, and checks their health after each
 * attack.
 */
import { test } from 'node:test';
import { assertHealthy, prepare } from './attack-target.ts';
import { ATTACKS } from './attacks.ts';

test('a three-node cluster with a hostile peer', async (t) => {
  await using stack = new AsyncDisposableStack();
  const field = await prepare(stack);
  await assertHealthy(field);
  for (const attack of ATTACKS) {
    await t.test(`the cluster stays healthy after ${attack.name}`, async () => {
      await attack.run(field);
      await assertHealthy(field);
    });
  }
});
