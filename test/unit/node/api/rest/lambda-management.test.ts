/** The parsing of management requests. test/system/cluster/lambda-management.test.ts uses a real client. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { configuredHost } from '../../../../../node/api/rest/control/hosts.ts';
import {
  ARCHITECTURE,
  CreateFunction,
  refuseUnsupported,
  toConfiguration,
} from '../../../../../node/api/rest/lambda/management/function-requests.ts';
import { type Call, parse, targetOf } from '../../../../../node/api/rest/lambda/management/operation.ts';
import { pageOf } from '../../../../../node/api/rest/lambda/management/pages.ts';
import { PERMISSION_OPERATIONS } from '../../../../../node/api/rest/lambda/management/permissions.ts';
import { decodeZip, parseBody } from '../../../../../node/api/rest/lambda/management/request-body.ts';
import type { ApiError } from '../../../../../node/calls/http/errors.ts';
import { aTask } from './fixtures.ts';

const REQUIRED = { FunctionName: 'f', Role: 'arn:aws:iam::123456789012:role/r', Code: {} };
const create = (fields: object) => refuseUnsupported(parse(CreateFunction, { ...REQUIRED, ...fields }), 'f');
const refusal =
  (type: string | undefined, field = '') =>
  (error: ApiError) =>
    error.headers['x-amzn-errortype'] === type && error.statusCode < 500 && error.message.includes(field);

const parsed = (bytes: Buffer) => parseBody(bytes, 'default');

test('an unsupported Lambda field is refused by name, unless its value would not change behaviour', () => {
  for (const [field, refused, neutral] of [
    ['Layers', ['arn'], []],
    ['VpcConfig', { SubnetIds: ['s'] }, { SubnetIds: [], Ipv6AllowedForDualStack: false }],
    ['KMSKeyArn', 'arn', ''],
    ['ImageConfig', { Command: ['a', 'b'] }, { Command: ['app.handler'], EntryPoint: [] }],
    ['Architectures', [ARCHITECTURE === 'arm64' ? 'x86_64' : 'arm64'], [ARCHITECTURE]],
    ['TracingConfig', { Mode: 'Active' }, { Mode: 'PassThrough' }],
    ['EphemeralStorage', { Size: 1024 }, { Size: 512 }],
    ['SnapStart', { ApplyOn: 'PublishedVersions' }, { ApplyOn: 'None' }],
    ['LoggingConfig', { LogFormat: 'JSON' }, { LogFormat: 'Text', LogGroup: '/aws/lambda/f' }],
    ['LoggingConfig', { SystemLogLevel: 'WARN' }, {}],
  ] as const) {
    assert.throws(() => create({ [field]: refused }), refusal(undefined, field));
    create({ [field]: neutral });
  }
  assert.throws(() => create({ Code: { S3Bucket: 'b' } }), refusal(undefined, 'S3Bucket'));
  assert.throws(() => toConfiguration({ Runtime: 'ruby3.3' }), refusal(undefined, 'Runtime'));
  const Environment = { Variables: { LD_PRELOAD: 'x' } };
  assert.throws(() => toConfiguration({ Environment }), refusal(undefined, 'LD_PRELOAD'));
  assert.throws(() => create({ DurableConfig: {} }), refusal(undefined, 'DurableConfig'));
  for (const fields of [{ Timeout: 901 }, { MemorySize: 64 }, { Role: 'admin' }, { Tags: { '': 'x' } }])
    assert.throws(() => create(fields), refusal('ValidationException', Object.keys(fields)[0]));
});

test('a Lambda permission is accepted only if it makes a function URL public unconditionally', async () => {
  const open = {
    StatementId: 's',
    Principal: '*',
    Action: 'lambda:InvokeFunctionUrl',
    FunctionUrlAuthType: 'NONE',
  };
  for (const [field, value] of [
    ['Principal', 's3.amazonaws.com'],
    ['Action', 'lambda:InvokeFunction'],
    ['FunctionUrlAuthType', 'AWS_IAM'],
    ['SourceAccount', '123456789012'],
  ] as const) {
    const call = { body: { ...open, [field]: value } } as unknown as Call;
    await assert.rejects(async () => PERMISSION_OPERATIONS[0]?.run(call), refusal(undefined, field));
  }
});

test("a URL configured through Lambda's API is public only with a permission, and never if the version needs a token", () => {
  const url = { label: 'f', authType: 'NONE', createdAtMs: 1, updatedAtMs: 1 } as const;
  const closed = { tenant: 'default', functionName: 'f', alias: null, tags: [], url, statements: [] };
  const open = { ...closed, statements: [{ id: 's', action: 'lambda:InvokeFunctionUrl' }] } as const;
  for (const [resource, settings, expected] of [
    [closed, { url: 'public' }, 'refused'],
    [open, {}, 'public'],
    [open, { url: 'token' }, 'token'],
  ] as const) {
    const found = configuredHost(resource, { ...aTask('t'), settings });
    assert.equal(found?.type === 'function' ? found.access : found?.type, expected);
  }
});

test('a function can be identified by its name, a partial ARN or a full ARN', () => {
  const target = (name: string, query = '') =>
    targetOf({ tenant: 't', params: {}, query: new URLSearchParams(query) } as Call, name);
  for (const name of [
    'f:live',
    '123456789012:function:f:live',
    'arn:aws:lambda:eu-west-1:000000000000:function:f:live',
  ])
    assert.deepEqual(target(name, 'Qualifier=live'), { tenant: 't', name: 'f', qualifier: 'live' });
  assert.equal(target('f').qualifier, null);
  assert.throws(() => target('f:1', 'Qualifier=2'), refusal(undefined));
  assert.throws(() => target('a:b:c'), refusal('ValidationException'));
});

test('the next page starts after the last key of the previous page, even if that item was deleted', () => {
  const page = (items: readonly string[], query: Record<string, string>) =>
    pageOf(items, new URLSearchParams(query), String);
  const first = page(['c', '', 'b', 'd'], { MaxItems: '2' });
  assert.deepEqual(first.items, ['', 'b']);
  assert.deepEqual(page(['c', 'd'], { MaxItems: '2', Marker: String(first.NextMarker) }), {
    items: ['c', 'd'],
    NextMarker: undefined,
  });
  assert.equal(page([...Array(60).keys()].map(String), { MaxItems: '100' }).items.length, 50);
  assert.throws(() => page([], { MaxItems: '0' }), refusal('ValidationException'));
  assert.throws(() => page([], { Marker: 'x' }), refusal(undefined, 'Marker'));
});

test('a large ZipFile is decoded separately, even with escaped slashes or a variable named ZipFile', async () => {
  const zip = Buffer.concat([Buffer.from('PK'), randomBytes(700_001)]);
  const Environment = { Variables: { ZipFile: 'größe' } };
  const json = JSON.stringify(
    { Environment, Code: { ZipFile: zip.toString('base64') }, Handler: null },
    null,
    1,
  );
  for (const text of [json, json.replaceAll('/', '\\/')]) {
    const { body, zipText } = await parsed(Buffer.from(text));
    assert.deepEqual(body, { Environment, Code: { ZipFile: '' } });
    assert.ok(zip.equals(await buffer(decodeZip(zipText ?? assert.fail()))));
  }
  assert.throws(() => decodeZip(Buffer.from('aGVsbG8=')), refusal(undefined, 'ZipFile'));
  await assert.rejects(
    parsed(Buffer.from(json.replaceAll('ZipFile', 'Other'))),
    refusal('RequestEntityTooLargeException'),
  );
  for (const text of ['[]', '{"a', 'null'])
    await assert.rejects(parsed(Buffer.from(text)), refusal('InvalidRequestContentException'));
});

test('a ZipFile may have any JSON escape and line breaks, also where it is split into pieces', async () => {
  const zip = Buffer.concat([Buffer.from('PK'), Buffer.alloc(200_000, Buffer.of(0xff, 0xfb, 0xef, 7))]);
  const base64 = zip.toString('base64');
  const escaped = base64.replace(/[+=]/g, (each) => (each === '+' ? '\\u002B' : '\\u003d'));
  const decoded = (text: string) => buffer(decodeZip(Buffer.from(text)));
  for (const text of [escaped, base64.replace(/.{76}/g, '$&\\r\\n'), base64.replace(/.{76}/g, '$&\n')])
    assert.ok(zip.equals(await decoded(text)));
  for (let at = 256 * 1024 - 7; at <= 256 * 1024; at++) {
    const text = `${base64.slice(0, at)}\\u00${base64.charCodeAt(at).toString(16)}${base64.slice(at + 1)}`;
    assert.ok(zip.equals(await decoded(text)), `an escape at ${at}`);
  }
  assert.equal(String(await decoded('UEtheg')), 'PKaz');
});

test('decoding a ZipFile lets the event loop turn between its pieces', async (t) => {
  const turn = t.mock.fn();
  setImmediate(turn);
  await buffer(decodeZip(Buffer.from('UEth'.padEnd(600_000))));
  assert.equal(turn.mock.callCount(), 1);
});

test('only a ZipFile above 64 KiB is cut out, and it does not count against the limit of the JSON', async () => {
  const json = (zipBytes: number, restBytes = 0) =>
    Buffer.from(`{"ZipFile":"${'A'.repeat(zipBytes)}"}`.padEnd(zipBytes + restBytes));
  assert.equal((await parsed(json(65_536))).zipText, null);
  assert.equal((await parsed(json(65_537, 262_144))).zipText?.length, 65_537);
  await assert.rejects(parsed(json(65_537, 262_145)), refusal('RequestEntityTooLargeException'));
  assert.deepEqual((await parsed(Buffer.from(' \n'))).body, {});
});

test('a field of the wrong type is reported as such, and an unknown one by its path, cut short', () => {
  for (const Code of ['text', ['a'], null])
    assert.throws(() => create({ Code }), refusal('ValidationException', 'Code'));
  assert.throws(() => create({ Code: { ['x'.repeat(200)]: 1 } }), {
    message: /^Code\.x{123} is not supported/,
  });
  assert.throws(() => create({ VpcConfig: { SubnetIds: [], SecurityGroupIds: ['g'] } }), /VpcConfig/);
});
