/** Authorizers that are resources of their own, or security schemes of an OpenAPI definition. */
import { type Described, requireKnownKeys } from '../aws/authorizers.ts';
import type { Section } from '../reading/section.ts';

export const REST_AUTHORIZER = 'AWS::ApiGateway::Authorizer';
export const HTTP_AUTHORIZER = 'AWS::ApiGatewayV2::Authorizer';
const DISCOVERY = /\/\.well-known\/openid-configuration$/;

/** Returns the function of this project that an ARN or a URI names. */
export type FindFunction = (uri: Section) => string | undefined;

export function describeResource(
  id: string,
  properties: Section,
  isRest: boolean,
  find: FindFunction,
): Described {
  const jwt = properties.get('JwtConfiguration');
  if (isRest && jwt.isSet) jwt.refuse('it is not supported for a REST API; use an HTTP API or fsched.json');
  return {
    name: id,
    isRest,
    type: properties.get(isRest ? 'Type' : 'AuthorizerType').required(),
    sources: properties.get('IdentitySource').texts(),
    issuer: jwt.get('Issuer').text(),
    audience: jwt.get('Audience'),
    pools: properties.get('ProviderARNs'),
    target: () => find(properties.get('AuthorizerUri')),
    ttl: properties.get('AuthorizerResultTtlInSeconds'),
    pattern: properties.get('IdentityValidationExpression'),
    payload: properties.get('AuthorizerPayloadFormatVersion'),
    simpleResponses: properties.get('EnableSimpleResponses'),
  };
}

/** Returns null for a scheme that is no authorizer, such as an API key or IAM. */
export function describeScheme(
  name: string,
  scheme: Section,
  isRest: boolean,
  find: FindFunction,
): Described | null {
  const settings = scheme.get('x-amazon-apigateway-authorizer');
  if (!settings.isSet) return null;
  requireKnownKeys(
    settings,
    `type authorizerUri authorizerCredentials authorizerPayloadFormatVersion enableSimpleResponses identitySource
     jwtConfiguration identityValidationExpression authorizerResultTtlInSeconds providerARNs`,
  );
  const type = settings.get('type').required();
  const jwt = settings.get('jwtConfiguration');
  const hasHeader = isRest && type.toLowerCase() !== 'request';
  return {
    name,
    isRest,
    type,
    sources: hasHeader
      ? [`request.header.${scheme.get('name').required()}`]
      : settings.get('identitySource').texts(),
    issuer: jwt.get('issuer').text() ?? scheme.get('openIdConnectUrl').text()?.replace(DISCOVERY, ''),
    audience: jwt.get('audience'),
    pools: settings.get('providerARNs'),
    target: () => find(settings.get('authorizerUri')),
    ttl: settings.get('authorizerResultTtlInSeconds'),
    pattern: settings.get('identityValidationExpression'),
    payload: settings.get('authorizerPayloadFormatVersion'),
    simpleResponses: settings.get('enableSimpleResponses'),
  };
}
