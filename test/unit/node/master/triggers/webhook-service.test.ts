import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keyIdOf, open, seal } from '../../../../../node/base/secrets/sealing.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import type { WebhookRequest } from '../../../../../node/master/requests.ts';
import { viewWebhooks, WebhookService } from '../../../../../node/master/triggers/webhook-service.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const KEY = new Uint8Array(32);
const SECRET = Uint8Array.from(Buffer.from('0123456789abcdef01234567'));

function setUp(proposals: Awaited<ReturnType<Propose>>[] = []) {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  let ids = 0;
  const clock = new FakeClock();
  const service = new WebhookService({
    stateStore,
    clock,
    random: { next: () => 0, id: () => `w${++ids}` },
    webhookSender: { lastErrorOf: () => null },
    secretService: {
      seal: async (owner, secrets) => succeed(secrets.map((secret) => seal(KEY, owner, secret))),
    },
    statusCache: { get: () => undefined },
    propose: async (command) => proposals.shift() ?? succeed(apply(command)),
  });
  const create = (changes: Partial<WebhookRequest> = {}) =>
    service.create(
      { name: 'ci', url: 'https://x.y', functionName: null, secret: SECRET, ...changes },
      'root',
    );
  return { stateStore, apply, service, create, clock };
}
const codeOf = (answer: Answer<unknown>) => (answer.ok ? null : answer.error.code);

test("a webhook's secret is stored sealed, and opens only for that webhook", async () => {
  const { create, stateStore } = setUp();
  assert.equal(codeOf(await create()), null);
  const [state] = stateStore.webhooks.all();
  const [sealed] = state?.webhook.secrets ?? [];
  assert.ok(sealed && !JSON.stringify(state).includes(Buffer.from(SECRET).toString('base64')));
  assert.deepEqual(open(KEY, 'webhook w1', sealed)?.value, SECRET);
  assert.equal(open(KEY, 'webhook w2', sealed), null);
});

test('creating a webhook fails for an unknown function, a duplicate name, or at the webhook limit', async () => {
  const { create, service } = setUp();
  assert.equal(codeOf(await create({ functionName: 'none' })), 'NOT_FOUND');
  assert.equal(codeOf(await create({ functionName: TASK.name })), null);
  assert.equal(codeOf(await create()), 'CONFLICT', 'the name is taken');
  assert.equal(codeOf(await service.delete({ tenant: 'default', name: 'none' })), 'NOT_FOUND');
  assert.equal(codeOf(await service.delete({ tenant: 'default', name: 'ci' })), null);
  for (let made = 0; made < 100; made++) assert.equal(codeOf(await create({ name: `n${made}` })), null);
  assert.equal(codeOf(await create()), 'CONFLICT', 'there are too many');
});

test('creating a webhook needs an existing tenant, an unversioned function name and a successful commit', async () => {
  const proposals: Parameters<typeof setUp>[0] = [];
  const { create, service, stateStore } = setUp(proposals);
  assert.equal(codeOf(await create({ tenant: 'none' })), 'NOT_FOUND');
  assert.equal(codeOf(await create({ functionName: `${TASK.name}@1` })), 'BAD_REQUEST');
  proposals.push(
    fail({ code: 'NOT_LEADER', leader: null }),
    succeed({ ok: false, code: 'STALE' }),
    succeed({ ok: false, code: 'EXISTS' }),
  );
  for (const code of ['NO_MASTER', 'UNAVAILABLE', 'CONFLICT', null])
    assert.equal(codeOf(await create()), code);
  proposals.push(fail({ code: 'NOT_LEADER', leader: null }));
  assert.equal(codeOf(await service.delete({ tenant: 'default', name: 'ci' })), 'NO_MASTER');
  assert.deepEqual(
    [null, { lastErrorOf: String }].map((sender) => viewWebhooks(stateStore, sender)[0]?.trouble),
    [null, 'w4'],
  );
});

test('a sub-tenant leaves webhooks to its sibling, and all siblings leave some to the next tenant', async () => {
  const { create, apply } = setUp();
  apply(putTenant('acme'));
  const created = [];
  for (const tenant of ['acme.a', 'acme.b', 'acme.c', 'acme-labs']) {
    apply(putTenant(tenant));
    let count = 0;
    while ((await create({ tenant, name: `n${count}` })).ok) count++;
    created.push(count);
  }
  assert.deepEqual(created, [100, 12, 3, 14]);
});

test('a webhook for problems needs no secret, and takes its format from its URL', async () => {
  const { create, stateStore } = setUp();
  const wanted = { events: 'problems', url: 'https://ntfy.sh/topic', secret: null } as const;
  await create(wanted);
  await create({ ...wanted, name: 'own', format: 'json' });
  assert.deepEqual(
    stateStore.webhooks.all().map(({ webhook }) => webhook.format),
    ['ntfy', 'json'],
  );
});

test('the address of a chat is sealed, also one that an earlier release has stored', async () => {
  const { create, apply, stateStore, service, clock } = setUp();
  const url = 'https://hooks.slack.com/services/T0/B0/KEY';
  await create({ name: 'old', events: 'problems', url: 'https://x.y/hook' });
  const created = stateStore.webhooks.all()[0]?.webhook ?? assert.fail();
  const before = { ...created, id: 'stored', url, format: 'slack' } as const;
  apply({ type: 'webhook-delete', id: created.id });
  assert.ok(apply({ type: 'webhook-put', webhook: before }).ok);
  await create({ name: 'new', events: 'problems', url });
  await create({ name: 'forced', events: 'problems', format: 'json', url });
  await create({ name: 'json', events: 'problems', url: 'https://x.y/hook' });
  service.start();
  await clock.pass(30_000);
  // A key rotation has read the webhook before its address was sealed.
  apply({ type: 'webhook-secrets', id: before.id, secrets: before.secrets });
  assert.deepEqual(
    stateStore.webhooks
      .all()
      .map(({ webhook }) => [webhook.url, ...webhook.secrets.map(({ name }) => name)].join(' ')),
    [
      'https://hooks.slack.com/... SIGNING ADDRESS',
      'https://hooks.slack.com/... SIGNING ADDRESS',
      'https://hooks.slack.com/... SIGNING ADDRESS',
      'https://x.y/hook SIGNING',
    ],
  );
});

test('concurrent requests create no more webhooks than the limit', async () => {
  const { create, stateStore } = setUp();
  await Promise.all(Array.from({ length: 150 }, (_, at) => create({ name: `n${at}` })));
  assert.equal(stateStore.webhooks.all().length, 100);
});
