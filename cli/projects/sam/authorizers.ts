/** The entries of `Auth.Authorizers` in SAM's APIs. */
import { type Described, requireKnownKeys } from '../aws/authorizers.ts';
import type { FindFunction } from '../cloudformation/authorizers.ts';
import type { Section } from '../reading/section.ts';

const SOURCES = {
  Headers: 'request.header',
  QueryStrings: 'request.querystring',
  StageVariables: 'stageVariables',
  Context: 'context',
};

export function describeSamAuthorizer(
  name: string,
  settings: Section,
  isRest: boolean,
  find: FindFunction,
): Described {
  requireKnownKeys(
    settings,
    `AuthorizationScopes UserPoolArn FunctionArn FunctionPayloadType FunctionInvokeRole Identity IdentitySource
     JwtConfiguration AuthorizerPayloadFormatVersion EnableSimpleResponses DisableFunctionDefaultPermissions
     EnableFunctionDefaultPermissions`,
  );
  const identity = settings.get('Identity');
  const pools = settings.get('UserPoolArn');
  requireKnownKeys(
    identity,
    `Header ReauthorizeEvery ValidationExpression ${Object.keys(SOURCES).join(' ')}`,
  );
  const jwt = settings.get('JwtConfiguration');
  // SAM accepts these two keys in any case.
  const inJwt = (wanted: string) => jwt.get(jwt.keys().find((key) => key.toLowerCase() === wanted) ?? wanted);
  const restType = pools.isSet
    ? 'COGNITO_USER_POOLS'
    : (settings.get('FunctionPayloadType').settled() ?? 'TOKEN');
  const type = isRest ? restType : jwt.isSet ? 'JWT' : 'REQUEST';
  const listed = Object.entries(SOURCES).flatMap(([key, place]) =>
    (identity.get(key).texts() ?? []).map((each) => `${place}.${each}`),
  );
  const single = isRest
    ? [`request.header.${identity.get('Header').settled() || 'Authorization'}`]
    : settings.get('IdentitySource').texts();
  return {
    name,
    isRest,
    type,
    sources: type !== 'REQUEST' ? single : listed.length > 0 ? listed : undefined,
    issuer: inJwt('issuer').text(),
    audience: inJwt('audience'),
    pools,
    target: () => find(settings.get('FunctionArn')),
    ttl: identity.get('ReauthorizeEvery'),
    pattern: identity.get('ValidationExpression'),
    payload: settings.get('AuthorizerPayloadFormatVersion'),
    simpleResponses: settings.get('EnableSimpleResponses'),
  };
}
