/** HTTP route sets as JSON. */

import Type, { type Static } from 'typebox';
import {
  AuthorizerFields,
  toAuthorizer,
  toAuthorizerFields,
} from '../../../../protocols/schema/authorizer.ts';
import { CorsFields, toCors, toCorsFields } from '../../../../protocols/schema/cors.ts';
import { listOf, nullable } from '../../../../protocols/schema/fields.ts';
import { MAX_ROUTES, Route, RouteSet } from '../../../../protocols/schema/route-set.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import type { RouteSetRequest } from '../../../master/functions/route-service.ts';
import { timestamp } from '../json.ts';
import { documented, named, Timestamp, text, textList } from './fields.ts';

const { method, path, functionName, payload, access, authorizer, scopes } = Route.properties;
const { name, tenant, stage, stageVariables, binaryMediaTypes } = RouteSet.properties;

const preflight = Type.Optional({
  ...CorsFields,
  description:
    'Answers preflight requests for this route. The function adds the CORS headers of its responses.',
});
const routeFields = {
  method,
  path,
  function_name: functionName,
  payload,
  access,
  authorizer,
  scopes,
  preflight,
};
const settings = {
  cors: Type.Optional({
    ...CorsFields,
    description: 'Answers preflight requests, and replaces the CORS headers of every response.',
  }),
  stage,
  stage_variables: stageVariables,
  binary_media_types: binaryMediaTypes,
  authorizers: Type.Optional(
    listOf(AuthorizerFields, MAX_ROUTES, { description: 'The authorizers that routes can name.' }),
  ),
};
const common = { method: 'GET', path: '/items/{id}', function_name: 'get-item' } as const;

export const RouteSetBody = documented('RouteSetRequest', {
  properties: {
    routes: Type.Array(
      Type.Object({
        ...routeFields,
        payload: Type.Optional({ ...payload, default: '2.0' }),
        access: Type.Optional({ ...access, default: 'token' }),
      }),
      { minItems: 1, maxItems: MAX_ROUTES, 'x-expected': `a list of 1 to ${MAX_ROUTES} routes` },
    ),
    ...settings,
  },
  examples: [{ routes: [{ ...common, access: 'public' }] }],
});

export const RouteSetParams = Type.Object({ name });

const RouteSetObject = named('RouteSet', {
  name,
  tenant,
  url: nullable(text('Null if the node that answered serves no function URLs.')),
  routes: Type.Array(Type.Object(routeFields)),
  ...settings,
  updated_at: Timestamp,
  warnings: Type.Optional(textList('After a change: the authorizers that cannot verify tokens.')),
});

const example = {
  name: 'shop',
  tenant: 'default',
  url: 'http://shop.localhost:8400',
  routes: [{ ...common, payload: '2.0', access: 'public' }],
  updated_at: '2025-01-31T12:00:00.000Z',
};

export const RouteSetAnswer = { ...RouteSetObject, description: 'The route set.', examples: [example] };
export const RouteSetList = documented('RouteSetList', {
  description: 'Route sets, oldest first.',
  properties: { route_sets: Type.Array(RouteSetObject) },
  examples: [{ route_sets: [example] }],
});

const guardOf = (route: Pick<Route, 'authorizer' | 'scopes'>) => ({
  ...(route.authorizer !== undefined && { authorizer: route.authorizer }),
  ...(route.scopes && { scopes: [...route.scopes] }),
});

export const toRouteSet = (owner: QualifiedName, body: Static<typeof RouteSetBody>): RouteSetRequest => ({
  ...owner,
  routes: body.routes.map((route) => ({
    method: route.method,
    path: route.path,
    functionName: route.function_name,
    payload: route.payload ?? '2.0',
    access: route.access ?? 'token',
    ...guardOf(route),
    ...(route.preflight && { preflight: toCors(route.preflight) }),
  })),
  ...(body.cors && { cors: toCors(body.cors) }),
  ...(body.stage !== undefined && { stage: body.stage }),
  ...(body.stage_variables && { stageVariables: body.stage_variables }),
  ...(body.binary_media_types && { binaryMediaTypes: body.binary_media_types }),
  ...(body.authorizers?.length && { authorizers: body.authorizers.map(toAuthorizer) }),
});

export const presentRouteSet = (set: RouteSet, url: string | null): Static<typeof RouteSetObject> => ({
  name: set.name,
  tenant: set.tenant,
  url,
  routes: set.routes.map((route) => ({
    method: route.method,
    path: route.path,
    function_name: route.functionName,
    payload: route.payload,
    access: route.access,
    ...guardOf(route),
    ...(route.preflight && { preflight: toCorsFields(route.preflight) }),
  })),
  ...(set.cors && { cors: toCorsFields(set.cors) }),
  ...(set.stage !== undefined && { stage: set.stage }),
  ...(set.stageVariables && { stage_variables: set.stageVariables }),
  ...(set.binaryMediaTypes && { binary_media_types: [...set.binaryMediaTypes] }),
  ...(set.authorizers && { authorizers: set.authorizers.map(toAuthorizerFields) }),
  updated_at: timestamp(set.updatedAtMs),
});
