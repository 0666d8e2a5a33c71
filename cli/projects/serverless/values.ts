/** The allowed values in serverless.yml. */
import { RULE_VALUES, URL_VALUES } from '../cloudformation/values.ts';
import {
  ENDPOINT_TYPE,
  FLAG,
  INVOKE_MODE,
  judgeValues,
  matching,
  oneOf,
  PAYLOAD,
  under,
  type Values,
} from '../reading/values.ts';
import type { Service } from './service.ts';

const EVENTS: Values = {
  'http.integration': matching(
    /^(?:(?:lambda|aws|http)(?:[-_]proxy)?|mock)$/i,
    'lambda-proxy, lambda, aws-proxy, aws, http-proxy, http or mock',
  ),
  'http.private': FLAG,
  'http.authorizer.type': oneOf('token request cognito_user_pools aws_iam custom', 'i'),
  'httpApi.authorizer.type': oneOf('jwt request aws_iam', 'i'),
  'schedule.method': oneOf('eventBus scheduler'),
  'sqs.enabled': FLAG,
  'sqs.functionResponseType': oneOf('ReportBatchItemFailures'),
  'kafka.enabled': FLAG,
  'kafka.startingPosition': oneOf('TRIM_HORIZON LATEST AT_TIMESTAMP'),
};

const SERVICE: Values = {
  ...under('provider', {
    endpointType: ENDPOINT_TYPE,
    'apiGateway.disableDefaultEndpoint': FLAG,
    'apiGateway.endpoint.disable': FLAG,
    'httpApi.disableDefaultEndpoint': FLAG,
    'httpApi.payload': PAYLOAD,
    ...under('httpApi.authorizers.*', {
      type: oneOf('jwt request', 'i'),
      payloadVersion: PAYLOAD,
      enableSimpleResponses: FLAG,
    }),
  }),
  ...under('functions.*', {
    'url.authorizer': oneOf('aws_iam', 'i'),
    'url.invokeMode': INVOKE_MODE,
    'httpApi.payload': PAYLOAD,
    ...under('events', EVENTS),
  }),
};

/** The framework's YAML has these words as text, which version 4 would take for a path. */
const DOTENV_PATH = matching(/^(?!(?:yes|no|on|off)$)/i, 'true, false or a path');

export function judgeServiceValues(service: Service): void {
  judgeValues(service.root, { ...SERVICE, useDotenv: service.variables.version === 4 ? DOTENV_PATH : FLAG });
  for (const [id, kind] of service.generatedIds)
    for (const each of service.generated(id, kind).overrides)
      judgeValues(each, under('Properties', { ...URL_VALUES, ...RULE_VALUES }));
}
