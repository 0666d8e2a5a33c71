/** Intrinsic functions, conditions, and the references between a template's resources. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { integration, method, part, rest, route } from './api-templates.ts';
import { planOf, read, refusal, variablesOf } from './read.ts';
import { arn, lambda, listedIn, NEVER, ref, resource, samFunction, template } from './templates.ts';

const fn = (name: string, argument: unknown) => ({ [`Fn::${name}`]: argument });
const withValue = (V: unknown, sections: object = {}): string =>
  template(
    { Fn: lambda({ Environment: { Variables: { V } } }) },
    { ...NEVER, Mappings: { M: { a: { b: 'c' } } }, ...sections },
  );
const include = (Location: unknown) => fn('Transform', { Name: 'AWS::Include', Parameters: { Location } });
const askedIn = (text: string): string[] => read(text).questions.map(({ key }) => key);

test("intrinsic functions have CloudFormation's results", () => {
  for (const [value, expected] of [
    [fn('Join', ['-', ['a', fn('If', ['Never', 'b', ref('AWS::NoValue')]), 'c']]), 'a-c'],
    [fn('Select', [1, fn('Split', [',', 'a,b'])]), 'b'],
    [fn('Sub', [`\${ own }\${!kept}\${ AWS::StackName }`, { own: 'a' }]), `a\${kept}shop`],
    [fn('FindInMap', ['M', 'a', 'b', { DefaultValue: 'd' }]), 'c'],
    [fn('FindInMap', ['M', 'a', 'x', { DefaultValue: 'd' }]), 'd'],
    [fn('ToJsonString', { Ref: 'a', size: fn('Length', [1, 2]) }), '{"Ref":"a","size":2}'],
    [include('value.yaml'), 'included'],
  ])
    assert.deepEqual(variablesOf(withValue(value), { files: { 'value.yaml': 'included' } }), { V: expected });
});

test('a malformed intrinsic function is refused with its cause', () => {
  for (const [value, cause] of [
    [fn('Join', ['-']), /list of 2$/],
    [fn('Length', 'a'), /list$/],
    [fn('Select', [2, ['a']]), /item 2/],
    [fn('If', ['Missing', 'a', 'b']), /condition Missing/],
    [fn('FindInMap', ['M', 'a', 'x']), /M\.a\.x/],
    [fn('Base64', ['a']), /a list/],
    [fn('Base64', null), /no value/],
    [{ ...fn('Base64', 'a'), other: 1 }, /other keys/],
    [fn('Transform', { Name: 'Macro' }), /macro Macro/],
    [include('missing.yaml'), /missing\.yaml/],
    [include('s3://bucket/key'), /in S3/],
    [include({ Bucket: 'bucket', Key: 'key' }), /in S3/],
  ] as const)
    assert.throws(() => read(withValue(value)), refusal(cause));
});

test('conditions combine, and must be true or false', () => {
  const result = (C: unknown) =>
    variablesOf(withValue(fn('If', ['C', 'yes', 'no']), { Conditions: { C, On: true } }));
  for (const holding of [
    fn('Or', [false, true]),
    fn('Not', ['false']),
    fn('And', [{ Condition: 'On' }, true]),
  ])
    assert.deepEqual(result(holding), { V: 'yes' });
  assert.deepEqual(result(fn('And', [true, false])), { V: 'no' });
  assert.throws(() => result('maybe'), refusal(/true or false/));
});

test('only the innermost missing value is asked for', () => {
  for (const value of [
    fn('Select', [0, ref('P')]),
    fn('Sub', `{{resolve:ssm:\${P}}}`),
    fn('ImportValue', ref('P')),
  ])
    assert.deepEqual(askedIn(withValue(value, { Parameters: { P: { Type: 'String' } } })), ['P']);
});

test("a plain resource that is left out takes its own questions with it, and not those of SAM's functions", () => {
  const needing = (name: string) => ({ Environment: { Variables: { V: ref(name) } } });
  const text = template({ Fn: samFunction(needing('A')), Plain: lambda(needing('B')), Complete: lambda() });
  assert.deepEqual([askedIn(text), listedIn(text)], [['A'], ['Plain']]);
});

test('two routes of one API cannot match the same requests', () => {
  const resources = {
    Get: method(),
    Named: part(ref('Items'), '{name}'),
    Again: method({ ResourceId: ref('Named') }),
  };
  assert.throws(() => read(rest(resources)), refusal(/^Again: .*\{id\}.*\{name\}/));
});

test('a route that is not served is listed with its integration, if the template has that', () => {
  const text = template({
    Fn: lambda(),
    Api: resource('ApiGatewayV2::Api'),
    Proxy: integration({ IntegrationType: 'HTTP_PROXY' }),
    Proxied: route('GET /a', 'Proxy'),
    Foreign: route('GET /b', '', { Target: 'integrations/abc' }),
  });
  assert.deepEqual(listedIn(text), ['Foreign', 'Proxied', 'Proxy']);
});

test('only a URL without authentication is listed for lack of a permission', () => {
  const listed = (AuthType: string) =>
    listedIn(
      template({ Fn: lambda(), Url: resource('Lambda::Url', { TargetFunctionArn: arn('Fn'), AuthType }) }),
    );
  assert.deepEqual([listed('NONE'), listed('AWS_IAM')], [['Url.AuthType'], []]);
});

test("a function has all of its mappings, and none of another stack's function", () => {
  const mapping = (FunctionName: unknown, queue: string) =>
    resource('Lambda::EventSourceMapping', {
      FunctionName,
      EventSourceArn: `arn:aws:sqs:eu-west-1:111122223333:${queue}`,
    });
  const text = template({
    Fn: lambda({ Environment: { Variables: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' } } }),
    A: mapping(ref('Fn'), 'a'),
    B: mapping(arn('Fn'), 'b'),
    C: mapping('elsewhere', 'c'),
  });
  assert.deepEqual(
    planOf(text).sources?.map(({ name }) => name),
    ['shop-a', 'shop-b'],
  );
  assert.ok(listedIn(text).includes('C'));
});
