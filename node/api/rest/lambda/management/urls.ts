/** Operations on URL configurations. */
import Type from 'typebox';
import { Cors, corsProblem } from '../../../../../protocols/schema/cors.ts';
import { oneOf, type Value } from '../../../../../protocols/schema/fields.ts';
import { AuthType } from '../../../../../protocols/schema/lambda.ts';
import { ApiError } from '../../../../calls/http/errors.ts';
import { type Found, isVersionNumber, type Target } from '../../../../master/lambda/lookup.ts';
import {
  createUrl,
  deleteUrl,
  noUrl,
  type UrlSettings,
  updateUrl,
  urlOf,
} from '../../../../master/lambda/resources.ts';
import { arnOf, type Call, functionOf, type Operation, parse, resultOf, targetOf } from './operation.ts';
import { PAGE_KEYS, pageOf } from './pages.ts';

const URL = '/2021-10-31/functions/:name/url';

const CORS_FIELDS = {
  AllowOrigins: 'allowOrigins',
  AllowMethods: 'allowMethods',
  AllowHeaders: 'allowHeaders',
  ExposeHeaders: 'exposeHeaders',
  AllowCredentials: 'allowCredentials',
  MaxAge: 'maxAgeSeconds',
} as const;
const corsFields = Object.entries(CORS_FIELDS);

const UpdateUrl = Type.Object({
  AuthType: Type.Optional(AuthType),
  Cors: Type.Optional(
    Type.Unsafe<Readonly<Record<string, unknown>>>({
      type: 'object',
      properties: Object.fromEntries(corsFields.map(([field, stored]) => [field, Cors.properties[stored]])),
    }),
  ),
  InvokeMode: Type.Optional(oneOf(['BUFFERED', 'RESPONSE_STREAM'])),
});
const CreateUrl = Type.Object({ ...UpdateUrl.properties, AuthType });

/** Converts a request to URL settings. An empty Cors removes the CORS settings, and an absent Cors keeps them. */
function toSettings({
  AuthType: authType,
  Cors: given,
  InvokeMode: invokeMode,
}: Value<typeof UpdateUrl>): UrlSettings {
  if (given === undefined) return { authType, invokeMode };
  const entries = corsFields.flatMap(([field, stored]) => (field in given ? [[stored, given[field]]] : []));
  const cors = entries.length === 0 ? null : Object.fromEntries(entries);
  const problem = corsProblem(cors);
  if (problem !== null) throw new ApiError('BAD_REQUEST', problem);
  return { authType, invokeMode, cors };
}

/** URLs and their permissions belong to a function or to an alias. */
export function urlTargetOf(call: Call): Target {
  const target = targetOf(call);
  if (isVersionNumber(target.qualifier ?? ''))
    throw new ApiError('BAD_REQUEST', 'a published version cannot have a URL; use an alias as Qualifier');
  return target;
}

function hostedAt(call: Call, label: string): string {
  const url = call.urlAt(label);
  if (url === null)
    throw new ApiError(
      'BAD_REQUEST',
      'the master serves no function URLs; start the nodes with --function-urls',
    );
  return url.replace(/\/?$/, '/');
}

function present(call: Call, found: Found): object {
  const {
    label,
    authType,
    cors,
    invokeMode = 'BUFFERED',
    createdAtMs,
    updatedAtMs,
  } = urlOf(found) ?? resultOf(noUrl(found));
  return {
    FunctionUrl: hostedAt(call, label),
    FunctionArn: arnOf(call, found.task.name, found.resource.alias),
    AuthType: authType,
    ...(cors && { Cors: Object.fromEntries(corsFields.map(([field, stored]) => [field, cors[stored]])) }),
    InvokeMode: invokeMode,
    CreationTime: new Date(createdAtMs).toISOString(),
    LastModifiedTime: new Date(updatedAtMs).toISOString(),
  };
}

async function create(call: Call): Promise<object> {
  const fields = parse(CreateUrl, call.body);
  const change = createUrl(fields.AuthType, toSettings(fields).cors ?? null, fields.InvokeMode);
  // If this node has no function URL listener, fail before anything is stored.
  hostedAt(call, '');
  return present(call, resultOf(await call.service.changeResource(urlTargetOf(call), change)));
}

async function update(call: Call): Promise<object> {
  const change = updateUrl(toSettings(parse(UpdateUrl, call.body)));
  hostedAt(call, '');
  return present(call, resultOf(await call.service.changeResource(urlTargetOf(call), change)));
}

async function remove(call: Call): Promise<undefined> {
  resultOf(await call.service.changeResource(urlTargetOf(call), deleteUrl));
}

function list(call: Call): object {
  const target = functionOf(call);
  const qualifiers = [null, ...resultOf(call.service.aliasesOf(target)).map(({ alias }) => alias.name)];
  const all = qualifiers
    .map((qualifier) => resultOf(call.service.find({ ...target, qualifier })))
    .filter((found) => urlOf(found) !== null);
  const { items, NextMarker } = pageOf(all, call.query, ({ resource }) => resource.alias ?? '');
  return { FunctionUrlConfigs: items.map((found) => present(call, found)), NextMarker };
}

export const URL_OPERATIONS: readonly Operation[] = [
  { name: 'CreateFunctionUrlConfig', method: 'POST', url: URL, status: 201, run: create },
  {
    name: 'GetFunctionUrlConfig',
    method: 'GET',
    url: URL,
    run: (call) => present(call, resultOf(call.service.find(urlTargetOf(call)))),
  },
  { name: 'UpdateFunctionUrlConfig', method: 'PUT', url: URL, run: update },
  { name: 'DeleteFunctionUrlConfig', method: 'DELETE', url: URL, run: remove },
  { name: 'ListFunctionUrlConfigs', method: 'GET', url: `${URL}s`, query: PAGE_KEYS, run: list },
];
