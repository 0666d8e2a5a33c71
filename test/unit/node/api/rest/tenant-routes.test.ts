import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeBackend } from './fake-backend.ts';
import { nobodyTrusted, startRest } from './harness.ts';
import { SCOPE_OF } from './routes.ts';

test("a tenant's token reaches exactly the operate and admin routes that are scoped to a tenant", async () => {
  const backend = new FakeBackend();
  backend.bound = 'acme';
  await using rest = await startRest({}, backend, { trusts: nobodyTrusted });
  const token = backend.addToken('a'.repeat(32), 'admin');
  const reached = [];
  for (const [route, scope] of Object.entries(SCOPE_OF)) {
    const [method = '', path = ''] = route.split(' ');
    if (scope !== 'operate' && scope !== 'admin') continue;
    const { status } = await rest.call(method, path.replace(/\{\w+\}/g, 'x'), undefined, token);
    if (status !== 403) reached.push(route);
  }
  assert.deepEqual(reached, [
    'DELETE /domains/{name}',
    'DELETE /event-sources/{name}',
    'DELETE /functions/{name}/aliases/{alias}',
    'DELETE /instances/{instance_id}',
    'DELETE /registries/{registry}',
    'DELETE /tasks/{task_id}',
    'POST /event-sources/{name}/pause',
    'POST /functions/{name}/exec',
    'PUT /domains/{name}',
    'PUT /event-sources/{name}',
    'PUT /functions/{name}/aliases/{alias}',
    'PUT /registries/{registry}',
    'PUT /tasks/{task_id}/limits',
  ]);
});

test("a tenant's token reads only the failed deployments of its tenant", async () => {
  const backend = new FakeBackend();
  backend.bound = 'acme';
  const failure = {
    functionName: 'f',
    stage: 'verify',
    runId: null,
    failedAtMs: 0,
    superseded: false,
  } as const;
  backend.failedDeploys = async () =>
    succeed(['acme', 'other'].map((tenant) => ({ ...failure, id: tenant, tenant, summary: '', output: '' })));
  await using rest = await startRest({}, backend, { trusts: nobodyTrusted });
  const token = backend.addToken('a'.repeat(32), 'read');
  const get = (path: string) => rest.call('GET', `/deployments/failed${path}`, undefined, token);
  const listed = (await get('')).json.failed_deployments as { id: string }[];
  assert.deepEqual(
    listed.map(({ id }) => id),
    ['acme'],
  );
  assert.deepEqual([(await get('/acme')).status, (await get('/other')).status], [200, 404]);
});
