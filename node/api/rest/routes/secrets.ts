/** Routes for stored secrets. A change needs the scope `deploy`, whose holder could read them anyway. */
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { secretNameOf, VariableName, variableOf } from '../../../../protocols/schema/secret.ts';
import { TenantName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { findUsed } from '../../../cluster/state/stored-secrets.ts';
import { currentUsers } from '../../../master/access/secret-store-service.ts';
import { timestamp } from '../json.ts';
import { allSecrets, changesOf, toRemove } from '../schemas/deploy-requests.ts';
import { documented, masterErrors, Timestamp, text, textList } from '../schemas/fields.ts';
import { auditSubject, callerName, trustOf } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const SecretChanges = documented('SecretChanges', {
  properties: { secrets: changesOf('Secrets, as plain text,') },
  examples: [{ secrets: { DATABASE_URL: 'postgres://shop:password@db.internal/shop', OLD_KEY: null } }],
});

const SecretList = documented('SecretList', {
  description: 'The stored secrets of one tenant or stage, without their values.',
  properties: {
    tenant: TenantName,
    secrets: Type.Array(
      Type.Object({
        name: VariableName,
        updated_at: Timestamp,
        updated_by: text('Who set the value.'),
        used_by: textList("The functions that get it. A preview's are named as TENANT/NAME."),
      }),
    ),
  },
  examples: [
    {
      tenant: 'default',
      secrets: [
        { name: 'DATABASE_URL', updated_at: '2026-01-01T00:00:00.000Z', updated_by: 'ci', used_by: ['api'] },
      ],
    },
  ],
});

function listOf(stateStore: StateStore, tenant: string): Static<typeof SecretList> {
  const uses = currentUsers(stateStore, tenant).flatMap((task) => {
    const user = tenantOf(task) === tenant ? task.name : `${tenantOf(task)}/${task.name}`;
    return findUsed(stateStore, task).map(({ secret }) => ({ secret, user }));
  });
  const users = Map.groupBy(uses, ({ secret }) => secret);
  const secrets = (stateStore.secretStores.get({ tenant })?.secrets ?? []).map((secret) => ({
    name: variableOf(secret.name) ?? secret.name,
    updated_at: timestamp(secret.replacedAtMs ?? secret.createdAtMs),
    updated_by: secret.updatedBy,
    used_by: [...new Set(users.get(secret)?.map(({ user }) => user))],
  }));
  return { tenant, secrets: secrets.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

function subjectOf(request: FastifyRequest): string {
  const { secrets = {} } = request.body as Static<typeof SecretChanges>;
  return auditSubject(request, { name: Object.keys(secrets).join(', ') });
}

export function secretRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'secrets');

  route('GET', '/secrets', {
    operationId: 'listSecrets',
    summary: 'List the stored secrets',
    config: { scope: 'read' },
    response: { 200: SecretList, ...masterErrors() },
    handler: async (request) => listOf(stateStore, tenantAccessOf(request).own),
  });

  route('PATCH', '/secrets', {
    operationId: 'changeSecrets',
    summary: 'Set and delete stored secrets',
    description:
      'Changes all of them or none. The processes that have an old value finish their calls and are replaced. A secret that a serving version names in `use_secrets` cannot be deleted.',
    config: { scope: 'deploy', subject: subjectOf },
    body: SecretChanges,
    response: { 200: SecretList, ...masterErrors(404, 409) },
    handler: async (request) => {
      const tenant = tenantAccessOf(request).own;
      const { secrets } = request.body;
      const change = {
        tenant,
        set: allSecrets(undefined, secrets),
        removed: toRemove(secrets).map(secretNameOf),
        by: callerName(request),
        ...trustOf(request),
      };
      unwrap(await master.runAndPropagate(({ storedSecrets }) => storedSecrets.change(change)));
      return listOf(stateStore, tenant);
    },
  });
}
