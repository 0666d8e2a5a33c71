/** What fsched does with each key of serverless.yml, in versions 3 and 4 of the framework. */
import { EFFECTS, UNSUPPORTED } from '../aws/lambda-parts.ts';
import {
  all,
  byValue,
  keys,
  listed,
  NO_EFFECT,
  refused,
  type Table,
  TRANSLATED,
  type Verdict,
  warned,
} from '../reading/verdicts.ts';
import type { GeneratedKind } from './generated.ts';
import {
  BUNDLE,
  DOTENV,
  ESBUILD,
  ESBUILD_FUNCTION_SETTINGS,
  PYTHON_FUNCTION_SETTINGS,
  PYTHON_REQUIREMENTS,
  unless,
} from './plugin-verdicts.ts';
import { PACKAGE_FIRST } from './script.ts';
import type { Service } from './service.ts';

/** The reader takes the key only if a variable or a reference needs it, and it has no effect otherwise. */
const REFERENCED = NO_EFFECT;
/** The key restricts access. routes.ts applies or lists it if it protects a route, and it has no effect otherwise. */
const RESTRICTION = NO_EFFECT;

const ROLE = listed(EFFECTS.role);
const NOT_CREATED = listed(EFFECTS.resource);
const NOT_APPLIED = listed('not applied');
const NOT_RETRIED = listed(EFFECTS.retryPolicy);
const LOGS = listed('the nodes retain the logs; see "fsched logs"');
const TRACING = unless(
  ({ value }) => value === false,
  listed('X-Ray is not available; fsched exports OpenTelemetry'),
);
const ENCRYPTION = listed(
  "variables are not encrypted with this key; use --secret-env for the cluster's own",
);
const MOUNT = refused(UNSUPPORTED.mount);
const TENANCY = refused(UNSUPPORTED.tenancy);
const TRANSFORMED = refused('the event of a schedule cannot be transformed; give it as "input"');

const CORS = keys(
  all(
    TRANSLATED,
    'allowedOrigins allowedMethods allowedHeaders exposedResponseHeaders allowCredentials maxAge',
  ),
);
const PATTERNS = all(TRANSLATED, 'artifact individually patterns include exclude');

const SCHEDULE: Table = {
  ...all(TRANSLATED, 'enabled timezone'),
  // The input is passed on whole, whatever its keys.
  input: keys({}, NO_EFFECT),
  ...all(NO_EFFECT, 'name description'),
  ...all(TRANSFORMED, 'inputPath inputTransformer'),
};

const BATCHING = {
  ...all(TRANSLATED, 'batchSize enabled maximumBatchingWindow filterPatterns'),
  provisionedPollers: NO_EFFECT,
};

const EVENT = keys({
  http: keys({
    ...all(TRANSLATED, 'method path integration async'),
    ...all(RESTRICTION, 'authorizer private'),
    cors: keys({
      ...all(TRANSLATED, 'origin origins methods headers exposedResponseHeaders allowCredentials maxAge'),
      cacheControl: NOT_APPLIED,
    }),
    request: listed('requests are not validated before they reach the function'),
    ...all(NOT_APPLIED, 'response timeoutInMillis'),
    ...all(NO_EFFECT, 'operationId connectionId connectionType'),
  }),
  httpApi: keys({ ...all(TRANSLATED, 'method path'), authorizer: RESTRICTION }),
  schedule: keys({ ...SCHEDULE, rate: TRANSLATED, method: NO_EFFECT }),
  eventBridge: keys({
    ...SCHEDULE,
    schedule: TRANSLATED,
    eventBus: NO_EFFECT,
    pattern: listed(EFFECTS.event),
    ...all(NOT_RETRIED, 'retryPolicy deadLetterQueueArn'),
  }),
  sqs: keys({ ...BATCHING, ...all(TRANSLATED, 'arn functionResponseType maximumConcurrency') }),
  kafka: keys({
    ...BATCHING,
    ...all(TRANSLATED, 'bootstrapServers topic consumerGroupId startingPosition'),
    // The reader translates which of these keys exist.
    accessConfigurations: keys(
      all(
        listed(EFFECTS.brokerAccess),
        `vpcSubnet vpcSecurityGroup saslPlainAuth saslScram256Auth saslScram512Auth clientCertificateTlsAuth
         serverRootCaCertificate`,
      ),
    ),
    startingPositionTimestamp: TRANSLATED,
  }),
  rabbitmq: listed(EFFECTS.queue),
  ...all(
    listed(EFFECTS.event),
    `msk s3 sns stream websocket activemq alb alexaSkill alexaSmartHome iot iotFleetProvisioning
      cloudwatchEvent cloudwatchLog cognitoUserPool cloudFront`,
  ),
});

/** The keys that a function and the provider both have. */
const SHARED: Table = {
  ...all(TRANSLATED, 'runtime memorySize timeout environment layers'),
  role: ROLE,
  architecture: listed(EFFECTS.architecture),
  vpc: listed(EFFECTS.vpc),
  tracing: TRACING,
  kmsKeyArn: ENCRYPTION,
  ...all(LOGS, 'logRetentionInDays logDataProtectionPolicy'),
  ...all(NOT_APPLIED, 'tags runtimeManagement'),
  build: NO_EFFECT,
};

const FUNCTION: Table = {
  ...SHARED,
  ...all(TRANSLATED, 'name handler condition reservedConcurrency'),
  provisionedConcurrency: keys({ executions: TRANSLATED, alias: NOT_CREATED }),
  image: keys({ ...all(TRANSLATED, 'uri command entryPoint workingDirectory'), name: REFERENCED }),
  package: keys(PATTERNS),
  // A function URL streams the response whenever the function does, whatever the `invokeMode`.
  url: keys({ authorizer: TRANSLATED, cors: CORS, invokeMode: NO_EFFECT }),
  httpApi: keys({ payload: TRANSLATED }),
  events: EVENT,
  ...all(NO_EFFECT, 'description dependsOn versionFunction'),
  ...all(TRANSLATED, 'onError maximumEventAge maximumRetryAttempts'),
  destinations: keys(all(keys({ arn: NO_EFFECT, type: NO_EFFECT }), 'onSuccess onFailure')),
  ...all(ROLE, 'iam iamRoleStatements'),
  awsKmsKeyArn: ENCRYPTION,
  disableLogs: LOGS,
  ephemeralStorageSize: listed("the nodes' disk limit applies"),
  ...all(NOT_APPLIED, 'snapStart recursiveLoop capacityProvider'),
  fileSystemConfig: MOUNT,
  durableConfig: warned(UNSUPPORTED.durable),
  tenancy: TENANCY,
};

const PROVIDER = keys({
  ...SHARED,
  name: TRANSLATED,
  ...all(REFERENCED, 'stage region stackName stackParameters ecr resolver'),
  ...all(RESTRICTION, 'endpointType resourcePolicy vpcEndpointIds'),
  httpApi: keys({
    payload: TRANSLATED,
    cors: CORS,
    ...all(RESTRICTION, 'id disableDefaultEndpoint'),
    authorizers: RESTRICTION,
    ...all(NO_EFFECT, 'name shouldStartNameWithService useProviderTags'),
    metrics: NOT_APPLIED,
  }),
  apiGateway: keys({
    ...all(TRANSLATED, 'binaryMediaTypes stage'),
    ...all(RESTRICTION, 'resourcePolicy restApiId disableDefaultEndpoint'),
    endpoint: keys({ disable: RESTRICTION, ...all(NOT_APPLIED, 'accessMode securityPolicy') }),
    ...all(
      NO_EFFECT,
      'description shouldStartNameWithService restApiRootResourceId restApiResources websocketApiId',
    ),
    ...all(NOT_CREATED, 'apiKeys usagePlan'),
    ...all(NOT_APPLIED, 'apiKeySourceType metrics minimumCompressionSize request timeoutInMillis'),
  }),
  ...all(ROLE, 'iam iamRoleStatements iamManagedPolicies rolePermissionsBoundary'),
  logs: LOGS,
  ...all(NOT_CREATED, 'apiKeys usagePlan alb cloudFront s3 websocket domain domains capacityProviders'),
  ...all(
    NO_EFFECT,
    `profile apiName cfnRole deploymentBucket deploymentPrefix deploymentMethod enableLegacyDeploymentBucket
    disableRollback rollbackConfiguration notificationArns stackPolicy stackTags lambdaHashingVersion versionFunctions
    eventBridge kinesis websocketsApiName websocketsApiRouteSelectionExpression websocketsDescription`,
  ),
});

const LAYER = keys({
  path: REFERENCED,
  package: keys(all(REFERENCED, 'artifact patterns include exclude')),
  ...all(
    NO_EFFECT,
    'name description licenseInfo retain allowedAccounts compatibleRuntimes compatibleArchitectures',
  ),
});

const OVERRIDDEN = warned(`this change to a generated resource is not applied; ${PACKAGE_FIRST}`);
const override = (properties: Table, others = OVERRIDDEN): Verdict =>
  keys({
    Condition: TRANSLATED,
    Properties: keys(properties, others),
    ...all(
      NO_EFFECT,
      'Type DependsOn Metadata CreationPolicy DeletionPolicy UpdatePolicy UpdateReplacePolicy',
    ),
  });

/** The verdicts for an entry of `Resources` or `extensions` that has the id of a generated resource. */
const OVERRIDES: Readonly<Record<GeneratedKind, Verdict>> = {
  function: override({
    ...all(TRANSLATED, 'FunctionName Handler Runtime MemorySize Timeout ReservedConcurrentExecutions'),
    Environment: keys({ Variables: TRANSLATED }),
    Description: NO_EFFECT,
    Role: ROLE,
    Architectures: listed(EFFECTS.architecture),
    VpcConfig: listed(EFFECTS.vpc),
    TracingConfig: TRACING,
    KmsKeyArn: ENCRYPTION,
    LoggingConfig: LOGS,
    DeadLetterConfig: keys({ TargetArn: NO_EFFECT }),
    FileSystemConfigs: MOUNT,
    TenancyConfig: TENANCY,
    // code.ts lists these, or refuses them if they could add or replace a local layer.
    Layers: NO_EFFECT,
    ...all(
      NOT_APPLIED,
      'Tags EphemeralStorage SnapStart RuntimeManagementConfig CodeSigningConfigArn RecursiveLoop CapacityProviderConfig',
    ),
  }),
  url: override({ AuthType: TRANSLATED, InvokeMode: NO_EFFECT }),
  schedule: override({
    ...all(TRANSLATED, 'State ScheduleExpression'),
    ...all(NO_EFFECT, 'Name Description GroupName RoleArn KmsKeyArn FlexibleTimeWindow'),
    ...all(
      keys({ Id: NO_EFFECT, ...all(NOT_RETRIED, 'RetryPolicy DeadLetterConfig') }, OVERRIDDEN),
      'Targets Target',
    ),
    Tags: NOT_APPLIED,
  }),
  layer: override({ Content: OVERRIDDEN }, NO_EFFECT),
};

function resourceVerdicts(generated: Service['generatedIds'], judged: readonly string[]): Verdict {
  const overrides = Object.fromEntries([...generated].map(([id, kind]) => [id, OVERRIDES[kind]]));
  const resource = byValue((each) =>
    listed(`${each.get('Type').text() ?? 'the resource'} is ${EFFECTS.resource}`),
  );
  return keys({
    Resources: keys({ ...overrides, ...Object.fromEntries(judged.map((id) => [id, NO_EFFECT])) }, resource),
    extensions: keys(overrides, resource),
    ...all(REFERENCED, 'Parameters Conditions Mappings'),
    ...all(NO_EFFECT, 'AWSTemplateFormatVersion Description Metadata Rules'),
    ...all(NOT_APPLIED, 'Outputs Transform Hooks Globals'),
  });
}

/**
 * Returns the table for a service. A plugin's settings count only if the service uses that plugin.
 * @param judged the ids of the resources that have had the verdicts of plain CloudFormation
 * @param hasPython whether a Python function is deployed from its code
 */
export function serviceVerdicts(
  service: Pick<Service, 'uses' | 'installsRequirements' | 'generatedIds'>,
  judged: readonly string[] = [],
  hasPython = true,
): Verdict {
  const when = (isUsed: boolean, table: Table): Table => (isUsed ? table : {});
  const esbuild = service.uses('serverless-esbuild');
  return keys({
    service: keys({ name: TRANSLATED, awsKmsKeyArn: ENCRYPTION }),
    provider: PROVIDER,
    functions: keys(
      {},
      keys({
        ...FUNCTION,
        ...when(service.installsRequirements, PYTHON_FUNCTION_SETTINGS),
        ...when(esbuild, ESBUILD_FUNCTION_SETTINGS),
      }),
    ),
    package: keys({ ...PATTERNS, ...all(NO_EFFECT, 'excludeDevDependencies path') }),
    layers: keys({}, LAYER),
    resources: resourceVerdicts(service.generatedIds, judged),
    plugins: keys(all(TRANSLATED, 'modules localPath')),
    build: keys({ esbuild: ESBUILD }),
    custom: keys(
      {
        ...when(service.installsRequirements && hasPython, { pythonRequirements: PYTHON_REQUIREMENTS }),
        ...when(esbuild, { esbuild: ESBUILD }),
        ...when(service.uses('serverless-dotenv-plugin'), { dotenv: DOTENV }),
        ...when(service.uses('serverless-bundle'), { bundle: BUNDLE }),
      },
      REFERENCED,
    ),
    ...all(REFERENCED, 'frameworkVersion useDotenv params'),
    stages: keys({}, keys({ ...all(REFERENCED, 'params resolvers'), observability: NOT_APPLIED })),
    ...all(
      NO_EFFECT,
      `org app console dashboard outputs licenseKey state projectDir configValidationMode variablesResolutionMode
      deprecationNotificationMode disabledDeprecations`,
    ),
    ...all(NOT_CREATED, 'constructs stepFunctions appSync ai mcp sandboxes'),
  });
}
