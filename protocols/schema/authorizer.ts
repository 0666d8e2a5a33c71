/** An authorizer admits an application's users to HTTP routes, as in API Gateway. */
import Type from 'typebox';
import { FunctionName, handle, listOf, name, oneOf, type Value, whole } from './fields.ts';
import { PayloadFormat } from './function-url.ts';
import { linearPattern } from './linear-pattern.ts';

export const RSA_ALGORITHMS = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'] as const;
const DEFAULT_SOURCE = '$request.header.Authorization';
const CONTEXT_VARIABLES = [
  'accountId',
  'apiId',
  'domainName',
  'httpMethod',
  'identity.sourceIp',
  'identity.userAgent',
  'path',
  'resourceId',
  'resourcePath',
  'routeKey',
  'stage',
] as const;
export type ContextVariable = (typeof CONTEXT_VARIABLES)[number];

const IdentitySource = Type.String({
  maxLength: 160,
  pattern: `^\\$((request\\.(header|querystring)|stageVariables)\\.[A-Za-z0-9._$-]+|context\\.(${CONTEXT_VARIABLES.join('|').replaceAll('.', '\\.')}))$`,
  'x-expected': `$request.header.NAME, $request.querystring.NAME, $stageVariables.NAME, or $context. with one of ${CONTEXT_VARIABLES.join(', ')}`,
});
const Issuer = Type.String({
  maxLength: 512,
  pattern: '^https?://[^\\s/?#@]+(/[^\\s?#]*)?$',
  'x-expected': 'a URL without a query, such as https://login.example.com',
});

export const AuthorizerName = handle('authorizer');
export const Scopes = listOf(
  Type.String({ pattern: '^[!#-\\[\\]-~]{1,256}$', 'x-expected': 'one OAuth scope, without spaces' }),
  50,
  { description: 'The JWT must have at least one of these scopes.' },
);

export const Authorizer = Type.Object({
  name: AuthorizerName,
  type: oneOf(['jwt', 'cognito', 'token', 'request'], {
    description:
      'jwt and cognito verify a JWT. token passes one header to a function, and request the whole request without its body.',
  }),
  identitySources: Type.Optional(
    listOf(IdentitySource, 10, {
      description: `The parts of a request that identify the caller. Default: ${DEFAULT_SOURCE}, or none for the type request.`,
    }),
  ),
  issuers: Type.Optional(
    listOf(Issuer, 10, { description: 'OpenID providers, exactly as the claim `iss` names them.' }),
  ),
  jwksUri: Type.Optional(
    Type.String({
      maxLength: 2048,
      pattern: '^https?://[^\\s/?#@]+([/?][^\\s#]*)?$',
      'x-expected': 'a URL such as https://login.example.com/keys',
      description: "The URL of the issuers' key set. Default: found by OpenID discovery.",
    }),
  ),
  headerClaims: Type.Optional(
    listOf(name(256), 50, { description: "The claims in a web server's X-Fsched-Authorizer. Default: all." }),
  ),
  audiences: Type.Optional(
    listOf(name(512), 50, {
      description: 'Accepted values of `aud`, or of `client_id` in a JWT without it.',
    }),
  ),
  algorithms: Type.Optional(
    listOf(oneOf([...RSA_ALGORITHMS, 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']), 11, {
      description: 'Accepted signature algorithms. Default: those of RSA.',
    }),
  ),
  pattern: Type.Optional(
    name(256, {
      description: 'A regular expression for the whole token, or for `aud` with the type cognito.',
    }),
  ),
  functionName: Type.Optional({
    ...FunctionName,
    description: 'The handler that decides: NAME, NAME@VERSION or NAME@ALIAS.',
  }),
  payload: Type.Optional({
    ...PayloadFormat,
    description: "The format of the function's event. Default: 2.0.",
  }),
  simpleResponses: Type.Optional(
    Type.Boolean({ description: 'Whether the function returns `isAuthorized` instead of an IAM policy.' }),
  ),
  ttlSeconds: Type.Optional(
    whole({ maximum: 3600, description: "How long the function's result is cached. Default: 0." }),
  ),
});
export type Authorizer = Value<typeof Authorizer>;

const { identitySources, functionName, simpleResponses, ttlSeconds, jwksUri, headerClaims, ...alike } =
  Authorizer.properties;

/** An authorizer as users write it. */
export const AuthorizerFields = Type.Object({
  ...alike,
  identity_sources: identitySources,
  function_name: functionName,
  simple_responses: simpleResponses,
  ttl_seconds: ttlSeconds,
  jwks_uri: jwksUri,
  header_claims: headerClaims,
});

const FIELD_NAMES: Readonly<Record<string, string>> = {
  identitySources: 'identity_sources',
  functionName: 'function_name',
  simpleResponses: 'simple_responses',
  ttlSeconds: 'ttl_seconds',
  jwksUri: 'jwks_uri',
  headerClaims: 'header_claims',
};
const fieldNameOf = (key: string): string => FIELD_NAMES[key] ?? key;

const renamed = (from: object, keys: readonly (readonly [string, string])[]): unknown =>
  Object.fromEntries(
    keys.flatMap(([source, target]) => {
      const value: unknown = Reflect.get(from, source);
      return value === undefined ? [] : [[target, value]];
    }),
  );
const KEYS = Object.keys(Authorizer.properties);

export const toAuthorizer = (fields: Value<typeof AuthorizerFields>) =>
  renamed(
    fields,
    KEYS.map((key) => [fieldNameOf(key), key]),
  ) as Authorizer;

export const toAuthorizerFields = (authorizer: Authorizer) =>
  renamed(
    authorizer,
    KEYS.map((key) => [key, fieldNameOf(key)]),
  ) as Type.Static<typeof AuthorizerFields>;

export const verifiesJwts = ({ type }: Pick<Authorizer, 'type'>): boolean =>
  type === 'jwt' || type === 'cognito';

export const sourcesOf = ({ type, identitySources }: Authorizer): readonly string[] =>
  identitySources ?? (type === 'request' ? [] : [DEFAULT_SOURCE]);

export const eventFormatOf = ({ type, payload = '2.0' }: Authorizer): PayloadFormat =>
  type === 'request' ? payload : '1.0';

type Keys = readonly (keyof Authorizer)[];
const KEYS_OF_TYPE: Readonly<Record<Authorizer['type'], readonly [required: Keys, optional: Keys]>> = {
  jwt: [
    ['issuers', 'audiences'],
    ['algorithms', 'jwksUri', 'headerClaims'],
  ],
  cognito: [['issuers'], ['audiences', 'pattern', 'jwksUri', 'headerClaims']],
  token: [['functionName'], ['pattern', 'ttlSeconds']],
  request: [['functionName'], ['payload', 'simpleResponses', 'ttlSeconds']],
};

/** Checks the rules that the schema cannot express. Returns a clause that follows the authorizer's name, or null. */
export function authorizerProblem(authorizer: Authorizer): string | null {
  const { name: _, type, identitySources: __, ...settings } = authorizer;
  const [required, optional] = KEYS_OF_TYPE[type];
  const missing = required.find((key) => authorizer[key] === undefined);
  if (missing !== undefined) return `needs "${fieldNameOf(missing)}"`;
  for (const [key, value] of Object.entries(settings)) {
    if (![...required, ...optional].some((each) => each === key))
      return `has "${fieldNameOf(key)}", which the type ${type} does not take`;
    if (Array.isArray(value) && value.length === 0) return `has an empty list of ${fieldNameOf(key)}`;
  }
  const sources = sourcesOf(authorizer);
  const place = type === 'jwt' ? '$request.' : '$request.header.';
  if (type !== 'request' && (sources.length !== 1 || !sources[0]?.startsWith(place)))
    return `needs exactly one identity source, which starts with ${place}`;
  if (sources.length === 0 && authorizer.ttlSeconds)
    return 'needs an identity source as the key of its cache';
  if (authorizer.simpleResponses && authorizer.payload === '1.0')
    return 'has simple responses, which need payload 2.0';
  if (authorizer.issuers?.some((issuer) => !URL.canParse(issuer))) return 'has an issuer that is not a URL';
  if (authorizer.jwksUri && !URL.canParse(authorizer.jwksUri)) return 'has a jwks_uri that is not a URL';
  if (authorizer.pattern !== undefined && linearPattern(authorizer.pattern) === null)
    return 'has a pattern that is invalid, or has a back reference, a lookahead or a count above 16';
  return null;
}
