import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { withoutInferredCalls } from '../../../../cli/projects/deploy/reconcile.ts';
import { planOf, read, serverless } from './read.ts';
import { arn, lambda, NEVER, ref, resource, samFunction, template } from './templates.ts';

const ALL = ['shop-work@*', 'shop-mail@*', 'shop-mailer@*'];
const FUNCTION = 'arn:aws:lambda:eu-west-1:111122223333:function';
const INVOKE_MAIL = { LambdaInvokePolicy: { FunctionName: ref('Mail') } };

const allow = (Resource: unknown, rest: object = {}) => ({
  Effect: 'Allow',
  Action: 'lambda:InvokeFunction',
  Resource,
  ...rest,
});
const policy = (...Statement: object[]) => ({ Statement });
const sub = (text: string) => ({ 'Fn::Sub': text.replaceAll('{', '${') });

/** The first function's calls. Reading them must not ask the user for a value. */
const callsIn = (...given: Parameters<typeof planOf>) => planOf(...given).functions[0]?.config.calls;

const sam = (properties: object, resources: object = {}) =>
  template(
    {
      Work: samFunction(properties),
      Mail: samFunction({ AutoPublishAlias: 'live' }),
      Mailer: samFunction(),
      ...resources,
    },
    { ...NEVER, Parameters: { Unknown: { Type: 'String' } } },
  );

describe('a SAM template', () => {
  test("a statement's resources become the project's functions that they match", () => {
    for (const [Resource, calls] of [
      [arn('Mail'), ['shop-mail']],
      [
        [arn('Mailer'), ref('Mail.Alias'), arn('Mailer')],
        ['shop-mailer', 'shop-mail@live'],
      ],
      [sub('{Mail.Arn}:*'), ['shop-mail@*']],
      [sub('arn:aws:lambda:{AWS::Region}:{AWS::AccountId}:function:{Mail}'), ['shop-mail']],
      [`${FUNCTION}:shop-mail*`, ['shop-mail@*', 'shop-mailer@*']],
      [`${FUNCTION}:shop-mail*:live`, ['shop-mail@live', 'shop-mailer@live']],
      [`${FUNCTION}:shop-w?rk`, ['shop-work']],
      [`${FUNCTION}:*`, ALL],
      ['arn:aws:lambda:*:*:*', ALL],
      ['*', ALL],
      [[ref('Unknown'), arn('Mail')], ['shop-mail']],
      [`${FUNCTION}:shop.mail`, undefined],
      [`${FUNCTION}:mail`, undefined],
      ['arn:aws:s3:::*', undefined],
      ['arn:aws:lambda:*:*:layer:*', undefined],
      [[arn('Work'), sub('{Mail.Arn}:li*')], ['shop-work']],
    ])
      assert.deepEqual(
        callsIn(sam({ Policies: [policy(allow(Resource))] })),
        calls,
        JSON.stringify(Resource),
      );
  });

  test('only an unconditional permission to invoke counts', () => {
    for (const [rest, calls] of [
      [{ Action: ['s3:GetObject', 'Lambda:Invoke*'] }, ALL],
      [{ Action: '*' }, ALL],
      [{ Action: 'lambda:InvokeFunctionUrl' }, undefined],
      [{ Action: ref('Unknown') }, undefined],
      [{ Condition: { Bool: { 'aws:SecureTransport': true } } }, undefined],
    ] as const)
      assert.deepEqual(callsIn(sam({ Policies: policy(allow('*', rest)) })), calls, JSON.stringify(rest));
  });

  test('a statement that may deny a call leaves the function without calls', () => {
    const beside = (denied: object) =>
      callsIn(sam({ Policies: [INVOKE_MAIL, policy({ Effect: 'Deny', Resource: '*', ...denied })] }));
    assert.equal(beside({ Action: 'lambda:*' }), undefined);
    assert.equal(beside({ NotAction: 's3:*' }), undefined);
    assert.equal(beside({ Action: ref('Unknown') }), undefined);
    const Managed = resource('IAM::ManagedPolicy', {
      PolicyDocument: policy(allow('*', { Effect: 'Deny' })),
    });
    assert.equal(callsIn(sam({ Policies: [INVOKE_MAIL, ref('Managed')] }, { Managed })), undefined);
    assert.deepEqual(beside({ Action: 's3:*' }), ['shop-mail@*']);
  });

  test("SAM's policy template and AWS's managed policy allow every version", () => {
    for (const [Policies, calls] of [
      [[INVOKE_MAIL], ['shop-mail@*']],
      [[{ 'Fn::If': ['Never', INVOKE_MAIL, ref('AWS::NoValue')] }], undefined],
      ['AWSLambdaRole', ALL],
      [['arn:aws:iam::aws:policy/service-role/AWSLambdaRole'], ALL],
      [['AWSLambdaBasicExecutionRole', { S3ReadPolicy: { BucketName: ref('Unknown') } }], undefined],
    ])
      assert.deepEqual(callsIn(sam({ Policies })), calls, JSON.stringify(Policies));
  });

  test("a role's inline and attached policies replace the function's, unless they have a condition", () => {
    const attached = (role: string, callee: string, rest = {}) =>
      resource('IAM::Policy', { Roles: [ref(role)], PolicyDocument: policy(allow(arn(callee))) }, rest);
    const resources = {
      Other: resource('IAM::Role', { ManagedPolicyArns: ['AWSLambdaRole'] }),
      Role: resource('IAM::Role', { Policies: [{ PolicyDocument: policy(allow(arn('Mail'))) }] }),
      Attached: attached('Role', 'Mailer'),
      Conditional: attached('Role', 'Work', { Condition: 'Never' }),
      Foreign: attached('Other', 'Work'),
    };
    const calls = ['shop-mail', 'shop-mailer'];
    assert.deepEqual(callsIn(sam({ Role: arn('Role'), Policies: 'AWSLambdaRole' }, resources)), calls);
    const chosen = { 'Fn::If': ['Never', arn('Other'), arn('Role')] };
    assert.equal(callsIn(sam({ Role: chosen }, resources)), undefined);
    const PolicyDocument = policy(allow('*', { Effect: 'Deny' }));
    for (const Denial of [
      resource('IAM::RolePolicy', { RoleName: ref('Role'), PolicyDocument }),
      resource('IAM::Policy', { Roles: [ref('Role')], PolicyDocument }, { Condition: 'Never' }),
    ])
      assert.equal(callsIn(sam({ Role: arn('Role') }, { ...resources, Denial })), undefined);
    const plain = { Work: lambda({ Role: arn('Role') }), Mail: lambda(), Mailer: lambda(), ...resources };
    assert.deepEqual(callsIn(template(plain, NEVER)), calls);
  });

  test('a function that may already call another Lambda service keeps doing so', () => {
    const KEYS = { AWS_ACCESS_KEY_ID: 'id' };
    for (const [Variables, Resource, calls] of [
      [{ AWS_ENDPOINT_URL: 'http://own' }, arn('Mail'), undefined],
      [{ AWS_ENDPOINT_URL_LAMBDA: 'http://own' }, arn('Mail'), undefined],
      [KEYS, '*', undefined],
      [KEYS, [arn('Mail'), `${FUNCTION}:elsewhere`], undefined],
      [KEYS, arn('Mail'), ['shop-mail']],
    ])
      assert.deepEqual(
        callsIn(sam({ Environment: { Variables }, Policies: policy(allow(Resource)) })),
        calls,
      );
  });

  test('the plan lists the policies once, with what remains of them', () => {
    const { findings } = read(sam({ Policies: [INVOKE_MAIL] }));
    const effects = findings.filter(({ path }) => path.endsWith('Policies')).map(({ effect }) => effect);
    assert.equal(effects.length, 1);
    assert.match(effects.join(), /--calls/);
  });

  test('the inferred calls can be left out', () => {
    const plan = planOf(sam({ Policies: [INVOKE_MAIL] }));
    assert.deepEqual(plan.functions[0]?.config.calls, ['shop-mail@*']);
    assert.equal(withoutInferredCalls(plan).functions[0]?.config.calls, undefined);
  });
});

describe('a serverless.yml', () => {
  const toMail = JSON.stringify([allow(arn('MailLambdaFunction'))]);
  const toItself = JSON.stringify([allow(`${FUNCTION}:shop-dev-fn`)]);
  const SHARED = [`iam: { role: { statements: ${toMail} } }`];
  const OWN = `iamRoleStatements: ${toItself}`;
  const byName = `arn:aws:lambda:\${aws:region}:\${aws:accountId}:function:\${self:service}-\${sls:stage}-mail`;

  for (const [title, lines, provider, calls] of [
    ["the provider's statements apply to each function", [], SHARED, ['shop-dev-mail']],
    ['their older key applies too', [], [`iamRoleStatements: ${toMail}`], ['shop-dev-mail']],
    [
      'an ARN may have variables',
      [],
      [`iamRoleStatements: ${JSON.stringify([allow(byName)])}`],
      ['shop-dev-mail'],
    ],
    ["a function's statements replace the provider's", [OWN], SHARED, ['shop-dev-fn']],
    [
      'a function can inherit them',
      [OWN, 'iamRoleStatementsInherit: true'],
      SHARED,
      ['shop-dev-fn', 'shop-dev-mail'],
    ],
    ["the provider's role has none of them", [], ['role: arn:aws:iam::1:role/all', ...SHARED], undefined],
    ["a function's own role has none of them", ['role: arn:aws:iam::1:role/own'], SHARED, undefined],
  ] as const)
    test(title, () => {
      const file = serverless(lines, ['runtime: python3.13', ...provider], '  mail: { handler: app.mail }');
      assert.deepEqual(callsIn(file), calls);
    });
});
