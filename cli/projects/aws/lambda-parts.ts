/** The parts of a plan that SAM and the Serverless Framework describe alike. */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { parseExactly } from '../../../node/base/lib/exact-json.ts';
import { parseJson } from '../../../protocols/input/text.ts';
import type { Cors } from '../../../protocols/schema/cors.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { DEFAULT_ROUTE, type Route } from '../../../protocols/schema/route-set.ts';
import { ProjectError } from '../reading/document.ts';
import { type Api, defined, type PlannedFunction, type ProjectPlan, type Unit } from '../reading/plan.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { NEEDS_TOKEN, nameAuthorizers } from './authorizers.ts';
import { translateSchedule } from './aws-schedule.ts';

export const EFFECTS = {
  brokerAccess: "not read; the nodes connect from their own network, with the function's KAFKA_ variables",
  schemaRegistry: 'a schema registry is not supported',
  role: 'there is no execution role; pass credentials with --secret-env',
  event: 'this event source is not supported, so nothing calls the function for it',
  queue: 'not connected; for RabbitMQ, use "fsched trigger add" with --amqp and --direct',
  retryPolicy: "not applied; the function's own retries and destinations apply to a failed run",
  resource: 'not created',
  foreign: 'it refers to no function or alias of this project, so it is left out',
  rollout: 'the alias moves at once; "fsched alias" shifts traffic gradually',
  token: NEEDS_TOKEN,
  layer: 'only local layers are included; declare its packages as dependencies',
  architecture: "the function runs on the nodes' architecture",
  vpc: "the function uses the nodes' network",
} as const;

/** Lambda's features that fsched lacks. */
export const UNSUPPORTED = {
  gpu: 'functions get no GPU; remove it if the code also runs without one',
  durable:
    "durable functions are not supported, because their SDK needs Lambda's checkpoint service; remove this key, or the function if it uses that SDK",
  mount:
    'mounting a file system is not supported; change the code to use an object store or a database, and remove this key',
  tenancy:
    'tenant isolation is not supported: callers share instances, and get no tenant id; deploy one function for each tenant, and remove this key',
} as const;

const MAX_LABEL_LENGTH = 63;

/** Builds a label that is valid in a host name. A long label ends in a hash, so that it stays unique. */
export function labelOf(...parts: readonly string[]): string {
  const whole = parts.join('-');
  const label = whole
    .toLowerCase()
    .replace(/[^a-z0-9_]+/g, '-')
    .replace(/^[-_]+|-$/g, '');
  if (label.length <= MAX_LABEL_LENGTH) return label;
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, 8);
  return `${label.slice(0, MAX_LABEL_LENGTH - hash.length - 1)}-${hash}`;
}

/**
 * Reads environment variables. Later sections override earlier ones, and a variable containing a secret is encrypted.
 */
export function readVariables(
  sections: readonly Section[],
  region: string | undefined,
): Pick<PlannedFunction, 'secretEnvironment'> & { readonly environment: Record<string, string> } {
  const plain = new Map(
    region === undefined ? [] : ['AWS_REGION', 'AWS_DEFAULT_REGION'].map((n) => [n, region]),
  );
  const sealed = new Map<string, string>();
  for (const [name, variable] of new Map(sections.flatMap((section) => section.entries()))) {
    const { reading } = variable;
    if (reading.inputs.overridden.has(name)) continue;
    const { value, secret } = reading.traced(() =>
      reading.attempt(() =>
        variable.value === null
          ? variable.refuse('it has no value; write "" for an empty one')
          : variable.text(),
      ),
    );
    if (value === undefined) continue;
    plain.delete(name);
    (secret ? sealed : plain).set(name, value);
  }
  return { environment: Object.fromEntries(plain), secretEnvironment: Object.fromEntries(sealed) };
}

export function readLimits(
  sections: Readonly<Record<'memory' | 'timeout' | 'reserved' | 'provisioned', Section>>,
): FunctionConfig {
  const megabytes = sections.memory.number();
  const reserved = sections.reserved.number();
  if (reserved === 0)
    sections.reserved.refuse(
      '0 disables the function, which is not supported; remove this key to let it run, or remove the function to deploy any others',
    );
  return defined({
    memory_bytes: megabytes === undefined ? undefined : megabytes * 1024 ** 2,
    time_limit_seconds: sections.timeout.number(),
    // Lambda's reserved concurrency limits both durable runs and direct calls, so it maps to two settings.
    max_running: reserved,
    max_instances: reserved === undefined ? undefined : Math.min(reserved, 1000),
    min_instances: sections.provisioned.number(),
  });
}

export function readCron(section: Section): string {
  const expression = section.required();
  try {
    return translateSchedule(expression);
  } catch (error) {
    if (error instanceof ProjectError) section.refuse(error.message);
    throw error;
  }
}

/** Reads a schedule's event, which the file gives either as JSON text or as structured data. */
export function readInput(section: Section): unknown {
  if (typeof section.value !== 'string') return section.json() ?? undefined;
  const json = parseJson(section.required());
  return json.ok ? parseExactly(json.value.text) : section.refuse(`it ${json.error}`);
}

export function routeOf(section: Section, written: string, path: string): Pick<Route, 'method' | 'path'> {
  if (path === DEFAULT_ROUTE) return { method: 'ANY', path };
  const method = /^(?:\*|x-amazon-apigateway-any-method)$/.test(written) ? 'ANY' : written.toUpperCase();
  const known = METHODS.find((each) => each === method) ?? section.refuse(`${written} is not an HTTP method`);
  return { method: known, path: `/${path.replace(/^\/|\/$/g, '')}` };
}

const METHODS: readonly Route['method'][] = [
  'GET',
  'HEAD',
  'POST',
  'PUT',
  'PATCH',
  'DELETE',
  'OPTIONS',
  'ANY',
];

/**
 * Reads CORS settings.
 * @param keys the format's names for origins, methods, headers, exposed headers, credentials and maximum age
 */
export function readCors(
  section: Section,
  keys: readonly [string, string, string, string, string, string],
): Cors {
  const [origins, methods, headers, exposed, credentials, maxAge] = keys;
  return defined({
    allowOrigins: readCorsList(section.get(origins)),
    allowMethods: readCorsList(section.get(methods)),
    allowHeaders: readCorsList(section.get(headers)),
    exposeHeaders: readCorsList(section.get(exposed)),
    allowCredentials: section.get(credentials).flag(),
    maxAgeSeconds: readCorsList(section.get(maxAge))?.map(Number)[0],
  });
}

/** Parses a CORS list. REST APIs write it as a header value: in single quotes, and separated by commas. */
export const readCorsList = (section: Section): string[] | undefined =>
  section.texts()?.flatMap((text) =>
    text
      .replace(/^'(.*)'$/s, '$1')
      .trim()
      .split(/\s*,\s*/),
  );

/** Combines a file's functions into one plan, which serves all of the file's APIs under one host name. */
export function assemble(name: string, units: readonly Unit[], reading: Reading): ProjectPlan {
  const planned = units.flatMap((unit) => unit.routes);
  const apis = planned.map((route) => route.api);
  const cors = apis[0]?.cors;
  const isShared = apis.every((api) => isDeepStrictEqual(api.cors, cors));
  for (const api of isShared ? [] : apis.filter((each) => each.cors))
    reading.report(
      `${api.path} (CORS)`,
      "the project's APIs differ in CORS, so only preflight requests are answered; functions must send the headers",
    );
  const { routes: guarded, authorizers } = nameAuthorizers(planned);
  const routes = guarded.map(({ api, ...route }) => ({
    ...route,
    ...(!isShared && defined({ preflight: api.cors })),
  }));
  const types = [...new Set(apis.flatMap((api) => api.binaryMediaTypes ?? []))];
  const stage = apis.find((api) => api.stage)?.stage;
  for (const { api, payload } of planned)
    if (payload === '1.0' && (api.stage ?? stage) !== stage)
      reading.report(`${api.path} (stage)`, `a project has one stage, so requestContext.stage is ${stage}`);
  const shared = defined({
    cors: isShared ? cors : undefined,
    stage,
    stageVariables: mergeStageVariables(apis, reading),
    binaryMediaTypes: types.length === 0 ? undefined : types,
    authorizers: authorizers.length === 0 ? undefined : authorizers,
  });
  const sources = units.flatMap((unit) => unit.sources ?? []);
  return {
    name,
    ...(sources.length > 0 && { sources }),
    functions: units.map((unit) => unit.planned),
    schedules: units.flatMap((unit) => unit.schedules),
    http: routes.length === 0 ? null : { routes, ...shared },
  };
}

/** A variable to which two APIs give different values is left out, so that no function gets another API's value. */
function mergeStageVariables(apis: readonly Api[], reading: Reading): Record<string, string> | undefined {
  const written = apis.flatMap(({ path, variables = {} }) =>
    Object.entries(variables).map(([name, value]) => ({ path, name, value })),
  );
  const merged = new Map<string, string>();
  for (const [name, uses] of Map.groupBy(written, (each) => each.name))
    for (const { path, value } of uses)
      if (uses.every((other) => other.value === value)) merged.set(name, value);
      else
        reading.report(
          `${path} (stage variable ${name})`,
          'not set, because the APIs give it different values and a project has one set; if a function reads it, rename it',
        );
  return merged.size === 0 ? undefined : Object.fromEntries(merged);
}
