/** Each route filters its own list, so each list is checked. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RestBackend } from '../../../../../node/api/rest/backend.ts';
import { aliasOf, scheduleOf, webhookOf } from '../../../../support/builders/entities.ts';
import { aRouteSet } from '../../../../support/builders/routes.ts';
import { arraySpec } from '../../cluster/state/fixtures.ts';
import { FakeBackend } from './fake-backend.ts';
import { aScheduleView, aWebhookView } from './fixtures.ts';
import { startRest } from './harness.ts';

const TENANTS = ['acme', 'acme-labs', 'acme.web', 'default'];
const DIGEST = 'a'.repeat(64);

/** Each tenant has one object of each kind. */
const LISTS: Partial<RestBackend> = {
  aliases: () =>
    TENANTS.map((tenant) => ({ alias: aliasOf('f', 't1', { tenant }), version: 1, canary: null })),
  files: () => TENANTS.map((tenant) => ({ tenant, sha256: DIGEST, size: 1, uploadedAtMs: 1 })),
  projects: () =>
    TENANTS.map((tenant) => ({
      project: {
        tenant,
        name: 'p',
        revision: 'r',
        functions: [],
        schedules: [],
        hasRoutes: false,
        deployedAtMs: 1,
      },
      functions: [],
      schedules: [],
    })),
  registryLogins: () =>
    TENANTS.map((tenant) => ({
      tenant,
      registry: 'registry.test',
      username: 'u',
      secrets: [],
      revision: 'r',
      updatedAtMs: 1,
    })),
  routeSets: () => TENANTS.map((tenant) => aRouteSet({ tenant })),
  schedules: () => TENANTS.map((tenant) => ({ ...aScheduleView, schedule: scheduleOf('s', { tenant }) })),
  triggers: () =>
    TENANTS.map((tenant) => ({
      trigger: {
        id: tenant,
        settings: {
          tenant,
          name: 't',
          functionName: 'f',
          url: 'amqp://broker.test',
          queue: 'q',
          deadLetterQueue: null,
          prefetch: 1,
          maxSlowdown: null,
          timeLimitMs: null,
        },
        secrets: [],
        revision: 1,
        createdAtMs: 1,
        createdBy: 'me',
      },
      status: null,
    })),
  webhooks: () => TENANTS.map((tenant) => ({ ...aWebhookView, webhook: webhookOf('w', { tenant }) })),
};

function backendWithLists(): FakeBackend {
  const backend = new FakeBackend();
  for (const [at, tenant] of TENANTS.entries())
    backend.arrays.apply({
      type: 'array-create',
      array: arraySpec({ id: `a${at}`, tenant, taskId: 't1', size: 1, digest: DIGEST, createdAtMs: at }),
    });
  return Object.assign(backend, LISTS);
}

test("a list has only the objects of the caller's tenant and its sub-tenants", async () => {
  await using rest = await startRest({}, backendWithLists());
  for (const [path, key] of Object.entries({
    '/aliases': 'aliases',
    '/arrays': 'arrays',
    '/files': 'files',
    '/projects': 'projects',
    '/registries': 'registries',
    '/routes': 'route_sets',
    '/schedules': 'schedules',
    '/triggers': 'triggers',
    '/webhooks': 'webhooks',
  })) {
    const tenantsSeen = async (headers: Record<string, string>) => {
      const { status, json } = await rest.call('GET', path, undefined, headers);
      assert.equal(status, 200, path);
      return (json[key] as { tenant: string }[]).map(({ tenant }) => tenant).sort();
    };
    assert.deepEqual(await tenantsSeen({}), TENANTS, path);
    assert.deepEqual(await tenantsSeen({ 'fsched-tenant': 'acme' }), ['acme', 'acme.web'], path);
  }
});
