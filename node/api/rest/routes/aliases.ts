/**
 * Routes for aliases. Changing an alias needs the `operate` scope and is audited, because aliases select the version
 * that runs in production.
 */

import type { FastifyContextConfig, FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { type AliasKey, hostLabelOf, referenceOf, urlAccessOf } from '../../../../protocols/schema/alias.ts';
import { isHostLabel } from '../../../../protocols/schema/function-url.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { type AliasView, unknownAlias, viewAlias } from '../../../master/functions/alias-service.ts';
import { missingUrlAlias } from '../../../master/functions/url-alias.ts';
import { findFunction } from '../../service/task-views.ts';
import {
  AliasAnswer,
  AliasBody,
  AliasList,
  AliasListQuery,
  AliasParams,
  DeleteAliasQuery,
  DeletedAlias,
  presentAlias,
  toAliasChange,
} from '../schemas/aliases.ts';
import { masterErrors } from '../schemas/fields.ts';
import { auditSubject, OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const url = '/functions/:name/aliases/:alias';

function keyOf(request: FastifyRequest): AliasKey {
  const { name, alias } = request.params as Static<typeof AliasParams>;
  return { tenant: tenantAccessOf(request).own, functionName: name, name: alias };
}

const changing = {
  ...OPERATES_TENANT,
  subject: (request: FastifyRequest) => auditSubject(request, { name: referenceOf(keyOf(request)) }),
} as const satisfies FastifyContextConfig;

export function aliasRoutes(app: App, { master, stateStore, functionUrlOf }: RouteContext): void {
  const route = routeGroup(app, 'tasks');
  const present = (view: AliasView) => {
    const { alias } = view;
    const main = findFunction(stateStore, { tenant: alias.tenant, name: referenceOf(alias) });
    const name = hostLabelOf(alias);
    const hasUrl = main.ok && urlAccessOf(alias, main.value) !== null && isHostLabel(name);
    return presentAlias(view, hasUrl ? functionUrlOf({ ...main.value, name }) : null);
  };

  route('GET', '/aliases', {
    operationId: 'listAliases',
    summary: 'List aliases',
    config: { scope: 'read' },
    querystring: AliasListQuery,
    response: { 200: AliasList, ...masterErrors(404) },
    handler: async (request) => {
      const { function_name: name } = request.query;
      const of = name === undefined ? undefined : unwrap(findFunction(stateStore, qualify(request, name)));
      const aliases = of
        ? stateStore.aliases.ofFunction(of.name, tenantAccessOf(request).own)
        : stateStore.aliases.all();
      const visible = visibleTo(request, aliases, (alias) => alias);
      return { aliases: visible.map((alias) => present(viewAlias(stateStore, alias))) };
    },
  });

  route('GET', url, {
    operationId: 'getAlias',
    summary: 'Show an alias',
    config: { scope: 'read' },
    params: AliasParams,
    response: { 200: AliasAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const key = keyOf(request);
      return present(viewAlias(stateStore, stateStore.aliases.get(key) ?? unwrap(unknownAlias(key))));
    },
  });

  route('PUT', url, {
    operationId: 'putAlias',
    summary: 'Create, move or change an alias',
    description:
      'Responds once every reachable node routes NAME@ALIAS by the change. Calls and runs that were already accepted keep their version.',
    config: changing,
    params: AliasParams,
    body: AliasBody,
    response: { 200: AliasAnswer, ...masterErrors(404, 409) },
    handler: async (request) =>
      present(
        unwrap(
          await master.runAndPropagate(({ aliases }) =>
            aliases.put(keyOf(request), toAliasChange(request.body)),
          ),
        ),
      ),
  });

  route('DELETE', url, {
    operationId: 'deleteAlias',
    summary: 'Delete an alias',
    description:
      'Its versions remain. Schedules, triggers and routes that name it fail until it exists again.',
    config: changing,
    params: AliasParams,
    querystring: DeleteAliasQuery,
    response: { 200: DeletedAlias, ...masterErrors(404, 409) },
    handler: async (request) => {
      const key = keyOf(request);
      const view = unwrap(
        await master.runAndPropagate(({ aliases }) => aliases.delete(key, request.query.if_revision)),
      );
      const newest = findFunction(stateStore, { tenant: key.tenant, name: key.functionName });
      const warnings = newest.ok
        ? missingUrlAlias(newest.value, (name) => name !== key.name, view.version)
        : [];
      return { ...present(view), ...(warnings.length > 0 && { warnings }) };
    },
  });
}
