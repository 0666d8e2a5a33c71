/**
 * The not-found and conflict errors of Lambda's API, with parameters as boto3 takes them. A unit test sends each case
 * to the service, and test/external/lambda-errors.test.ts compares the table with botocore's service model.
 */
import { codeOf, ROLE, RUNTIME } from './managed-function.ts';

export type Parameters = Readonly<Record<string, unknown>>;
export type Request = readonly [operation: string, parameters: Parameters];
export type ErrorCase = readonly [...Request, outcome: string];

export const MISSING = '404 ResourceNotFound';
export const CONFLICT = '409 ResourceConflict';
export const STALE = '412 PreconditionFailed';

export const zipOf = (edition: string) => ({ $zip: { 'app.py': codeOf(edition) } });
export const NEW_FUNCTION = {
  Role: ROLE,
  Runtime: RUNTIME,
  Handler: 'app.handler',
  Timeout: 120,
  Code: { ZipFile: zipOf('a') },
};
export const PERMISSION = {
  StatementId: 'all',
  Principal: '*',
  Action: 'lambda:InvokeFunctionUrl',
  FunctionUrlAuthType: 'NONE',
};

/**
 * The state that the cases expect, besides a plain program named `plain`. The function `f` has the published version 1
 * and an unpublished $LATEST. The function and its alias `live` have a URL and a policy, and its alias `bare` has not.
 * A request without a function name is for `f`.
 */
export const SET_UP: readonly Request[] = [
  ['CreateFunction', { ...NEW_FUNCTION, Publish: true }],
  ['UpdateFunctionConfiguration', { Description: 'unpublished' }],
  ['CreateAlias', { Name: 'live', FunctionVersion: '1' }],
  ['CreateAlias', { Name: 'bare', FunctionVersion: '1' }],
  ['CreateFunctionUrlConfig', { AuthType: 'NONE' }],
  ['CreateFunctionUrlConfig', { AuthType: 'NONE', Qualifier: 'live' }],
  ['AddPermission', PERMISSION],
  ['AddPermission', { ...PERMISSION, Qualifier: 'live' }],
];

/** Parameters with which each operation would succeed, but for the change that a case makes. */
const VALID: Readonly<Record<string, Parameters>> = {
  UpdateFunctionCode: { ZipFile: zipOf('b') },
  UpdateFunctionConfiguration: { Description: 'changed' },
  CreateAlias: { Name: 'new', FunctionVersion: '1' },
  GetAlias: { Name: 'live' },
  UpdateAlias: { Name: 'live', FunctionVersion: '1' },
  DeleteAlias: { Name: 'live' },
  PutFunctionConcurrency: { ReservedConcurrentExecutions: 1 },
  CreateFunctionUrlConfig: { AuthType: 'NONE' },
  UpdateFunctionUrlConfig: { AuthType: 'AWS_IAM' },
  AddPermission: { ...PERMISSION, StatementId: 'new' },
  RemovePermission: { StatementId: 'all' },
  PutFunctionEventInvokeConfig: { MaximumRetryAttempts: 1 },
  UpdateFunctionEventInvokeConfig: { MaximumRetryAttempts: 1 },
  TagResource: { Tags: { a: 'b' } },
  UntagResource: { TagKeys: ['a'] },
};

/** Completes a request's parameters. The operations on tags take the function's ARN. */
export function parametersOf([operation, given]: Request | ErrorCase): Parameters {
  if ('UUID' in given) return given;
  const { FunctionName = 'f', ...others } = { ...VALID[operation], ...given };
  if (!/tag/i.test(operation)) return { FunctionName, ...others };
  return { Resource: `arn:aws:lambda:eu-west-1:000000000000:function:${FunctionName}`, ...others };
}

const READS = `GetFunction GetFunctionConfiguration ListVersionsByFunction GetAlias ListAliases GetFunctionConcurrency
  GetFunctionUrlConfig ListFunctionUrlConfigs GetPolicy ListTags GetFunctionCodeSigningConfig GetFunctionEventInvokeConfig
  ListFunctionEventInvokeConfigs`;
const CHANGES = `UpdateFunctionCode UpdateFunctionConfiguration DeleteFunction PublishVersion CreateAlias UpdateAlias
  DeleteAlias PutFunctionConcurrency DeleteFunctionConcurrency CreateFunctionUrlConfig UpdateFunctionUrlConfig
  DeleteFunctionUrlConfig AddPermission RemovePermission TagResource UntagResource PutFunctionEventInvokeConfig
  UpdateFunctionEventInvokeConfig DeleteFunctionEventInvokeConfig`;
const CALLS = 'Invoke InvokeWithResponseStream';
const ON_VERSION = `GetFunction GetFunctionConfiguration ${CALLS}`;
const ON_URL = 'GetFunctionUrlConfig UpdateFunctionUrlConfig DeleteFunctionUrlConfig';
const ON_POLICY = 'GetPolicy RemovePermission';
const canary = (version: number) => ({ RoutingConfig: { AdditionalVersionWeights: { [version]: 0.5 } } });

const TABLE: readonly (readonly [operations: string, parameters: Parameters, outcome: string])[] = [
  [`${READS} ${CHANGES} ${CALLS}`, { FunctionName: 'none' }, MISSING],
  ['DeleteFunction', { FunctionName: 'none', Qualifier: '1' }, MISSING],
  ['UpdateFunctionCode', { FunctionName: 'none', DryRun: true }, MISSING],
  // Version 9 does not exist, and 2 is the number that $LATEST will get.
  ...[9, 2].flatMap((version) => [
    [
      `${ON_VERSION} DeleteFunction AddPermission ${ON_POLICY}`,
      { Qualifier: `${version}` },
      MISSING,
    ] as const,
    ['CreateAlias UpdateAlias', { FunctionVersion: `${version}` }, MISSING] as const,
    ['CreateAlias UpdateAlias', canary(version), MISSING] as const,
  ]),
  [
    `${ON_VERSION} CreateFunctionUrlConfig ${ON_URL} AddPermission ${ON_POLICY}`,
    { Qualifier: 'Live' },
    MISSING,
  ],
  ['GetAlias UpdateAlias', { Name: 'Live' }, MISSING],
  ['UpdateAlias', { Name: 'none', RevisionId: 'old' }, MISSING],
  [`${ON_URL} ${ON_POLICY}`, { Qualifier: 'bare' }, MISSING],
  [ON_POLICY, { Qualifier: '1' }, MISSING],
  ['RemovePermission', { StatementId: 'none' }, MISSING],
  [
    'GetEventSourceMapping UpdateEventSourceMapping DeleteEventSourceMapping',
    { UUID: '00000000-0000-0000-0000-000000000000' },
    MISSING,
  ],

  ['CreateFunction', NEW_FUNCTION, CONFLICT],
  ['CreateFunction', { ...NEW_FUNCTION, FunctionName: 'plain' }, CONFLICT],
  ['CreateAlias', { Name: 'live' }, CONFLICT],
  ['CreateFunctionUrlConfig', {}, CONFLICT],
  ['CreateFunctionUrlConfig', { Qualifier: 'live' }, CONFLICT],
  ['AddPermission', { StatementId: 'all' }, CONFLICT],
  ['AddPermission', { StatementId: 'all', Qualifier: 'live' }, CONFLICT],
  ['DeleteFunction', { Qualifier: '1' }, CONFLICT],
  [`${CHANGES} ${CALLS}`, { FunctionName: 'plain' }, CONFLICT],

  ['UpdateFunctionCode UpdateFunctionConfiguration PublishVersion UpdateAlias', { RevisionId: 'old' }, STALE],
  ['UpdateFunctionCode', { RevisionId: 'old', DryRun: true }, STALE],
  ['AddPermission RemovePermission', { RevisionId: 'old' }, STALE],
  ['AddPermission RemovePermission', { RevisionId: 'old', Qualifier: 'live' }, STALE],

  // Lambda accepts these, although their object is missing.
  ['DeleteAlias', { Name: 'none' }, '204'],
  ['UntagResource', { TagKeys: ['none'] }, '204'],
  ['DeleteFunctionConcurrency', {}, '204'],
];

export const ERROR_CASES: readonly ErrorCase[] = TABLE.flatMap(([operations, parameters, outcome]) =>
  operations.split(/\s+/).map((operation) => [operation, parameters, outcome] as const),
);
