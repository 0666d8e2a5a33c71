/** Random SAM templates, and an independent reading of what SAM's translator makes of them. */
import * as fc from 'fast-check';

// biome-ignore lint/suspicious/noExplicitAny: CloudFormation resources have no types here.
export type Json = any;

const pick = (...values: unknown[]) => fc.constantFrom(...values);
const some = (fields: Record<string, fc.Arbitrary<unknown>>, requiredKeys: string[] = []) =>
  fc.record(fields, { requiredKeys, noNullPrototype: true }) as fc.Arbitrary<Json>;

const POOL = { Pool: { UserPoolArn: 'arn:aws:cognito-idp:us-east-1:000000000000:userpool/x' } };
const condition = pick('Always', 'Always', 'Never');

const settings = (owner: string) => ({
  Timeout: pick(3, 9),
  MemorySize: pick(128, 256),
  AutoPublishAlias: pick('live'),
  Environment: some({ Variables: some({ A: pick(owner), [owner]: pick('1') }) }, ['Variables']),
  FunctionUrlConfig: some({ AuthType: pick('NONE', 'AWS_IAM') }, ['AuthType']),
  ReservedConcurrentExecutions: pick(2, 5),
});

const restAuth = some({
  DefaultAuthorizer: pick('Pool', 'AWS_IAM'),
  ApiKeyRequired: pick(true, false),
  AddDefaultAuthorizerToCorsPreflight: pick(true, false),
  AddApiKeyRequiredToCorsPreflight: pick(true, false),
}).map((auth) => ({ ...auth, Authorizers: POOL }));

const eventsOf = (id: string) => {
  const method = pick('get', 'post', 'any', 'options');
  const restEvent = (Path: string, more: object) =>
    some(
      {
        Method: method,
        Auth: pick(
          { Authorizer: 'NONE' },
          { Authorizer: 'NONE', OverrideApiAuth: true },
          { Authorizer: 'AWS_IAM', OverrideApiAuth: true },
          { ApiKeyRequired: true, OverrideApiAuth: true },
          { ApiKeyRequired: false },
        ),
      },
      ['Method'],
    ).map((properties) => ({ Type: 'Api', Properties: { ...properties, Path, ...more } }));
  return some({
    Implicit: restEvent(`/${id}/implicit`, {}),
    Rest: restEvent(`/${id}/{key}`, { RestApiId: { Ref: 'Rest' } }),
    Http: some(
      {
        Method: method,
        PayloadFormatVersion: pick('1.0', '2.0'),
        Auth: pick({ Authorizer: 'NONE' }, { Authorizer: 'AWS_IAM' }),
      },
      ['Method'],
    ).map((properties) => ({
      Type: 'HttpApi',
      Properties: { ...properties, Path: `/${id}/http`, ApiId: { Ref: 'Http' } },
    })),
    Tick: some({ Enabled: pick(true, false), Input: pick('{"a": 1}') }).map((properties) => ({
      Type: 'Schedule',
      Properties: { ...properties, Schedule: 'rate(5 minutes)' },
    })),
    Timer: some({ State: pick('ENABLED', 'DISABLED'), Input: pick('[]') }).map((properties) => ({
      Type: 'ScheduleV2',
      Properties: { ...properties, ScheduleExpression: 'rate(2 days)' },
    })),
  });
};

const functionOf = (id: string) =>
  some(
    {
      Properties: some({ ...settings('own'), Events: eventsOf(id) }, ['Events']).map((properties) => ({
        ...properties,
        Handler: 'index.handler',
        Runtime: 'python3.13',
        InlineCode: `# ${id}`,
      })),
      IgnoreGlobals: pick('*', ['Environment'], ['Timeout']),
      ...(id === 'B' && { Condition: condition }),
    },
    ['Properties'],
  ).map((resource) => ({ ...resource, Type: 'AWS::Serverless::Function' }));

/** A definition with the route of each `Rest` event, and one more. Any of them may have security of its own. */
function definitionFor(functions: Json, security: Json) {
  const operation = (id: string) => ({
    ...(security && { security }),
    'x-amazon-apigateway-integration': {
      type: 'aws_proxy',
      httpMethod: 'POST',
      uri: {
        'Fn::Sub': `arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/\${${id}.Arn}/invocations`,
      },
    },
  });
  const { Method, Path } = functions.A.Properties.Events.Rest?.Properties ?? {};
  const key = Method === 'any' ? 'x-amazon-apigateway-any-method' : Method;
  return {
    swagger: '2.0',
    paths: { '/own': { put: operation('A') }, ...(Path && { [Path]: { [key]: operation('A') } }) },
  };
}

export const samTemplates: fc.Arbitrary<Json> = fc
  .record({
    globals: some(settings('global'), ['Environment', 'Timeout']),
    globalApi: some({ Auth: restAuth }),
    functions: some({ A: functionOf('A'), B: functionOf('B') }, ['A', 'B']),
    rest: some({ Auth: restAuth, MergeDefinitions: pick(true, false), Variables: pick({ a: 'b' }) }),
    restAttributes: some({ Condition: condition, IgnoreGlobals: pick('*') }),
    definition: some({ security: pick([{ api_key: [] }], [{ NONE: [] }]) }).chain((each) => pick(each, null)),
    httpAuth: some({ DefaultAuthorizer: pick('AWS_IAM') }),
    httpAttributes: some({ Condition: condition }),
  })
  .map(
    ({
      globals,
      globalApi,
      functions,
      rest,
      restAttributes,
      definition,
      httpAuth,
      httpAttributes,
    }: Json) => ({
      Transform: 'AWS::Serverless-2016-10-31',
      Conditions: { Always: { 'Fn::Equals': ['a', 'a'] }, Never: { 'Fn::Equals': ['a', 'b'] } },
      Globals: { Function: globals, ...(globalApi.Auth && { Api: globalApi }) },
      Resources: {
        ...functions,
        Rest: {
          Type: 'AWS::Serverless::Api',
          ...restAttributes,
          Properties: {
            StageName: 'v1',
            ...rest,
            ...(definition && { DefinitionBody: definitionFor(functions, definition.security) }),
          },
        },
        Http: {
          Type: 'AWS::Serverless::HttpApi',
          ...httpAttributes,
          Properties: { Auth: { ...httpAuth, EnableIamAuthorizer: true } },
        },
      },
    }),
  )
  .filter((template) => !isKnownDifference(template));

function isKnownDifference({ Globals, Resources: { A, B, Rest } }: Json): boolean {
  const { MergeDefinitions, DefinitionBody, Auth } = Rest.Properties;
  const events = [A, B]
    .flatMap(({ Properties }) => Object.values<Json>(Properties.Events))
    .map((each) => each.Properties);
  const hasSecurity = DefinitionBody?.paths['/own'].put.security !== undefined;
  // The translator loses these routes: it merges into no definition, or writes a method that OpenAPI does not have.
  const isLost =
    MergeDefinitions &&
    (!DefinitionBody || events.some(({ RestApiId, Method }) => RestApiId && Method === 'any'));
  // One setting protects the route and another opens it. The translator opens it, and fsched keeps it protected.
  const isContradictory =
    (MergeDefinitions && hasSecurity) ||
    ([Auth, Globals.Api?.Auth].some((each) => each?.AddApiKeyRequiredToCorsPreflight === false) &&
      events.some((each) => each.Method === 'options' && (hasSecurity || each.Auth?.ApiKeyRequired)));
  return isLost || isContradictory;
}

/** Evaluates the conditions of a translated template, and returns the resources that CloudFormation would create. */
function created({ Conditions = {}, Resources }: Json): Record<string, Json> {
  const holds = (test: Json): boolean => {
    if (typeof test === 'string') return holds(Conditions[test]);
    if (test['Fn::Or']) return test['Fn::Or'].some(holds);
    return test.Condition ? holds(test.Condition) : test['Fn::Equals'][0] === test['Fn::Equals'][1];
  };
  const resolve = (value: Json): Json => {
    if (value === null || typeof value !== 'object') return value;
    if (Array.isArray(value)) return value.map(resolve);
    if (value['Fn::If']) return resolve(value['Fn::If'][holds(value['Fn::If'][0]) ? 1 : 2]);
    if (value.Ref === 'AWS::NoValue') return undefined;
    const entries = Object.entries(value).map(([key, each]) => [key, resolve(each)]);
    return Object.fromEntries(entries.filter(([, each]) => each !== undefined));
  };
  return resolve(
    Object.fromEntries(
      Object.entries<Json>(Resources).filter(([, { Condition }]) => !Condition || holds(Condition)),
    ),
  );
}

/** The functions, routes and schedules of a translated template, in the form of `summaryOf`. */
export function expectedOf(translated: Json) {
  const resources = created(translated);
  const ofType = (type: RegExp): [string, Json][] =>
    Object.entries(resources).flatMap(([id, { Type, Properties }]) =>
      type.test(Type) ? [[id, Properties]] : [],
    );
  const targetOf = (value: Json): string => {
    const [, id = ''] = /(?:"Ref":"|"Fn::GetAtt":\["|functions\/\$\{)(\w+)/.exec(JSON.stringify(value)) ?? [];
    const { Type, Properties } = resources[id];
    return Type === 'AWS::Lambda::Alias'
      ? `${targetOf(Properties.FunctionName)}@${Properties.Name}`
      : `shop-${id.toLowerCase()}`;
  };
  const functions = ofType(/Lambda::Function/).map(([id, properties]) => {
    const name = `shop-${id.toLowerCase()}`;
    const [, url] =
      ofType(/Lambda::Url/).find(([, each]) => targetOf(each.TargetFunctionArn).split('@')[0] === name) ?? [];
    const [, alias] = ofType(/Lambda::Alias/).find(([, each]) => targetOf(each.FunctionName) === name) ?? [];
    const variables = Object.entries(properties.Environment?.Variables ?? {});
    return {
      name,
      alias: alias?.Name,
      code: properties.Code.ZipFile,
      handler: properties.Handler,
      runtime: properties.Runtime,
      timeout: properties.Timeout,
      megabytes: properties.MemorySize,
      reserved: properties.ReservedConcurrentExecutions,
      environment: Object.fromEntries(variables.map(([key, value]) => [key, String(value)])),
      url: url && `${url.AuthType === 'NONE' ? 'public' : 'token'} ${targetOf(url.TargetFunctionArn)}`,
    };
  });
  const routes = ofType(/::(?:RestApi|Api)$/).flatMap(([, { Body }]) =>
    Object.entries<Json>(Body.paths).flatMap(([path, methods]) =>
      Object.entries<Json>(methods)
        .filter(([, operation]) => 'x-amazon-apigateway-integration' in operation)
        .map(([method, { security = [], 'x-amazon-apigateway-integration': integration }]) =>
          [
            method.replace(/.*any.*/, 'any').toUpperCase(),
            // The translator keeps a final slash, and fsched's routes have none.
            path.replace(/(.)\/$/, '$1'),
            targetOf(integration.uri),
            integration.payloadFormatVersion ?? '1.0',
            security.every((scheme: Json) => 'NONE' in scheme || 'api_key_false' in scheme)
              ? 'public'
              : 'token',
          ].join(' '),
        ),
    ),
  );
  const schedules = ofType(/Events::Rule|Scheduler::Schedule/).map(
    ([, { ScheduleExpression, State, Targets, Target = Targets[0] }]) =>
      JSON.stringify([
        targetOf(Target.Arn),
        ScheduleExpression,
        State === 'DISABLED',
        Target.Input && JSON.parse(Target.Input),
      ]),
  );
  return { functions: functions.sort(byName), routes: routes.sort(), schedules: schedules.sort() };
}

const byName = (one: Json, other: Json): number => one.name.localeCompare(other.name);

export const summaryOf = ({ functions, http, schedules }: Json) => ({
  functions: functions
    .map(({ name, alias, code, config }: Json) => ({
      name,
      alias,
      code: code.text,
      handler: config.handler,
      runtime: config.runtime,
      timeout: config.time_limit_seconds,
      megabytes: config.memory_bytes && config.memory_bytes / 2 ** 20,
      reserved: config.max_running,
      environment: config.environment,
      url: config.url && `${config.url} ${name}${config.url_alias ? `@${config.url_alias}` : ''}`,
    }))
    .sort(byName),
  routes: (http?.routes ?? [])
    .map(({ method, path, functionName, payload, access }: Json) =>
      [method, path, functionName, payload, access].join(' '),
    )
    .sort(),
  schedules: schedules
    .map(({ functionName, cron, paused, event }: Json) => JSON.stringify([functionName, cron, paused, event]))
    .sort(),
});
