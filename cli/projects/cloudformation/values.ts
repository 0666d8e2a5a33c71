/** The allowed values of the resources that fsched reads, SAM's among them, and of OpenAPI definitions. */
import { ENDPOINT_TYPE, FLAG, INVOKE_MODE, oneOf, PAYLOAD, under, type Values } from '../reading/values.ts';

const AUTH_TYPE = oneOf('NONE AWS_IAM');
const RULE_STATE = oneOf('ENABLED DISABLED ENABLED_WITH_ALL_CLOUDTRAIL_MANAGEMENT_EVENTS');
const INTEGRATION_TYPE = oneOf('AWS_PROXY AWS HTTP_PROXY HTTP MOCK', 'i');
const AUTHORIZATION_TYPE = oneOf('NONE AWS_IAM CUSTOM COGNITO_USER_POOLS JWT', 'i');
const AUTHORIZER_TYPE = oneOf('TOKEN REQUEST COGNITO_USER_POOLS JWT', 'i');

const FUNCTION: Values = {
  PackageType: oneOf('Zip Image'),
  'LoggingConfig.LogFormat': oneOf('Text JSON'),
  'LoggingConfig.ApplicationLogLevel': oneOf('TRACE DEBUG INFO WARN ERROR FATAL'),
};
export const URL_VALUES: Values = { AuthType: AUTH_TYPE, InvokeMode: INVOKE_MODE };
export const RULE_VALUES: Values = { State: RULE_STATE };
const MAPPING: Values = {
  Enabled: FLAG,
  FunctionResponseTypes: oneOf('ReportBatchItemFailures'),
  StartingPosition: oneOf('TRIM_HORIZON LATEST AT_TIMESTAMP'),
};
const HTTP_AUTHORIZER: Values = { AuthorizerPayloadFormatVersion: PAYLOAD, EnableSimpleResponses: FLAG };

const SCHEME = under('*.x-amazon-apigateway-authorizer', {
  type: AUTHORIZER_TYPE,
  authorizerPayloadFormatVersion: PAYLOAD,
  enableSimpleResponses: FLAG,
});
export const OPENAPI_VALUES: Values = {
  ...under('paths.*.*.x-amazon-apigateway-integration', {
    type: INTEGRATION_TYPE,
    payloadFormatVersion: PAYLOAD,
  }),
  'paths.*.*.x-amazon-apigateway-auth.type': AUTHORIZATION_TYPE,
  'x-amazon-apigateway-auth.type': AUTHORIZATION_TYPE,
  ...under('securityDefinitions', SCHEME),
  ...under('components.securitySchemes', SCHEME),
};

/** The paths start at a resource's `Properties`. */
export const RESOURCE_VALUES: Readonly<Record<string, Values>> = {
  'AWS::Lambda::Function': FUNCTION,
  'AWS::Lambda::Url': URL_VALUES,
  'AWS::Lambda::Permission': { FunctionUrlAuthType: AUTH_TYPE },
  'AWS::Lambda::EventSourceMapping': MAPPING,
  'AWS::ApiGateway::RestApi': { 'EndpointConfiguration.Types': ENDPOINT_TYPE },
  'AWS::ApiGateway::Method': {
    AuthorizationType: AUTHORIZATION_TYPE,
    ApiKeyRequired: FLAG,
    'Integration.Type': INTEGRATION_TYPE,
  },
  'AWS::ApiGateway::Authorizer': { Type: AUTHORIZER_TYPE },
  'AWS::ApiGatewayV2::Api': { ProtocolType: oneOf('HTTP WEBSOCKET') },
  'AWS::ApiGatewayV2::Route': { AuthorizationType: AUTHORIZATION_TYPE, ApiKeyRequired: FLAG },
  'AWS::ApiGatewayV2::Integration': { IntegrationType: INTEGRATION_TYPE, PayloadFormatVersion: PAYLOAD },
  'AWS::ApiGatewayV2::Authorizer': { ...HTTP_AUTHORIZER, AuthorizerType: AUTHORIZER_TYPE },
  'AWS::Events::Rule': RULE_VALUES,
  'AWS::Scheduler::Schedule': { State: oneOf('ENABLED DISABLED') },
  'AWS::Serverless::Function': {
    ...FUNCTION,
    ...under('FunctionUrlConfig', URL_VALUES),
    ...under('Events.*.Properties', { ...MAPPING, ...RULE_VALUES, PayloadFormatVersion: PAYLOAD }),
  },
  'AWS::Serverless::Api': {
    EndpointConfiguration: ENDPOINT_TYPE,
    'EndpointConfiguration.Type': ENDPOINT_TYPE,
    'Auth.Authorizers.*.FunctionPayloadType': oneOf('TOKEN REQUEST'),
  },
  'AWS::Serverless::HttpApi': under('Auth.Authorizers.*', HTTP_AUTHORIZER),
};
