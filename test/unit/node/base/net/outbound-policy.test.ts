import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REFRESH_MS } from '../../../../../node/base/net/host-names.ts';
import {
  OutboundPolicy,
  REFRESH_PATIENCE_MS,
  SHARE_MS,
} from '../../../../../node/base/net/outbound-policy.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const RULES = [{ tenant: 'acme', rules: ['public'] }];

function policyWith() {
  const clock = new FakeClock();
  const world = { hosts: ['203.0.113.2'], answer: Promise.resolve([{ address: '203.0.113.3' }]) };
  const policy = new OutboundPolicy(
    { allowDial: ['10.0.4.0/24'], allowRegistry: ['registry.test'] },
    {
      clock,
      rulesOf: (tenant) => (tenant === 'acme' ? RULES : []),
      isExempt: ({ setting }) => setting === 'stored',
      machines: { hosts: () => world.hosts, apis: () => [{ ranges: ['127.0.0.1'], port: 8200 }] },
      listAddresses: () => ['203.0.113.1'],
      lookup: () => world.answer,
    },
  );
  const members = async () =>
    (await policy.permitFor({ tenant: 'acme', purpose: 'events' })).machines.members;
  return { clock, world, policy, members };
}

test("a permit has the tenant's rules and exception, the options for its purpose, and the machines", async () => {
  const { policy } = policyWith();
  assert.deepEqual(await policy.permitFor({ tenant: 'acme', purpose: 'events', setting: 'stored' }), {
    tenant: 'acme',
    purpose: 'events',
    allowed: ['10.0.4.0/24'],
    registries: [],
    rules: RULES,
    isExempt: true,
    machines: {
      own: ['203.0.113.1'],
      members: ['203.0.113.2', '203.0.113.1'],
      apis: [{ ranges: ['127.0.0.1'], port: 8200 }],
    },
  });
  assert.equal((await policy.permitFor({ tenant: 'acme', purpose: 'keys', setting: 'new' })).isExempt, false);
  for (const purpose of ['pull', 'build'] as const)
    assert.partialDeepStrictEqual(await policy.permitFor({ tenant: 'beta', purpose }), {
      purpose,
      registries: ['registry.test'],
      machines: { members: ['203.0.113.2'] },
    });
});

test("a permit follows the members, and waits for a member's name only until it has been looked up once", async () => {
  const { clock, world, members } = policyWith();
  await members();
  const first = Promise.withResolvers<{ address: string }[]>();
  Object.assign(world, { hosts: ['node.test'], answer: first.promise });
  await clock.advance(SHARE_MS);
  const waiting = members();
  await clock.advance(2 * REFRESH_PATIENCE_MS);
  first.resolve([{ address: '203.0.113.3' }]);
  assert.deepEqual(await waiting, ['203.0.113.3', '203.0.113.1']);

  world.answer = new Promise(() => {});
  await clock.advance(REFRESH_MS);
  const despiteOutage = members();
  await clock.advance(REFRESH_PATIENCE_MS);
  assert.deepEqual(await despiteOutage, ['203.0.113.3', '203.0.113.1']);
});

test('a webhook reaches the networks of --allow-dial, but no registry of --allow-registry', () => {
  const { ofOperator } = policyWith().policy;
  assert.deepEqual(ofOperator.allowed, ['10.0.4.0/24']);
  assert.deepEqual(ofOperator.registries, []);
});
