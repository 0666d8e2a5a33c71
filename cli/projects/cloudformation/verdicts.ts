/** The verdict for each key of the CloudFormation resources that fsched reads. */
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
} from '../reading/verdicts.ts';

/** The keys beside `Properties`. Tools other than SAM and CDK use `Metadata` only for their own bookkeeping. */
export const resource = (properties: Table, others: Table = {}): Verdict =>
  keys({
    ...all(TRANSLATED, 'Type Condition'),
    ...all(
      NO_EFFECT,
      'Description DependsOn DeletionPolicy UpdateReplacePolicy CreationPolicy Version Metadata',
    ),
    // SAM applies this before the template is read.
    IgnoreGlobals: NO_EFFECT,
    Connectors: listed(EFFECTS.role),
    UpdatePolicy: listed(EFFECTS.rollout),
    Properties: keys(properties),
    ...others,
  });

const S3_OBJECT = all(NO_EFFECT, 'S3Bucket S3Key S3ObjectVersion S3ObjectStorageMode');
export const PROVISIONED = keys({ ProvisionedConcurrentExecutions: TRANSLATED });
export const CORS = keys(
  all(TRANSLATED, 'AllowOrigins AllowMethods AllowHeaders ExposeHeaders AllowCredentials MaxAge'),
);
/** A function URL streams a response whenever the function does, whatever its `InvokeMode`. */
export const URL_KEYS: Table = { AuthType: TRANSLATED, Cors: CORS, InvokeMode: NO_EFFECT };
export const TAGS = listed('tags are not stored');
export const NOT_VALIDATED = listed('requests are not validated before they reach the function');
export const NOT_RETRIED = listed(EFFECTS.retryPolicy);
const DESTINATION = keys({ Destination: NO_EFFECT, Type: NO_EFFECT });
/** The reader lists a destination as a whole if it cannot be used. */
export const EVENT_INVOKE_KEYS: Table = {
  ...all(TRANSLATED, 'MaximumRetryAttempts MaximumEventAgeInSeconds'),
  DestinationConfig: keys({ OnSuccess: DESTINATION, OnFailure: DESTINATION }),
};
export const NOT_LIMITED = listed('no throttling, caching or request logging is applied');
export const NO_X_RAY = listed('nothing is sent to X-Ray');
export const NO_CANARY = listed(EFFECTS.rollout);
export const NOT_COMPRESSED = listed('responses are not compressed');
export const API_TIMEOUT = listed("the function's own time limit applies");
export const NO_PERIOD = refused('a schedule cannot be limited to a period; remove the date');
const NO_TRANSFORM = refused('the event of a schedule cannot be transformed; give it as Input');

export const BUILD_METADATA = keys(
  all(TRANSLATED, 'BuildMethod BuildProperties ContextPath WorkingDirectory ProjectRootDirectory'),
  NO_EFFECT,
);

/** The properties that AWS::Lambda::Function and AWS::Serverless::Function share. */
export const FUNCTION_KEYS: Table = {
  ...all(
    TRANSLATED,
    'FunctionName PackageType Handler Runtime Layers MemorySize Timeout ReservedConcurrentExecutions',
  ),
  Environment: keys({ Variables: TRANSLATED }),
  ImageConfig: keys(all(TRANSLATED, 'Command EntryPoint WorkingDirectory')),
  LoggingConfig: keys({
    ApplicationLogLevel: TRANSLATED,
    LogFormat: byValue((format) =>
      format.reading.unasked(() => format.settled()) !== 'Text'
        ? listed('log lines are plain text')
        : NO_EFFECT,
    ),
    ...all(NO_EFFECT, 'LogGroup SystemLogLevel'),
  }),
  ...all(NO_EFFECT, 'Description PublishToLatestPublished'),
  Tags: TAGS,
  Role: listed(EFFECTS.role),
  Architectures: listed(EFFECTS.architecture),
  VpcConfig: listed(EFFECTS.vpc),
  EphemeralStorage: listed("the size of /tmp is the node's disk limit"),
  SnapStart: listed('each instance starts anew, and snapshot hooks are not run'),
  KmsKeyArn: listed('variables are encrypted only if they contain a secret'),
  CodeSigningConfigArn: listed('signatures are not checked'),
  RecursiveLoop: listed('recursive calls are not detected'),
  ...all(listed("the nodes' runtimes apply"), 'RuntimeManagementConfig RuntimeConfig'),
  ...all(
    listed("the function runs and scales on the cluster's nodes"),
    'CapacityProviderConfig FunctionScalingConfig',
  ),
};

export const unsupportedKeys = (verdict: (advice: string) => Verdict): Table => ({
  AcceleratorConfig: verdict(UNSUPPORTED.gpu),
  DurableConfig: verdict(UNSUPPORTED.durable),
  FileSystemConfigs: refused(UNSUPPORTED.mount),
  TenancyConfig: refused(UNSUPPORTED.tenancy),
});

export const LAYER_KEYS = all(
  NO_EFFECT,
  'LayerName Description LicenseInfo CompatibleRuntimes CompatibleArchitectures',
);

const STAGE_KEYS: Table = {
  ...all(TRANSLATED, 'Variables'),
  ...all(NO_EFFECT, 'Description DocumentationVersion ClientCertificateId'),
  ...all(NOT_LIMITED, 'AccessLogSetting CacheClusterEnabled CacheClusterSize MethodSettings'),
  CanarySetting: NO_CANARY,
  TracingEnabled: NO_X_RAY,
  Tags: TAGS,
};

/** The properties that REST APIs have in CloudFormation and in SAM. */
export const REST_API_KEYS: Table = {
  ...all(TRANSLATED, 'BinaryMediaTypes DisableExecuteApiEndpoint Policy'),
  ...all(NO_EFFECT, 'Name Description FailOnWarnings Mode ApiKeySourceType'),
  ...all(listed("the nodes' TLS settings apply"), 'SecurityPolicy EndpointAccessMode'),
  MinimumCompressionSize: NOT_COMPRESSED,
  Tags: TAGS,
};

/** If a route's authorizer is not applied, the reader lists its `AuthorizationType`, which stands for the rest. */
const GUARD_KEYS: Table = {
  ...all(TRANSLATED, 'AuthorizationType ApiKeyRequired'),
  ...all(NO_EFFECT, 'AuthorizerId AuthorizationScopes OperationName RequestModels RequestParameters'),
};

const AUTHORIZER_KEYS =
  'Name AuthorizerUri AuthorizerResultTtlInSeconds IdentitySource IdentityValidationExpression';

/** A target with any of these settings is not a function, and is listed as a whole. */
const OTHER_TARGETS = all(
  NO_EFFECT,
  `AppSyncParameters BatchParameters EcsParameters EventBridgeParameters EventBridgePutEventsV2Parameters
   EventBridgePutRawEventsParameters HttpParameters KinesisParameters RedshiftDataParameters RunCommandParameters
   SageMakerPipelineParameters SqsParameters`,
);
const TARGET_KEYS: Table = {
  ...all(TRANSLATED, 'Arn Input'),
  ...all(NO_EFFECT, 'Id RoleArn'),
  ...all(NOT_RETRIED, 'DeadLetterConfig RetryPolicy'),
  ...OTHER_TARGETS,
};

/** Running at the start of a flexible window is one of the behaviours that the window allows. */
export const SCHEDULER_KEYS: Table = {
  ...all(TRANSLATED, 'ScheduleExpression ScheduleExpressionTimezone State'),
  ...all(NO_EFFECT, 'Name Description GroupName KmsKeyArn FlexibleTimeWindow'),
  ...all(NO_PERIOD, 'StartDate EndDate'),
};

/** The keys that SAM's events for SQS and Kafka share with an event source mapping. */
export const MAPPING_KEYS: Table = {
  ...all(
    TRANSLATED,
    `Enabled BatchSize MaximumBatchingWindowInSeconds FunctionResponseTypes Topics MaximumRetryAttempts
     StartingPosition StartingPositionTimestamp`,
  ),
  FilterCriteria: keys({ Filters: keys({ Pattern: TRANSLATED }) }),
  ScalingConfig: keys({ MaximumConcurrency: TRANSLATED }),
  DestinationConfig: keys({ OnFailure: keys({ Destination: TRANSLATED, Type: NO_EFFECT }) }),
  SourceAccessConfigurations: keys({ Type: TRANSLATED, URI: listed(EFFECTS.brokerAccess) }),
  ...all(NO_EFFECT, 'KmsKeyArn MetricsConfig LoggingConfig ProvisionedPollerConfig'),
  BisectBatchOnFunctionError: byValue((bisect) =>
    bisect.flag() ? TRANSLATED : listed('a failing batch is still split if there is a retry limit'),
  ),
  MaximumRecordAgeInSeconds: byValue(({ raw }) =>
    String(raw) === '-1' ? NO_EFFECT : listed('records are delivered whatever their age'),
  ),
};

/** The keys of SelfManagedKafkaEventSourceConfig, which SAM's event has among its own. */
export const KAFKA_KEYS: Table = {
  ...all(TRANSLATED, 'ConsumerGroupId ConsumptionMode'),
  SchemaRegistryConfig: listed(EFFECTS.schemaRegistry),
};

export const RESOURCES: Table = {
  'AWS::Lambda::EventSourceMapping': resource({
    ...MAPPING_KEYS,
    ...all(TRANSLATED, 'FunctionName EventSourceArn'),
    SelfManagedEventSource: keys({ Endpoints: keys({ KafkaBootstrapServers: TRANSLATED }) }),
    SelfManagedKafkaEventSourceConfig: keys(KAFKA_KEYS),
    ...all(
      listed('it applies only to sources that are not supported'),
      'AmazonManagedKafkaEventSourceConfig DocumentDBEventSourceConfig ParallelizationFactor Queues TumblingWindowInSeconds',
    ),
    Tags: TAGS,
  }),
  'AWS::Lambda::Function': resource(
    {
      ...FUNCTION_KEYS,
      ...unsupportedKeys(refused),
      Code: keys({ ...all(TRANSLATED, 'ZipFile ImageUri'), ...S3_OBJECT, SourceKMSKeyArn: NO_EFFECT }),
      DeadLetterConfig: keys({ TargetArn: NO_EFFECT }),
      TracingConfig: NO_X_RAY,
    },
    { Metadata: BUILD_METADATA },
  ),
  'AWS::Lambda::LayerVersion': resource(
    { ...LAYER_KEYS, Content: keys(S3_OBJECT) },
    { Metadata: BUILD_METADATA },
  ),
  'AWS::Lambda::Version': resource({
    FunctionName: TRANSLATED,
    ProvisionedConcurrencyConfig: PROVISIONED,
    ...all(NO_EFFECT, 'Description CodeSha256'),
    RuntimePolicy: listed("the nodes' runtimes apply"),
    FunctionScalingConfig: listed("the function runs and scales on the cluster's nodes"),
  }),
  'AWS::Lambda::Alias': resource({
    ...all(TRANSLATED, 'FunctionName FunctionVersion Name'),
    ProvisionedConcurrencyConfig: PROVISIONED,
    Description: NO_EFFECT,
    RoutingConfig: NO_CANARY,
  }),
  'AWS::Lambda::EventInvokeConfig': resource({
    ...EVENT_INVOKE_KEYS,
    ...all(TRANSLATED, 'FunctionName Qualifier'),
  }),
  'AWS::Lambda::Url': resource({ ...URL_KEYS, ...all(TRANSLATED, 'TargetFunctionArn Qualifier') }),
  'AWS::ApiGateway::RestApi': resource({
    ...REST_API_KEYS,
    ...all(TRANSLATED, 'Body'),
    BodyS3Location: keys(all(NO_EFFECT, 'Bucket Key Version ETag')),
    EndpointConfiguration: keys({ Types: TRANSLATED, ...all(NO_EFFECT, 'IpAddressType VpcEndpointIds') }),
    Version: NO_EFFECT,
    Parameters: listed("the definition is imported with API Gateway's defaults"),
    CloneFrom: listed('the routes of the other API are not served'),
  }),
  'AWS::ApiGateway::Resource': resource({ ...all(TRANSLATED, 'ParentId PathPart'), RestApiId: NO_EFFECT }),
  'AWS::ApiGateway::Method': resource({
    ...all(TRANSLATED, 'RestApiId ResourceId HttpMethod'),
    ...GUARD_KEYS,
    MethodResponses: NO_EFFECT,
    RequestValidatorId: NOT_VALIDATED,
    // A proxy integration ignores mappings, and a method with any other is listed as a whole.
    Integration: keys({
      ...all(TRANSLATED, 'Type Uri'),
      IntegrationResponses: keys({
        ...all(NO_EFFECT, 'StatusCode SelectionPattern ContentHandling ResponseParameters ResponseTemplates'),
      }),
      ...all(
        NO_EFFECT,
        `IntegrationHttpMethod Credentials CacheKeyParameters CacheNamespace ConnectionId ConnectionType ContentHandling
         IntegrationTarget PassthroughBehavior RequestParameters RequestTemplates ResponseTransferMode`,
      ),
      TimeoutInMillis: API_TIMEOUT,
    }),
  }),
  // The reader applies an authorizer as a whole, or lists the routes that name it.
  'AWS::ApiGateway::Authorizer': resource({
    ...all(NO_EFFECT, `${AUTHORIZER_KEYS} RestApiId Type AuthType AuthorizerCredentials ProviderARNs`),
    JwtConfiguration: listed(EFFECTS.token),
  }),
  'AWS::ApiGatewayV2::Authorizer': resource({
    ...all(
      NO_EFFECT,
      `${AUTHORIZER_KEYS} ApiId AuthorizerType AuthorizerCredentialsArn AuthorizerPayloadFormatVersion
       EnableSimpleResponses`,
    ),
    JwtConfiguration: keys(all(NO_EFFECT, 'Issuer Audience')),
  }),
  'AWS::ApiGateway::Stage': resource({
    ...STAGE_KEYS,
    ...all(TRANSLATED, 'RestApiId StageName'),
    DeploymentId: NO_EFFECT,
  }),
  'AWS::ApiGateway::Deployment': resource({
    ...all(TRANSLATED, 'RestApiId StageName'),
    Description: NO_EFFECT,
    DeploymentCanarySettings: NO_CANARY,
    StageDescription: keys({
      ...STAGE_KEYS,
      ...all(
        NOT_LIMITED,
        `CacheDataEncrypted CacheTtlInSeconds CachingEnabled DataTraceEnabled LoggingLevel MetricsEnabled
         ThrottlingBurstLimit ThrottlingRateLimit`,
      ),
    }),
  }),
  'AWS::ApiGatewayV2::Api': resource({
    ...all(TRANSLATED, 'ProtocolType Body Target RouteKey DisableExecuteApiEndpoint'),
    BodyS3Location: keys(all(NO_EFFECT, 'Bucket Key Version Etag')),
    CorsConfiguration: CORS,
    ...all(
      NO_EFFECT,
      `Name Description Version FailOnWarnings CredentialsArn IpAddressType DisableSchemaValidation
       ApiKeySelectionExpression RouteSelectionExpression`,
    ),
    BasePath: listed("the definition is imported with API Gateway's defaults"),
    Tags: TAGS,
  }),
  'AWS::ApiGatewayV2::Route': resource({
    ...all(TRANSLATED, 'ApiId RouteKey Target'),
    ...GUARD_KEYS,
    ...all(NO_EFFECT, 'ModelSelectionExpression RouteResponseSelectionExpression'),
  }),
  'AWS::ApiGatewayV2::Integration': resource({
    ...all(TRANSLATED, 'IntegrationType IntegrationSubtype IntegrationUri PayloadFormatVersion'),
    // The reader serves no route whose integration has one of these two.
    ...all(NO_EFFECT, 'RequestParameters ResponseParameters'),
    ...all(
      NO_EFFECT,
      `ApiId Description IntegrationMethod CredentialsArn ConnectionId ConnectionType TlsConfig ContentHandlingStrategy
       PassthroughBehavior RequestTemplates TemplateSelectionExpression`,
    ),
    TimeoutInMillis: API_TIMEOUT,
  }),
  'AWS::ApiGatewayV2::Stage': resource({
    ...all(TRANSLATED, 'ApiId StageName StageVariables'),
    ...all(NO_EFFECT, 'AutoDeploy DeploymentId Description ClientCertificateId'),
    ...all(NOT_LIMITED, 'AccessLogSettings DefaultRouteSettings RouteSettings'),
    Tags: TAGS,
  }),
  'AWS::ApiGatewayV2::Deployment': resource({
    ...all(TRANSLATED, 'ApiId StageName'),
    Description: NO_EFFECT,
  }),
  'AWS::Events::Rule': resource({
    ...all(TRANSLATED, 'ScheduleExpression State'),
    Targets: keys({ ...TARGET_KEYS, ...all(NO_TRANSFORM, 'InputPath InputTransformer') }),
    ...all(NO_EFFECT, 'Name Description EventBusName RoleArn'),
    EventPattern: listed(EFFECTS.event),
    Tags: TAGS,
  }),
  'AWS::Scheduler::Schedule': resource({ ...SCHEDULER_KEYS, Target: keys(TARGET_KEYS) }),
};

const UNUSED: Table = {
  ...all(
    NO_EFFECT,
    'AWS::Lambda::Permission AWS::CDK::Metadata AWS::Logs::LogGroup AWS::ApiGateway::Account',
  ),
  ...all(listed(EFFECTS.role), 'AWS::IAM::Role AWS::IAM::Policy'),
  ...all(
    listed('a nested stack is not deployed; deploy its own template'),
    'AWS::CloudFormation::Stack AWS::Serverless::Application',
  ),
};

/** The verdict for a resource that no reader used. */
export const unusedVerdict = (type: string): Verdict =>
  (Object.hasOwn(UNUSED, type) ? UNUSED[type] : undefined) ?? listed(`${type} is ${EFFECTS.resource}`);

/** The top-level sections of a template. */
export const SECTIONS: Table = {
  ...all(NO_EFFECT, 'AWSTemplateFormatVersion Description Metadata'),
  // These are read where a function refers to them, and each resource has a verdict of its own.
  ...all(NO_EFFECT, 'Parameters Mappings Conditions Resources'),
  Transform: TRANSLATED,
  Outputs: listed('not computed; the deploy prints the URLs'),
  ...all(listed('not checked'), 'Rules Hooks'),
};
