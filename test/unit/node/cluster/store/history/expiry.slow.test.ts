import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NO_LIMITS } from '../../../../../../protocols/schema/tenant.ts';
import { MAX_PENDING_EVENTS } from '../../../../../../protocols/schema/webhook.ts';
import { webhookOf } from '../../../../../support/builders/entities.ts';
import { spec } from '../../state/fixtures.ts';
import { blobOutput, setUp, throughSnapshot } from './rig.ts';

for (const [where, runsInMemory] of [
  ['in memory', 100],
  ['in the archive', 0],
] as const)
  describe(`retention ${where}`, () => {
    test("the limit on retained runs applies per tenant, and a sub-tenant inherits its parent's override", async () => {
      const { end, tick, kept, options, apply, stateStore } = setUp({ runsInMemory });
      apply({
        type: 'tenant-put',
        tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, retention: { runs: 3 }, createdAtMs: 0 },
      });
      for (const id of 'wxyz') end(id, { tenant: 'acme.web' });
      for (const id of 'abcde') end(id);
      await tick();
      options.keepRuns = 2;
      await tick();
      assert.equal(await kept('abcdewxyz'), 'dexyz');
      assert.equal(throughSnapshot(stateStore).archive.expiredIn('w'), 'acme.web');
    });

    test('a finished run expires once it exceeds the age limit', async () => {
      const { end, tick, kept } = setUp({ runsInMemory, keepRunsFor: 60_000 });
      end('a');
      await tick(30_000);
      end('b');
      await tick(30_000);
      assert.equal(await kept('ab'), 'ab');
      await tick();
      assert.equal(await kept('ab'), 'b');
      await tick(30_000);
      assert.equal(await kept('ab'), '');
    });

    test('finished runs expire to meet the byte limit, but the newest run is retained', async () => {
      const { end, tick, kept, options } = setUp({ runsInMemory });
      end('x', { tenant: 'other' });
      for (const id of 'abcd') end(id, {}, { stdout: blobOutput(id, 100_000) });
      await tick();
      options.keepRunsBytes = 250_000;
      await tick();
      assert.equal(await kept('abcdx'), 'cdx');
      options.keepRunsBytes = 50_000;
      await tick();
      assert.equal(await kept('abcdx'), 'dx');
    });

    test('a finished run is retained until its webhook event is delivered or dropped', async () => {
      const { end, tick, kept, apply } = setUp({ runsInMemory, keepRunsFor: 60_000 });
      const webhook = webhookOf('hook');
      apply({ type: 'webhook-put', webhook });
      for (const id of 'abc') end(id);
      await tick();
      await tick(60_000);
      assert.equal(await kept('abc'), 'abc');
      apply({ type: 'webhook-settle', id: webhook.id, runId: 'b', atMs: 1, failure: null });
      await tick();
      assert.equal(await kept('abc'), 'ac');
    });
  });

test('a webhook keeps more pending events than one snapshot row holds', async () => {
  const { stateStore, apply, tick } = setUp({ keepRuns: 1 });
  apply({ type: 'webhook-put', webhook: webhookOf('hook') });
  for (let index = 0; index <= MAX_PENDING_EVENTS; index += 1) {
    stateStore.applyDecoded({ type: 'run-create', spec: spec(`r${index}`), assignment: null }, 0);
    stateStore.applyDecoded({ type: 'run-cancel', runId: `r${index}`, atMs: 0 }, 0);
  }
  await tick();
  assert.equal(stateStore.archive.runCount, MAX_PENDING_EVENTS + 1);
  assert.equal(throughSnapshot(stateStore).webhooks.all()[0]?.pending.length, MAX_PENDING_EVENTS + 1);
});
