import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type SourceFlags, sourceRequestOf } from '../../../cli/triggers/source-flags.ts';
import { kindOf } from '../../../protocols/schema/event-source.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { isolate } from './run-command.ts';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' };
const LOGIN = { KAFKA_USERNAME: 'u', KAFKA_PASSWORD: 'p' };
const SQS = { sqs: 'http://queue.test/1/jobs' };
const KAFKA = { kafka: 'a:1, b:2', topic: 'jobs' };

const fileWith = (t: TestContext, file: string | Buffer) => join(directoryWith(t, { file }), 'file');

async function requestOf(t: TestContext, flags: SourceFlags, variables = {}) {
  using _own = isolate(t, variables);
  return JSON.parse(JSON.stringify(await sourceRequestOf(kindOf(flags), 'f', flags)));
}

test("a queue's region comes from the flag, then an AWS URL, then the variables", async (t) => {
  const both = { AWS_REGION: 'first', AWS_DEFAULT_REGION: 'second' };
  for (const [flags, variables, expected] of [
    [{ region: 'flag' }, both, 'flag'],
    [{ sqs: 'https://sqs.eu-west-1.amazonaws.com/1/jobs' }, both, undefined],
    [{}, both, 'first'],
    [{}, { ...both, AWS_REGION: '' }, 'second'],
    [{}, { AWS_DEFAULT_REGION: '' }, undefined],
  ] as const)
    assert.equal((await requestOf(t, { ...SQS, ...flags }, { ...KEYS, ...variables })).sqs.region, expected);
});

test("credentials come from one place, and include only the broker's variables", async (t) => {
  const shell = { ...KEYS, AWS_SESSION_TOKEN: 'token' };
  const sent = async (flags: SourceFlags) => (await requestOf(t, flags, { ...shell, ...LOGIN })).credentials;
  assert.deepEqual(await sent(SQS), shell);
  assert.deepEqual(await sent({ ...SQS, functionCredentials: true }), {});
  assert.deepEqual(await sent(KAFKA), {});
  assert.deepEqual(await sent({ ...KAFKA, sasl: 'PLAIN', functionCredentials: true }), {});
  const other = fileWith(t, 'KAFKA_USERNAME=u # me\nKAFKA_PASSWORD="q#1"\nOTHER=a#b');
  assert.deepEqual(await sent({ ...KAFKA, sasl: 'PLAIN', credentials: other }), {
    ...LOGIN,
    KAFKA_PASSWORD: 'q#1',
  });
  for (const text of [
    '[default]\r\naws_access_key_id = id\r\naws_secret_access_key = key\r\n',
    'export AWS_ACCESS_KEY_ID=id\nexport AWS_SECRET_ACCESS_KEY="key"\nAWS_SESSION_TOKEN=',
    Buffer.from('\ufeffAWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=key', 'utf16le'),
  ])
    assert.deepEqual(await sent({ ...SQS, credentials: fileWith(t, text) }), KEYS);
});

test('a CA turns TLS on, and numbers, times and filters are parsed', async (t) => {
  const ca = '-----BEGIN CERTIFICATE-----';
  const flags = {
    ...KAFKA,
    brokerCa: fileWith(t, ca),
    maxRetries: '0',
    batchWindow: '500ms',
    filter: ['{"a":[1]}'],
  };
  assert.deepEqual(await requestOf(t, { ...flags, sasl: 'PLAIN' }, LOGIN), {
    function_name: 'f',
    batch_window_seconds: 0.5,
    filters: [{ a: [1] }],
    kafka: { brokers: ['a:1', 'b:2'], topic: 'jobs', sasl: 'PLAIN', tls: true, max_retries: 0 },
    credentials: { ...LOGIN, KAFKA_CA_CERTIFICATE: ca },
  });
  assert.equal((await requestOf(t, KAFKA)).kafka.tls, false);
  assert.equal((await requestOf(t, { ...KAFKA, tls: true })).kafka.tls, true);
});

test('the login of an AMQP URL is taken out of it', async (t) => {
  const { rabbitmq, credentials } = await requestOf(t, {
    amqp: 'amqps://u:p%40@h:1/v?heartbeat=5',
    queue: 'q',
  });
  assert.deepEqual(rabbitmq, { url: 'amqps://h:1/v?heartbeat=5', queue: 'q' });
  assert.deepEqual(credentials, { AMQP_USERNAME: 'u', AMQP_PASSWORD: 'p@' });
  assert.deepEqual((await requestOf(t, { amqp: 'amqp://h' })).credentials, {});
});

test('flags that cannot work are refused with the remedy', async (t) => {
  for (const [flags, message] of [
    [SQS, /^set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or/],
    [{ ...SQS, credentials: fileWith(t, 'AWS_ACCESS_KEY_ID=id') }, /the file must set/],
    [{ ...SQS, credentials: fileWith(t, '[a]\n[b]\n') }, /several profiles/],
    [{ ...SQS, credentials: directoryWith(t) }, /^--credentials: cannot read/],
    [
      { ...KAFKA, sasl: 'PLAIN', credentials: fileWith(t, 'KAFKA_USERNAME=u\nKAFKA_PASSWORD=p#1') },
      /KAFKA_PASSWORD has a #/,
    ],
    [{ kafka: 'a:1' }, /needs --topic/],
    [{ ...KAFKA, credentials: 'x' }, /needs --sasl/],
    [{ ...KAFKA, functionCredentials: true, brokerCa: 'x' }, /KAFKA_CA_CERTIFICATE/],
    [{ ...KAFKA, brokerCa: fileWith(t, 'x') }, /in PEM/],
    ...['[]', '{'].map((text) => [{ ...KAFKA, filter: [text] }, /needs a JSON object/] as const),
    ...['host', 'amqp://u:1/p@h', 'amqp://u:1?p@h', 'amqp://u:1#p', 'amqp://u:%@h'].map(
      (amqp) => [{ amqp }, /percent-encoded$/] as const,
    ),
  ] as const)
    await assert.rejects(requestOf(t, flags), { exitCode: 2, message });
});

test('a client certificate needs its key and turns TLS on, and a start time needs its zone', async (t) => {
  const clientCert = fileWith(t, '-----BEGIN CERTIFICATE-----');
  const clientKey = fileWith(t, '-----BEGIN EC PRIVATE KEY-----');
  const start = '2026-01-31T13:00:00+01:00';
  const { kafka, credentials } = await requestOf(t, { ...KAFKA, clientCert, clientKey, start, bisect: true });
  assert.partialDeepStrictEqual(kafka, { tls: true, bisect: true, start_at: '2026-01-31T12:00:00.000Z' });
  assert.deepEqual(Object.keys(credentials), ['KAFKA_CLIENT_CERTIFICATE', 'KAFKA_CLIENT_KEY']);
  for (const [flags, message] of [
    [{ clientCert }, /need each other/],
    [{ clientCert, clientKey: clientCert }, /--client-key needs a private key/],
    [{ clientCert, clientKey, functionCredentials: true }, /KAFKA_CLIENT_CERTIFICATE/],
    [{ start: '2026-01-31T13:00:00' }, /its zone/],
    [{ start: '2026-13-31T13:00:00Z' }, /--start needs/],
  ] as const)
    await assert.rejects(requestOf(t, { ...KAFKA, ...flags }), message);
});
