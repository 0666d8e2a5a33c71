/** Keys without which a function would lose data, or be open to more callers than its file says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, sam, serverless } from './read.ts';

const samEvent = (more: string): string =>
  sam([`Events: {Get: {Type: Api, Properties: {Path: /a, Method: get, ${more}}}}`]);

test('a misplaced key of access control is refused', () => {
  for (const [text, key] of [
    [samEvent('Authorizer: Login'), /Properties\.Authorizer: /],
    [samEvent('ApiKeyRequired: true'), /Properties\.ApiKeyRequired: /],
    [sam(['Auth: {Authorizer: Login}']), /Fn\.Auth: /],
    [serverless(['events: [http: GET /a]', 'private: true']), /fn\.private: /],
    [serverless(['events: [{http: GET /a, authorizer: aws_iam}]']), /authorizer/],
    [serverless(['authoriser: login']), /fn\.authoriser: /],
  ] as const)
    assert.throws(() => planOf(text), refusal(key), text);
});

test('another unknown key, or one that is off, is only listed', () => {
  for (const text of [
    samEvent('Author: Ann'),
    serverless(['authors: [Ann]']),
    serverless(['private: false']),
  ])
    assert.equal(read(text).findings.length, 1, text);
});

test('a file system and tenant isolation are refused in every format', () => {
  const override = (key: string): string =>
    serverless([], [], `resources: {extensions: {FnLambdaFunction: {Properties: {${key}: {A: b}}}}}`);
  for (const [text, key] of [
    [sam(['FileSystemConfigs: [Arn: a]']), /FileSystemConfigs: /],
    [sam(['TenancyConfig: {TenantIsolationMode: PER_TENANT}']), /TenancyConfig: /],
    [serverless(['fileSystemConfig: {arn: a}']), /fileSystemConfig: /],
    [serverless(['tenancy: {mode: per_tenant}']), /tenancy: /],
    [override('FileSystemConfigs'), /FileSystemConfigs: /],
    [override('TenancyConfig'), /TenancyConfig: /],
  ] as const)
    assert.throws(() => planOf(text), refusal(key), text);
});
