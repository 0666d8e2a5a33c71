/** Formats a plan for `--dry-run`. The values of secret variables are never shown. */

import type { ProjectRequest } from '../../../client/index.ts';
import { describeAccess, describeAuthorizer } from '../../../node/api/ui/shared/routes.ts';
import { toAuthorizerFields } from '../../../protocols/schema/authorizer.ts';
import { toCorsFields } from '../../../protocols/schema/cors.ts';
import { describeBroker } from '../../../protocols/schema/event-source-fields.ts';
import { routeKeyOf } from '../../../protocols/schema/route-set.ts';
import { formatPairs, type Pair, wrap } from '../../table.ts';
import { defined, type PlannedFunction, type ProjectPlan, referenceTo } from '../reading/plan.ts';
import type { Finding } from '../reading/reading.ts';

/** Returns the plan's routes, schedules and event sources as REST request fields. */
export function eventFieldsOf({ http, schedules, sources }: ProjectPlan) {
  const routes = http?.routes.map(({ functionName, preflight, scopes, ...route }) => ({
    ...route,
    function_name: functionName,
    ...defined({ preflight: preflight && toCorsFields(preflight), scopes: scopes && [...scopes] }),
  }));
  const shared = defined({
    cors: http?.cors && toCorsFields(http.cors),
    stage: http?.stage,
    stage_variables: http?.stageVariables,
    binary_media_types: http?.binaryMediaTypes && [...http.binaryMediaTypes],
    authorizers: http?.authorizers?.map(toAuthorizerFields),
  });
  return {
    ...(routes && { http: { routes, ...shared } }),
    ...(sources && { event_sources: sources as ProjectRequest['event_sources'] }),
    schedules: schedules.map(({ functionName, command, ...schedule }) => ({
      ...schedule,
      ...(command && { command: [...command] }),
      function_name: functionName,
    })),
  };
}

export const planAsJson = (plan: ProjectPlan) => ({
  name: plan.name,
  functions: plan.functions.map(({ name, alias, code, config, secretEnvironment }) => ({
    name,
    alias,
    path: code.type === 'path' ? code.path : null,
    ...('recipe' in code && { built_with: code.recipe.title }),
    layers: code.layers.map(({ path }) => path),
    ...config,
    secret_environment: Object.keys(secretEnvironment),
  })),
  ...eventFieldsOf(plan),
});

export const describePlan = (plan: ProjectPlan): readonly string[] => [
  `Project ${plan.name}`,
  ...plan.functions.flatMap((each) => [
    '',
    `Function ${each.name}`,
    ...formatPairs(pairsOf(each, plan)).map((line) => `  ${line}`),
  ]),
  ...(plan.http?.authorizers ?? []).flatMap((each) => [
    '',
    ...wrap(`Authorizer ${each.name}: ${describeAuthorizer(toAuthorizerFields(each))}`),
  ]),
];

function pairsOf(planned: PlannedFunction, { http, schedules, sources = [] }: ProjectPlan): Pair[] {
  const { code, alias, config, secretEnvironment } = planned;
  const { environment = {}, ...settings } = config;
  const isOwn = ({ functionName }: { readonly functionName: string }) =>
    functionName === referenceTo(planned);
  return [
    ['code', code.type === 'path' ? code.path : code.type],
    ...('recipe' in code ? [['built with', code.recipe.title] satisfies Pair] : []),
    ...code.layers.map(({ path }): Pair => ['layer', path]),
    ...Object.entries({ ...settings, ...defined({ alias }) }).map(
      ([key, value]): Pair => [key, typeof value === 'string' ? value : JSON.stringify(value)],
    ),
    ...Object.entries(environment).map(([name, value]): Pair => ['variable', `${name}=${value}`]),
    ...Object.keys(secretEnvironment).map((name): Pair => ['variable', `${name} (sealed)`]),
    ...(http?.routes ?? []).filter(isOwn).map((route): Pair => {
      const cors = (route.preflight ?? http?.cors) ? ', CORS' : '';
      return ['route', `${routeKeyOf(route)} (${describeAccess(route)}, payload ${route.payload}${cors})`];
    }),
    ...sources
      .filter((source) => source.function_name === referenceTo(planned))
      .map(
        (source): Pair => [
          'trigger',
          `${source.name}: ${describeBroker(source)}${source.paused ? ', paused' : ''}`,
        ],
      ),
    ...schedules
      .filter(isOwn)
      .map(
        ({ name, cron, timezone, paused, command }): Pair => [
          'schedule',
          `${name}: ${cron} ${timezone}${command ? `, runs ${command.join(' ')}` : ''}${paused ? ', paused' : ''}`,
        ],
      ),
  ];
}

export const openEndpointsOf = ({ http, functions }: ProjectPlan): string[] => [
  ...(http?.routes ?? []).flatMap((route) =>
    route.access === 'public' || route.authorizer
      ? `${routeKeyOf(route)} (${route.authorizer ?? 'public'})`
      : [],
  ),
  ...functions.flatMap(({ name, config }) => (config.url === 'public' ? `the URL of ${name}` : [])),
];

export const warningsIn = (findings: readonly Finding[]): string[] =>
  findings.flatMap(({ path, effect, warning }) => (warning ? `${path}: ${effect}` : []));

/** Formats the findings other than warnings, grouping the file locations that have the same effect. */
export const describeFindings = (findings: readonly Finding[]): readonly string[] =>
  [
    ...Map.groupBy(
      findings.filter(({ warning }) => !warning),
      ({ effect }) => effect,
    ),
  ].flatMap(([effect, places]) => [
    ...places.map(({ path }) => `  ${path}`),
    ...wrap(effect, 74).map((line) => `      ${line}`),
  ]);
