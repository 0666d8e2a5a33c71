/**
 * Routes that manage HTTP route sets. Changing a route set needs the `submit` scope, like deploying a function with a
 * URL.
 */
import type { RouteSet } from '../../../../protocols/schema/route-set.ts';
import { providerWarnings } from '../../../calls/entries/authorizers/provider-warnings.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify } from '../../../calls/http/tenancy.ts';
import { detachedDomains } from '../../../master/access/effects.ts';
import { unknownName } from '../../../master/names.ts';
import { authorizerOf } from '../audit.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  presentRouteSet,
  RouteSetAnswer,
  RouteSetBody,
  RouteSetList,
  RouteSetParams,
  toRouteSet,
} from '../schemas/route-sets.ts';
import { visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function routeSetRoutes(app: App, context: RouteContext): void {
  const { master, stateStore, functionUrlOf, signingKeys } = context;
  const route = routeGroup(app, 'routes');
  const present = (set: RouteSet) => presentRouteSet(set, functionUrlOf(set));

  route('GET', '/routes', {
    operationId: 'listRouteSets',
    summary: 'List HTTP route sets',
    config: { scope: 'read' },
    response: { 200: RouteSetList, ...masterErrors() },
    handler: async (request) => ({
      route_sets: visibleTo(request, stateStore.routeSets.all(), (set) => set).map(present),
    }),
  });

  route('GET', '/routes/:name', {
    operationId: 'getRouteSet',
    summary: 'Show an HTTP route set',
    config: { scope: 'read' },
    params: RouteSetParams,
    response: { 200: RouteSetAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return present(stateStore.routeSets.named(name) ?? unwrap(unknownName('route set', name)));
    },
  });

  route('PUT', '/routes/:name', {
    operationId: 'putRouteSet',
    summary: 'Create or replace an HTTP route set',
    description: 'The name is the first part of its host name. Every function must exist and have a handler.',
    config: { scope: 'submit' },
    params: RouteSetParams,
    body: RouteSetBody,
    response: { 200: RouteSetAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const wanted = toRouteSet(qualify(request, request.params.name), request.body);
      const set = unwrap(await master.runAndPropagate(({ routes }) => routes.put(wanted)));
      const warnings = await providerWarnings(set.authorizers, signingKeys, set.tenant);
      return { ...present(set), ...(warnings.length > 0 && { warnings }) };
    },
  });

  route('DELETE', '/routes/:name', {
    operationId: 'deleteRouteSet',
    summary: 'Delete an HTTP route set',
    description: 'Its functions remain. With a domain, it needs the scope `operate`.',
    config: { scope: 'submit' },
    params: RouteSetParams,
    response: { 200: RouteSetAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      const domains = stateStore.domains.all();
      unwrap(await authorizerOf(request, name.name, context)(detachedDomains(domains, name)));
      return present(unwrap(await master.runAndPropagate(({ routes }) => routes.delete(name))));
    },
  });
}
