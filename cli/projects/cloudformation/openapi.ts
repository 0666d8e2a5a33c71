/** The operations of an OpenAPI definition with API Gateway's extensions. */
import type { Cors } from '../../../protocols/schema/cors.ts';
import { DEFAULT_ROUTE } from '../../../protocols/schema/route-set.ts';
import type { Described } from '../aws/authorizers.ts';
import { readCors, routeOf } from '../aws/lambda-parts.ts';
import { ProjectError } from '../reading/document.ts';
import type { Section } from '../reading/section.ts';
import { judgeValues } from '../reading/values.ts';
import { hasValue } from '../reading/verdicts.ts';
import { describeScheme } from './authorizers.ts';
import type { Draft } from './draft.ts';
import { type Integration, type Operation, payloadOf, proxyTo, readMediaTypes, readMock } from './gateway.ts';
import { OPENAPI_VALUES } from './values.ts';

export interface DefinedOperation extends Omit<Operation, 'integration'> {
  /** Null if the definition gives the operation no integration. */
  readonly integration: Integration | null;
  /** True if the operation opts out of SAM's default authorizer. */
  readonly isExempt: boolean;
  /** The security schemes that the operation itself names. */
  readonly schemes: readonly string[];
}

export interface Definition {
  readonly operations: readonly DefinedOperation[];
  readonly restrictions: readonly Section[];
  readonly cors: Cors | undefined;
  readonly binaryMediaTypes: readonly string[] | undefined;
}

/** Returns an authorizer that is defined outside the definition, as in SAM's `Auth`. */
type FindAuthorizer = (name: string) => Described | undefined;

const METHOD = /^(?:get|head|post|put|patch|delete|options|x-amazon-apigateway-any-method)$/i;
const CORS_KEYS = [
  'allowOrigins',
  'allowMethods',
  'allowHeaders',
  'exposeHeaders',
  'allowCredentials',
  'maxAge',
] as const;
const EXTENSION = 'x-amazon-apigateway';

/**
 * Reads the definition that is given inline, or else in a file.
 * @returns undefined if there is none, and a section with the place of one that cannot be read
 */
export function readDefinition(
  draft: Draft,
  body: Section,
  file: Section,
  isRest: boolean,
  findAuthorizer?: FindAuthorizer,
): Definition | Section | undefined {
  const place = hasValue(body) ? body : file;
  if (!hasValue(place)) return undefined;
  const include = { 'Fn::Transform': { Name: 'AWS::Include', Parameters: { Location: file.raw } } };
  const root = place === body ? body : file.with(include);
  judgeValues(root, OPENAPI_VALUES);
  try {
    return root.get('paths').isSet ? readRoot(draft, root, isRest, findAuthorizer) : place;
  } catch (error) {
    if (!(error instanceof ProjectError)) throw error;
    place.report(
      `its own routes are not served, and the others need an fsched token, because of ${error.message}`,
    );
    return place;
  }
}

function readRoot(draft: Draft, root: Section, isRest: boolean, findAuthorizer?: FindAuthorizer): Definition {
  const describe = (name: string): Described | null => {
    const schemes = root.get('securityDefinitions').or(root.get('components').get('securitySchemes'));
    return findAuthorizer?.(name) ?? describeScheme(name, schemes.get(name), isRest, draft.reference);
  };
  const cors = root.get(`${EXTENSION}-cors`);
  const operations = root
    .get('paths')
    .entries()
    .flatMap(([path, item]) => {
      if (item.get('$ref').isSet) item.refuse('$ref is not supported for a path; write its operations here');
      return item
        .entries()
        .filter(([method, operation]) => METHOD.test(method) && operation.isSet)
        .map(([method, operation]) => {
          const route = routeOf(operation, method, path === `/${DEFAULT_ROUTE}` ? DEFAULT_ROUTE : path);
          const integration = readIntegration(
            draft,
            operation.get(`${EXTENSION}-integration`),
            route.method,
            isRest,
          );
          return { ...route, place: operation, integration, ...readSecurity(operation, root, describe) };
        });
    });
  return {
    operations,
    restrictions: ['policy', 'endpoint-configuration']
      .map((key) => root.get(`${EXTENSION}-${key}`))
      .filter(hasValue),
    cors: !isRest && cors.isSet ? readCors(cors, CORS_KEYS) : undefined,
    binaryMediaTypes: readMediaTypes(root.get(`${EXTENSION}-binary-media-types`)),
  };
}

function readSecurity(
  operation: Section,
  root: Section,
  describe: (scheme: string) => Described | null,
): Pick<DefinedOperation, 'restrictions' | 'isExempt' | 'claim' | 'schemes'> {
  const security = operation.get('security').or(root.get('security'));
  const required = security.items().flatMap((requirement) => requirement.entries());
  const schemes = required.map(([name]) => name);
  const read = () => {
    const [first, second] = required.filter(([name]) => name !== 'NONE');
    // API Gateway requires an API key and an authorizer together, even if they are listed as alternatives.
    const described = first && second === undefined ? describe(first[0]) : null;
    return first && described ? { ...described, scopes: first[1] } : null;
  };
  const auth = operation.get(`${EXTENSION}-auth`).or(root.get(`${EXTENSION}-auth`));
  return {
    restrictions: [
      ...(schemes.some((scheme) => scheme !== 'NONE') ? [security] : []),
      ...((auth.get('type').settled() ?? 'NONE') === 'NONE' ? [] : [auth]),
    ],
    claim: { place: security, read },
    schemes: operation.get('security').isSet ? schemes : [],
    isExempt: operation.get('security').isSet && schemes.includes('NONE'),
  };
}

function readIntegration(
  draft: Draft,
  integration: Section,
  method: Operation['method'],
  isRest: boolean,
): Integration | null {
  if (!integration.isSet) return null;
  const type = integration.get('type').settled()?.toLowerCase();
  const response = integration.get('responses').get('default');
  if (type === 'mock')
    return readMock(method, response.get('responseParameters'), response.get('responseTemplates'));
  const isMapped =
    !isRest && ['requestParameters', 'responseParameters'].some((key) => hasValue(integration.get(key)));
  if (type !== 'aws_proxy' || isMapped) return { type: 'other' };
  return proxyTo(
    draft,
    integration.get('uri'),
    isRest ? '1.0' : payloadOf(integration.get('payloadFormatVersion')),
  );
}
