import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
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
    'DELETE /functions/{name}',
    'DELETE /functions/{name}/aliases/{alias}',
    'DELETE /instances/{instance_id}',
    'DELETE /registries/{registry}',
    'DELETE /tasks/{task_id}',
    'DELETE /volumes/{name}',
    'POST /event-sources/{name}/pause',
    'POST /functions/{name}/exec',
    'POST /volumes/{name}/accept',
    'POST /volumes/{name}/export',
    'POST /volumes/{name}/restore',
    'PUT /domains/{name}',
    'PUT /event-sources/{name}',
    'PUT /functions/{name}/aliases/{alias}',
    'PUT /registries/{registry}',
    'PUT /tasks/{task_id}/limits',
    'PUT /volumes/{name}',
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

test('the audit trail names the tenant of an object, unless it is the default tenant', async () => {
  await using rest = await startRest();
  for (const tenant of ['acme', 'default'])
    await rest.call('DELETE', '/webhooks/ci', undefined, { 'fsched-tenant': tenant });
  assert.deepEqual(
    rest.backend.auditEvents.map(({ subject }) => subject),
    ['acme/ci', 'ci'],
  );
});

test("an update may keep a function's secrets only from the scope deploy on", async (t) => {
  await using rest = await startRest();
  const deploy = t.mock.method(rest.backend, 'deploy').mock;
  for (const scope of ['submit', 'deploy', 'operate'] as const)
    await rest.call('PATCH', '/functions/f', {}, rest.backend.addToken(scope.repeat(8), scope));
  assert.deepEqual(
    deploy.calls.map(({ arguments: [request] }) => 'mayKeepSecrets' in request && request.mayKeepSecrets),
    [false, true, true],
  );
});

test("a gateway charges a relayed request to its token's tenant", async (t) => {
  await using rest = await startRest();
  const accountOf = t.mock.method(Accounts.prototype, 'of').mock;
  rest.backend.bound = 'acme';
  await rest.call('GET', '/files', undefined, rest.backend.addToken('a'.repeat(32), 'read'));
  assert.deepEqual(
    accountOf.calls.map((call) => call.arguments),
    [[{ tenant: 'acme', hasTarget: false }]],
  );
});

test("a tenant's token sees only its own workers", async () => {
  const backend = new FakeBackend();
  backend.bound = 'acme';
  const status = {
    key: '',
    type: 'mail',
    state: 'ready',
    wanted: 1,
    running: 1,
    outdated: 0,
    failing: 0,
    reason: null,
  } as const;
  backend.processTypes = () =>
    succeed(
      ['acme', 'other'].flatMap((tenant) =>
        ['f', 'g'].map((name) => ({ ...status, task: { ...handlerTask(name), tenant } })),
      ),
    );
  await using rest = await startRest({}, backend, { trusts: nobodyTrusted });
  const token = backend.addToken('a'.repeat(32), 'read');
  const list = async (query: string) =>
    (
      (await rest.call('GET', `/process-types${query}`, undefined, token)).json.process_types as Record<
        string,
        string
      >[]
    ).map((each) => `${each.tenant}/${each.function_name}`);
  assert.deepEqual([await list(''), await list('?function_name=g')], [['acme/f', 'acme/g'], ['acme/g']]);
});
