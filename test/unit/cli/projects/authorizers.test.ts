import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { guardOf } from '../../../../cli/projects/aws/authorizers.ts';
import { describePlan, eventFieldsOf } from '../../../../cli/projects/deploy/plan-view.ts';
import { Reading } from '../../../../cli/projects/reading/reading.ts';
import { Section } from '../../../../cli/projects/reading/section.ts';
import { routeKeyOf } from '../../../../protocols/schema/route-set.ts';
import { inputsOf, planOf, read, refusal } from './read.ts';

const POOL_ARN = 'arn:aws:cognito-idp:eu-west-1:123456789012:userpool/eu-west-1_Abc';
const POOL_URL = 'https://cognito-idp.eu-west-1.amazonaws.com/eu-west-1_Abc';
const ISSUER = 'https://login.example.com/';
const HEADER = '$request.header.Authorization';

/** Reads a file that must need no answers. Each route is shown with its authorizer and scopes, or else its access. */
function outcome(document: object, options: Parameters<typeof read>[1] = {}) {
  const { plan, questions, findings } = read(JSON.stringify(document), options);
  assert.deepEqual(questions, []);
  const { routes = [], authorizers = [] } = plan?.http ?? {};
  for (const route of routes) assert.ok(route.authorizer === undefined || route.access === 'token');
  const access = Object.fromEntries(
    routes.map((each) => [
      routeKeyOf(each),
      [each.authorizer ?? each.access, ...(each.scopes ?? [])].join(' '),
    ]),
  );
  return {
    access,
    authorizers,
    effects: findings.map(({ path, effect }) => `${path}: ${effect}`).join('\n'),
  };
}

const CODE = { Handler: 'app.handler', Runtime: 'python3.13' };
const ARN = { 'Fn::GetAtt': ['Check', 'Arn'] };

function template(kind: 'Api' | 'HttpApi', api: object, events: Record<string, object>, more: object = {}) {
  const Events = Object.entries(events).map(([name, Auth]) => {
    const id = { [kind === 'Api' ? 'RestApiId' : 'ApiId']: { Ref: 'Front' } };
    return [name, { Type: kind, Properties: { ...id, Path: `/${name}`, Method: 'get', Auth } }];
  });
  const fn = (properties: object) => ({
    Type: 'AWS::Serverless::Function',
    Properties: { ...CODE, InlineCode: 'pass', ...properties },
  });
  return {
    Resources: {
      Front: { Type: `AWS::Serverless::${kind}`, Properties: api },
      Fn: fn({ Events: Object.fromEntries(Events) }),
      Check: fn({ FunctionName: 'check' }),
      ...more,
    },
  };
}
const byDefault = (settings: object, more: object = {}) => ({
  Auth: { DefaultAuthorizer: 'Login', Authorizers: { Login: settings }, ...more },
});
const JWT = { IdentitySource: HEADER, JwtConfiguration: { issuer: ISSUER, Audience: ['shop'] } };

describe("SAM's authorizers", () => {
  test("a JWT authorizer has its own scopes, unless an event's replace them", () => {
    const events = { a: {}, b: { AuthorizationScopes: ['write'] }, c: { Authorizer: 'NONE' } };
    assert.deepEqual(
      outcome(template('HttpApi', byDefault({ ...JWT, AuthorizationScopes: ['read'] }), events)),
      {
        access: { 'GET /a': 'Login read', 'GET /b': 'Login write', 'GET /c': 'public' },
        authorizers: [
          { name: 'Login', type: 'jwt', identitySources: [HEADER], issuers: [ISSUER], audiences: ['shop'] },
        ],
        effects: '',
      },
    );
  });

  test("a REST API takes an event's scopes only together with its Authorizer", () => {
    const api = byDefault({
      UserPoolArn: POOL_ARN,
      AuthorizationScopes: ['read'],
      Identity: { Header: 'X-Id' },
    });
    const { access, authorizers, effects } = outcome(
      template('Api', api, {
        a: { AuthorizationScopes: ['other'] },
        b: { Authorizer: 'Login', AuthorizationScopes: [] },
        c: { Authorizer: 'AWS_IAM' },
      }),
    );
    assert.deepEqual(access, { 'GET /a': 'token', 'GET /b': 'Login', 'GET /c': 'token' });
    assert.deepEqual(authorizers, [
      { name: 'Login', type: 'cognito', identitySources: ['$request.header.X-Id'], issuers: [POOL_URL] },
    ]);
    assert.match(effects, /a\.Properties\.Auth\.AuthorizationScopes: it needs/);
  });

  for (const [kind, settings, expected] of [
    [
      'Api',
      { Identity: { ValidationExpression: 'Bearer .+' } },
      { type: 'token', identitySources: [HEADER], ttlSeconds: 300, pattern: 'Bearer .+' },
    ],
    [
      'Api',
      {
        FunctionPayloadType: 'REQUEST',
        Identity: { QueryStrings: ['k'], Context: ['path'], ReauthorizeEvery: 0 },
      },
      {
        type: 'request',
        identitySources: ['$request.querystring.k', '$context.path'],
        ttlSeconds: 0,
        payload: '1.0',
      },
    ],
    [
      'HttpApi',
      { AuthorizerPayloadFormatVersion: 2, EnableSimpleResponses: true },
      { type: 'request', ttlSeconds: 0, payload: '2.0', simpleResponses: true },
    ],
    [
      'HttpApi',
      {
        AuthorizerPayloadFormatVersion: '1.0',
        Identity: { Headers: ['Authorization'], ReauthorizeEvery: 20 },
      },
      { type: 'request', identitySources: [HEADER], ttlSeconds: 20, payload: '1.0' },
    ],
  ] as const)
    test(`a function decides for an ${kind} with ${JSON.stringify(settings)}`, () =>
      assert.deepEqual(
        outcome(template(kind, byDefault({ FunctionArn: ARN, ...settings }), { a: {} })).authorizers,
        [{ name: 'Login', functionName: 'check', ...expected }],
      ));

  const pool = { Pool: { Type: 'AWS::Cognito::UserPool' }, Client: { Type: 'AWS::Cognito::UserPoolClient' } };
  const ownPool = byDefault({
    IdentitySource: HEADER,
    JwtConfiguration: { issuer: { 'Fn::GetAtt': 'Pool.ProviderURL' }, audience: [{ Ref: 'Client' }] },
  });

  test('a user pool of the same template needs parameters, which are named but not asked for', () => {
    const file = template('HttpApi', ownPool, { a: {} }, pool);
    assert.deepEqual(outcome(file).access, { 'GET /a': 'token' });
    assert.match(outcome(file).effects, /DefaultAuthorizer: .* --param for Pool\.ProviderURL, Client$/m);
    const answers = { 'Pool.ProviderURL': POOL_URL, Client: 'web' };
    assert.partialDeepStrictEqual(outcome(file, { answers }).authorizers, [
      { issuers: [POOL_URL], audiences: ['web'] },
    ]);
  });

  test("a pool's id is enough, without the region and the account", () => {
    const arn = { 'Fn::Sub': `arn:aws:cognito-idp:\${AWS::Region}:\${AWS::AccountId}:userpool/\${Pool}` };
    const file = template('Api', byDefault({ UserPoolArn: arn }), { a: {} }, pool);
    assert.deepEqual(outcome(file, { answers: { Pool: 'eu-west-1_Abc' } }).authorizers[0]?.issuers, [
      POOL_URL,
    ]);
  });

  const closed = (operation: object, Auth: object) => ({
    Auth,
    DefinitionBody: {
      paths: {
        '/a': {
          get: { ...operation, 'x-amazon-apigateway-integration': { type: 'aws_proxy', uri: 'check' } },
        },
      },
    },
  });
  const two = {
    DefaultAuthorizer: 'Login',
    Authorizers: { Login: { FunctionArn: ARN }, Weak: { UserPoolArn: POOL_ARN } },
  };

  test("an operation's own security replaces the default authorizer", () =>
    assert.deepEqual(outcome(template('Api', closed({ security: [{ Weak: ['x'] }] }, two), {})).access, {
      'GET /a': 'Weak x',
    }));

  for (const [title, api, event, effect] of [
    [
      'a foreign function',
      byDefault({ FunctionArn: 'arn:aws:lambda:r:1:function:other' }),
      {},
      /outside this project/,
    ],
    [
      'an API key',
      byDefault({ FunctionArn: ARN }),
      { ApiKeyRequired: true },
      /another setting also restricts/,
    ],
    [
      'a resource policy',
      byDefault({ FunctionArn: ARN }, { ResourcePolicy: { IpRangeWhitelist: ['a'] } }),
      {},
      /also/,
    ],
    [
      'a misspelt key',
      byDefault({ UserPoolArn: POOL_ARN, AuthorizationScope: ['x'] }),
      {},
      /Scope: unknown key/,
    ],
    [
      'a lookahead',
      byDefault({ FunctionArn: ARN, Identity: { ValidationExpression: '(?=a).*' } }),
      {},
      /pattern/,
    ],
    [
      'a misspelt identity',
      byDefault({ FunctionArn: ARN, Identity: { Heder: 'X' } }),
      {},
      /Heder: unknown key/,
    ],

    ['a long cache', byDefault({ FunctionArn: ARN, Identity: { ReauthorizeEvery: 3601 } }), {}, /ttlSeconds/],
    ['no pool', byDefault({ UserPoolArn: 'pool' }), {}, /ARN of a user pool/],
    ['a bad scope', byDefault({ UserPoolArn: POOL_ARN, AuthorizationScopes: ['a b'] }), {}, /scope/],
    ['an unknown name', byDefault({ FunctionArn: ARN }), { Authorizer: 'Nope' }, /has no Nope/],
    ['a choice that SAM ignores', closed({}, two), { Authorizer: 'Weak' }, /set OverrideApiAuth/],
    [
      'a key in the definition',
      closed({ security: [{ Weak: [] }, { api_key: [] }] }, two),
      {},
      /cannot be enforced/,
    ],
  ] as const)
    test(`with ${title}, the route needs a token and the file still deploys`, () => {
      const { access, authorizers, effects } = outcome(template('Api', api, { a: event }));
      assert.deepEqual([access, authorizers], [{ 'GET /a': 'token' }, []]);
      assert.match(effects, effect);
    });

  test("a pool's issuer is in the region of its id, or else of its ARN", () => {
    const pools = [
      'arn:aws-cn:cognito-idp:x:1:userpool/cn-north-1_A',
      'arn:aws:cognito-idp:eu-west-1:1:userpool/B',
    ];
    assert.deepEqual(
      outcome(template('Api', byDefault({ UserPoolArn: pools }), { a: {} })).authorizers[0]?.issuers,
      [
        'https://cognito-idp.cn-north-1.amazonaws.com.cn/cn-north-1_A',
        'https://cognito-idp.eu-west-1.amazonaws.com/B',
      ],
    );
  });

  test('a name is made valid, and a function takes no scopes, nor a request authorizer a pattern', () => {
    const Identity = { Headers: ['A, ,'], ValidationExpression: 'a', ReauthorizeEvery: 0 };
    const settings = {
      FunctionArn: ARN,
      FunctionPayloadType: 'REQUEST',
      AuthorizationScopes: ['x'],
      Identity,
    };
    for (const [given, name] of [
      ['_my login', 'my-login'],
      ['__', 'authorizer'],
      ['a'.repeat(60), 'a'.repeat(56)],
    ] as const) {
      const api = { Auth: { DefaultAuthorizer: given, Authorizers: { [given]: settings } } };
      const { access, authorizers } = outcome(template('Api', api, { a: {} }));
      assert.deepEqual(
        [access, authorizers[0]?.identitySources],
        [{ 'GET /a': name }, ['$request.header.A']],
      );
    }
  });

  test('an authorizer that does not restrict the route is not read', () => {
    const place = new Section({}, 'Auth', new Reading(inputsOf('')), (data) => data);
    assert.equal(guardOf([], { place, read: () => assert.fail() }), undefined);
  });

  test('a secret parameter is not stored in the routes', () => {
    const settings = { ...JWT, JwtConfiguration: { issuer: ISSUER, audience: [{ Ref: 'Id' }] } };
    const Parameters = { Id: { Type: 'String', NoEcho: true, Default: 'hidden' } };
    const { access, effects } = outcome({
      Parameters,
      ...template('HttpApi', byDefault(settings), { a: {} }),
    });
    assert.deepEqual(access, { 'GET /a': 'token' });
    assert.match(effects, /cannot be sealed/);
  });
});

describe('plain CloudFormation', () => {
  const Check = {
    Type: 'AWS::Lambda::Function',
    Properties: { ...CODE, FunctionName: 'check', Code: { ZipFile: 'pass' } },
  };
  const resource = (type: string, Properties: object) => ({ Type: `AWS::ApiGateway${type}`, Properties });
  const proxy = { 'x-amazon-apigateway-integration': { type: 'aws_proxy', uri: ARN } };

  test('routes refer to authorizer resources, and a route that is left out is not opened to their users', () => {
    const ApiId = { Ref: 'Api' };
    const route = (RouteKey: string, integration: string, more: object) =>
      resource('V2::Route', {
        ApiId,
        RouteKey,
        Target: { 'Fn::Sub': `integrations/\${${integration}}` },
        ...more,
      });
    const jwt = { AuthorizationType: 'JWT', AuthorizerId: { Ref: 'Login' } };
    const { access, authorizers } = outcome({
      Resources: {
        Check,
        Api: resource('V2::Api', {}),
        Login: resource('V2::Authorizer', {
          ApiId,
          AuthorizerType: 'JWT',
          IdentitySource: ['$request.querystring.t'],
          JwtConfiguration: { Issuer: ISSUER, Audience: ['shop'] },
        }),
        Proxy: resource('V2::Integration', { ApiId, IntegrationType: 'AWS_PROXY', IntegrationUri: ARN }),
        Other: resource('V2::Integration', { ApiId, IntegrationType: 'HTTP_PROXY' }),
        All: route('ANY /{proxy+}', 'Proxy', { ...jwt, AuthorizationScopes: ['read'] }),
        Shared: route('GET /shared', 'Proxy', { ...jwt, AuthorizerId: 'abc123' }),
        Admin: route('GET /admin', 'Other', { AuthorizationType: 'AWS_IAM' }),
      },
    });
    assert.deepEqual(access, {
      'ANY /{proxy+}': 'Login read',
      'GET /shared': 'token',
      'GET /admin': 'token',
    });
    assert.partialDeepStrictEqual(authorizers, [
      { type: 'jwt', identitySources: ['$request.querystring.t'] },
    ]);
  });

  test('a method has a REST authorizer, whose sources are separated by commas', () => {
    const RestApiId = { Ref: 'Api' };
    const IdentitySource = 'method.request.header.A, stageVariables.b';
    const found = outcome({
      Resources: {
        Check,
        Api: resource('::RestApi', {}),
        Login: resource('::Authorizer', { RestApiId, Type: 'REQUEST', AuthorizerUri: ARN, IdentitySource }),
        Get: resource('::Method', {
          RestApiId,
          HttpMethod: 'GET',
          ResourceId: { 'Fn::GetAtt': 'Api.RootResourceId' },
          AuthorizationType: 'CUSTOM',
          AuthorizerId: { Ref: 'Login' },
          Integration: { Type: 'AWS_PROXY', Uri: ARN },
        }),
      },
    });
    assert.partialDeepStrictEqual(found, {
      access: { 'GET /': 'Login' },
      authorizers: [{ identitySources: ['$request.header.A', '$stageVariables.b'], ttlSeconds: 300 }],
      effects: '',
    });
  });

  test('a security scheme gives its settings, and is not applied with an unknown key', () => {
    const withScheme = (type: string, settings: object) => {
      const s = { name: 'X-Key', 'x-amazon-apigateway-authorizer': settings };
      const Body = {
        components: { securitySchemes: { s } },
        security: [{ s: [] }],
        paths: { '/a': { get: proxy } },
      };
      return outcome({ Resources: { Check, Api: resource(type, { Body }) } });
    };
    const request = { type: 'REQUEST', authorizerUri: ARN, identitySource: 'method.request.querystring.k' };
    assert.deepEqual(withScheme('::RestApi', request).authorizers[0]?.identitySources, [
      '$request.querystring.k',
    ]);
    assert.match(
      withScheme('::RestApi', { ...request, identitySorce: '' }).effects,
      /identitySorce: unknown key/,
    );
    const jwt = {
      type: 'jwt',
      identitySource: HEADER,
      jwtConfiguration: { issuer: ISSUER, audience: ['shop'] },
    };
    assert.deepEqual(withScheme('V2::Api', jwt).authorizers[0]?.issuers, [ISSUER]);
  });

  test('OpenAPI security schemes of two APIs keep apart under one name', () => {
    const body = (path: string, scheme: object) => ({
      Body: {
        components: { securitySchemes: { s: scheme } },
        security: [{ s: [] }],
        paths: { [path]: { get: proxy } },
      },
    });
    const extension = 'x-amazon-apigateway-authorizer';
    const { access, authorizers } = outcome({
      Resources: {
        Check,
        Rest: resource(
          '::RestApi',
          body('/a', { name: 'X-Key', [extension]: { type: 'token', authorizerUri: ARN } }),
        ),
        Http: resource(
          'V2::Api',
          body('/b', {
            openIdConnectUrl: `${POOL_URL}/.well-known/openid-configuration`,
            [extension]: { type: 'jwt', identitySource: HEADER, jwtConfiguration: { audience: ['shop'] } },
          }),
        ),
      },
    });
    assert.deepEqual(access, { 'GET /a': 's', 'GET /b': 's-2' });
    assert.partialDeepStrictEqual(authorizers, [
      { name: 's', type: 'token', identitySources: ['$request.header.X-Key'] },
      { name: 's-2', issuers: [POOL_URL] },
    ]);
  });
});

describe('serverless.yml', () => {
  const service = (type: string, uses: readonly unknown[], provider: object = {}, more: object = {}) => ({
    service: 'shop',
    provider: { name: 'aws', ...provider },
    functions: {
      check: { handler: 'app.check' },
      fn: {
        handler: 'app.handler',
        events: uses.map((authorizer, index) => ({
          [type]: { method: 'get', path: `/${index}`, authorizer },
        })),
      },
    },
    ...more,
  });
  const accessOf = (file: object) => Object.values(outcome(file).access);

  test("httpApi events name the provider's authorizers", () => {
    const authorizers = {
      login: { identitySource: HEADER, issuerUrl: ISSUER, audience: 'shop' },
      own: { type: 'request', functionName: 'check', enableSimpleResponses: true },
      foreign: { type: 'request', functionArn: 'arn:aws:lambda:r:1:function:other' },
    };
    const uses = ['login', { name: 'login', scopes: ['a'] }, 'own', 'foreign', { type: 'aws_iam' }];
    const file = service('httpApi', uses, { httpApi: { authorizers } });
    assert.deepEqual(accessOf(file), ['login', 'login a', 'own', 'token', 'token']);
    assert.partialDeepStrictEqual(outcome(file).authorizers, [
      { type: 'jwt', issuers: [ISSUER], audiences: ['shop'] },
      { type: 'request', functionName: 'shop-dev-check', payload: '2.0', simpleResponses: true },
    ]);
  });

  test('http events name a function, a user pool or a resource', () => {
    const Properties = {
      Type: 'COGNITO_USER_POOLS',
      IdentitySource: 'method.request.header.X',
      ProviderARNs: [POOL_ARN],
    };
    const resources = { Resources: { Own: { Type: 'AWS::ApiGateway::Authorizer', Properties } } };
    const shared = { type: 'COGNITO_USER_POOLS', authorizerId: { Ref: 'Own' } };
    const byArn = {
      name: 'r',
      type: 'request',
      resultTtlInSeconds: 0,
      arn: { 'Fn::GetAtt': 'CheckLambdaFunction.Arn' },
    };
    const file = service(
      'http',
      ['check', { arn: POOL_ARN, scopes: ['a'] }, shared, byArn],
      {},
      { resources },
    );
    assert.deepEqual(accessOf(file), ['check', 'eu-west-1_Abc a', 'Own', 'r']);
    assert.deepEqual(outcome(file).effects, '');
    assert.deepEqual(outcome(file).authorizers, [
      {
        name: 'check',
        type: 'token',
        identitySources: [HEADER],
        functionName: 'shop-dev-check',
        ttlSeconds: 300,
      },
      { name: 'eu-west-1_Abc', type: 'cognito', identitySources: [HEADER], issuers: [POOL_URL] },
      { name: 'Own', type: 'cognito', identitySources: ['$request.header.X'], issuers: [POOL_URL] },
      { name: 'r', type: 'request', functionName: 'shop-dev-check', ttlSeconds: 0, payload: '1.0' },
    ]);
  });

  test('events with the same authorizer share its settings, as the framework merges them', () => {
    const first = { name: 'check', resultTtlInSeconds: 0, identityValidationExpression: 'a+' };
    assert.partialDeepStrictEqual(outcome(service('http', [first, 'check'])), {
      access: { 'GET /0': 'check', 'GET /1': 'check' },
      authorizers: [{ ttlSeconds: 0, pattern: 'a+' }],
    });
  });

  test('an ARN alone names a user pool or a function, and the last pattern of merged events applies', () => {
    const arn = 'arn:aws:lambda:us-east-1:123456789012:function:shop-dev-check';
    const patterns = ['a', 'b', ''].map((each) => ({ name: 'check', identityValidationExpression: each }));
    const request = { name: 'r', type: 'request', arn };
    assert.partialDeepStrictEqual(
      outcome(service('http', [POOL_ARN, arn, request, ...patterns])).authorizers,
      [
        { type: 'cognito', issuers: [POOL_URL] },
        { name: 'shop-dev-check', type: 'token', functionName: 'shop-dev-check' },
        { name: 'r', identitySources: [HEADER], ttlSeconds: 300 },
        { name: 'check', pattern: 'b' },
      ],
    );
    assert.deepEqual(accessOf(service('http', [`${arn}:live`])), ['token']);
  });

  const own = {
    Type: 'AWS::ApiGateway::Authorizer',
    Properties: { Type: 'COGNITO_USER_POOLS', ProviderARNs: [POOL_ARN] },
  };
  const ofOwn = { type: 'COGNITO_USER_POOLS', authorizerId: { Ref: 'Own' } };
  const login = { identitySource: HEADER, issuerUrl: ISSUER, audience: 'shop' };
  const withJwt = { ...own, Properties: { ...own.Properties, JwtConfiguration: { Issuer: ISSUER } } };
  for (const [type, use, resources, effect, settings = {}] of [
    ['http', { type: 'cognito_user_pools', arn: 'pool' }, {}, /ARN of a user pool/],
    ['http', 'aws_iam', {}, /cannot be enforced/],
    ['http', { type: 'aws_iam' }, {}, /cannot be enforced/],
    ['http', ofOwn, { Resources: { Own: own }, extensions: { Own: { Properties: {} } } }, /defined once/],
    ['http', ofOwn, { Resources: { Own: { ...own, Type: 'AWS::SQS::Queue' } } }, /expected a Ref/],
    ['http', ofOwn, { Resources: { Own: withJwt } }, /not supported for a REST API/],
    ['httpApi', { type: 'aws_iam' }, {}, /cannot be enforced/],
    ['httpApi', 'absent', {}, /has no absent/],
    ['httpApi', { name: 'login', scope: 'a' }, {}, /scope: unknown key/],
    ['httpApi', 'login', {}, /audiences: unknown key/, { audiences: 'a' }],
    [
      'httpApi',
      'login',
      { extensions: { HttpApiAuthorizerLogin: { Properties: {} } } },
      /AuthorizerLogin: cannot be enforced/,
    ],
  ] as const)
    test(`an ${type} event needs a token with ${JSON.stringify(use)} and ${effect}`, () => {
      const provider = { httpApi: { authorizers: { login: { ...login, ...settings } } } };
      const { access, effects } = outcome(service(type, [use], provider, { resources }));
      assert.deepEqual(access, { 'GET /0': 'token' });
      assert.match(effects, effect);
    });

  test('what cannot be translated needs a token', () => {
    const uses = [
      'aws_iam',
      'absent',
      `\${ssm:/arn}`,
      { type: 'TOKEN', authorizerId: 'abc' },
      { name: 'check', scope: 'a' },
    ];
    assert.deepEqual(new Set(accessOf(service('http', uses))), new Set(['token']));
    assert.match(
      outcome(service('http', uses)).effects,
      /events\[2\]\.http\.authorizer: .*--param for ssm:\/arn/,
    );
    const extensions = { CheckApiGatewayAuthorizer: { Properties: { IdentityValidationExpression: 'a' } } };
    assert.deepEqual(accessOf(service('http', ['check'], {}, { resources: { extensions } })), ['token']);
    assert.deepEqual(accessOf(service('http', ['check'], { endpointType: 'private' })), ['token']);
  });
});

describe('fsched.json', () => {
  const options = { file: 'fsched.json' };
  const project = (route: object, authorizers: object) =>
    JSON.stringify({
      authorizers,
      functions: { check: { alias: 'live' }, fn: { routes: [{ path: '/', ...route }] } },
    });
  const login = { type: 'jwt', issuers: [ISSUER], audiences: ['shop'] };

  test('authorizers reach the request and the dry run', () => {
    const plan = planOf(project({ authorizer: 'login', scopes: ['a'] }, { login }), options);
    assert.partialDeepStrictEqual(eventFieldsOf(plan).http, {
      routes: [{ access: 'token', authorizer: 'login', scopes: ['a'] }],
      authorizers: [{ name: 'login', ...login }],
    });
    assert.match(describePlan(plan).join('\n'), /login \(a\) or token.*Authorizer login: jwt, issued by/s);
    const own = { type: 'token', function_name: 'check', ttl_seconds: 5 };
    assert.deepEqual(
      eventFieldsOf(planOf(project({ authorizer: 'own' }, { own }), options)).http?.authorizers,
      [{ name: 'own', ...own, function_name: 'check@live' }],
    );
  });

  for (const [route, authorizers, message] of [
    [{ authorizer: 'login' }, {}, /does not define/],
    [{}, { login }, /no route has the authorizer login/],
    [{ authorizer: 'login', access: 'public' }, { login }, /is public and has an authorizer/],
    [{ authorizer: 'login' }, { login: { ...login, issuer: ISSUER } }, /unknown key "issuer"/],
    [{ authorizer: 'login' }, { login: { ...login, algorithms: ['HS256'] } }, /algorithms/],
    [{ authorizer: 'own' }, { own: { type: 'token', function_name: 'other' } }, /has no other/],
  ] as const)
    test(`it is refused with ${message}`, () =>
      assert.throws(() => planOf(project(route, authorizers), options), refusal(message)));
});
