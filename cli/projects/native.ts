/**
 * Turns an fsched.json with a `functions` map into a plan. Unlike in the other formats, an unknown key is an error.
 */

import { posix } from 'node:path';
import Type, { type TObject, type TSchema } from 'typebox';
import { AliasName } from '../../protocols/schema/alias.ts';
import { type Authorizer, AuthorizerFields, toAuthorizer } from '../../protocols/schema/authorizer.ts';
import { explain, isValid } from '../../protocols/schema/check.ts';
import { CorsFields, toCors } from '../../protocols/schema/cors.ts';
import { SourceFields, toSourceSettings } from '../../protocols/schema/event-source-fields.ts';
import type { Value } from '../../protocols/schema/fields.ts';
import { ArgumentVector } from '../../protocols/schema/function.ts';
import { FunctionConfig } from '../../protocols/schema/function-config.ts';
import { namesArchive } from '../../protocols/schema/oci-image.ts';
import { Route } from '../../protocols/schema/route-set.ts';
import { Schedule } from '../../protocols/schema/schedule.ts';
import { assemble, labelOf } from './aws/lambda-parts.ts';
import { functionsInStage, sectionOf } from './native-stages.ts';
import { ProjectError } from './reading/document.ts';
import {
  type Api,
  IN_REGISTRY,
  type PlannedSource,
  type ProjectPlan,
  referenceTo,
  type Unit,
} from './reading/plan.ts';
import type { Reading } from './reading/reading.ts';

const { name: _name, ...settings } = FunctionConfig.properties;
const { method, path, access, payload, authorizer, scopes } = Route.properties;
const { name: _key, ...authorizerSettings } = AuthorizerFields.properties;
const AuthorizerEntry = Type.Object(authorizerSettings);
const anyByName = Type.Record(Type.String(), Type.Unknown());

const RouteEntry = Type.Object({
  method: Type.Optional(method),
  path,
  access: Type.Optional(access),
  payload: Type.Optional(payload),
  authorizer,
  scopes,
});
const ScheduleEntry = Type.Object({
  cron: Schedule.properties.cron,
  timezone: Type.Optional(Schedule.properties.timezone),
  event: Type.Optional(Type.Unknown()),
  command: Type.Optional(ArgumentVector),
  paused: Type.Optional(Type.Boolean()),
});
const FunctionEntry = Type.Object({
  ...settings,
  path: Type.Optional(Type.String({ minLength: 1 })),
  alias: Type.Optional(AliasName),
  routes: Type.Optional(Type.Array(Type.Unknown())),
  schedules: Type.Optional(anyByName),
  triggers: Type.Optional(anyByName),
});
const ProjectFile = Type.Object({
  ...FunctionConfig.properties,
  $schema: Type.Optional(Type.String()),
  cors: Type.Optional(CorsFields),
  authorizers: Type.Optional(anyByName),
  functions: anyByName,
  stages: Type.Optional(anyByName),
});

export function readNative(document: unknown, reading: Reading): ProjectPlan {
  const { inputs } = reading;
  const {
    name,
    $schema: _,
    cors,
    functions,
    authorizers = {},
    stages = {},
    ...shared
  } = checked(ProjectFile, document, inputs.file);
  const project = labelOf(inputs.name ?? name ?? inputs.directoryName);
  const api = { path: 'cors', cors: cors && toCors(cors) };
  const unitsIn = (section: string): Unit[] =>
    functionsInStage(shared, functions, section, stages).map(([key, entry, removed]) => {
      const unit = readFunction(
        key,
        entry,
        api,
        Object.hasOwn(stages, section) ? `stages.${section}.functions` : 'functions',
      );
      return { ...unit, planned: { ...unit.planned, ...(removed.length > 0 && { removed }) } };
    });
  // A mistake in the settings of production should stop the deploy to staging too.
  for (const [key, entry] of Object.entries(functions)) readFunction(key, entry, api, 'functions');
  Object.keys(stages).forEach(unitsIn);
  const units = unitsIn(sectionOf(inputs.stage));
  const plan = assemble(project, units, reading);
  const stated = Object.entries(authorizers).map(([key, entry]) => readAuthorizer(key, entry, units));
  if (stated.length === 0) return plan;
  const unused = stated.find((each) => !plan.http?.routes.some((route) => route.authorizer === each.name));
  if (unused !== undefined)
    throw new ProjectError(`no route has the authorizer ${unused.name}; name it in a route, or remove it`);
  return { ...plan, http: plan.http && { ...plan.http, authorizers: stated } };
}

/** Like a route, an authorizer calls the alias of a function that has one. */
function readAuthorizer(name: string, entry: unknown, units: readonly Unit[]): Authorizer {
  const place = `authorizers.${name}`;
  const read = toAuthorizer({ ...checked(AuthorizerEntry, entry, place), name });
  if (read.functionName === undefined) return read;
  const unit = units.find(({ planned }) =>
    [planned.name, referenceTo(planned)].includes(read.functionName ?? ''),
  );
  if (unit === undefined) throw new ProjectError(`${place}: "functions" has no ${read.functionName}`);
  return { ...read, functionName: referenceTo(unit.planned) };
}

function readFunction(name: string, entry: unknown, api: Api, parent: string): Unit {
  const place = `${parent}.${name}`;
  const {
    path,
    alias,
    routes = [],
    schedules = {},
    triggers = {},
    ...own
  } = checked(FunctionEntry, entry, place);
  const functionName = referenceTo({ name, alias });
  const { image } = own;
  if (image !== undefined && path !== undefined)
    throw new ProjectError(`${place} has both "image" and "path"; remove one`);
  return {
    planned: {
      name,
      alias,
      code:
        image === undefined || namesArchive(image)
          ? { type: 'path', path: posix.join(image ?? path ?? '.', '.'), layers: [], patterns: [] }
          : IN_REGISTRY,
      config: own,
      secretEnvironment: {},
    },
    routes: routes.map((route, index) => ({
      method: 'ANY',
      access: 'token',
      payload: '2.0',
      ...checked(RouteEntry, route, `${place}.routes[${index}]`),
      functionName,
      api,
    })),
    schedules: Object.entries(schedules).map(([key, entry]) => {
      const schedule = checked(ScheduleEntry, entry, `${place}.schedules.${key}`);
      const event = schedule.command ? undefined : {};
      return { timezone: 'UTC', paused: false, event, ...schedule, name: key, functionName };
    }),
    sources: Object.entries(triggers).map(([key, trigger]) =>
      readTrigger(key, functionName, trigger, `${place}.triggers.${key}`),
    ),
  };
}

function readTrigger(name: string, functionName: string, entry: unknown, place: string): PlannedSource {
  const fields = checked(SourceFields, entry, place);
  for (const broker of ['sqs', 'kafka', 'rabbitmq'] as const)
    if (fields[broker]) checked(SourceFields.properties[broker], fields[broker], `${place}.${broker}`);
  const settings = toSourceSettings({ name, functionName, tenant: 'default' }, fields);
  if (!settings.ok) throw new ProjectError(`${place}: ${settings.error}`);
  return { ...fields, name, function_name: functionName };
}

function checked<S extends TSchema & Pick<TObject, 'properties'>>(
  schema: S,
  value: unknown,
  place: string,
): Value<S> {
  if (!isValid(schema, value)) throw new ProjectError(`${place}: ${explain(schema, value)}`);
  const known = Object.keys(schema.properties);
  const unknown = Object.keys(value as object).find((key) => !known.includes(key));
  if (unknown === undefined) return value;
  throw new ProjectError(
    `${place} has the unknown key ${JSON.stringify(unknown)}; the keys are ${known.join(', ')}`,
  );
}
