/** A 413 names the limit that applies to the request, and a remedy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_JSON_BYTES } from '../../../../../node/api/rest/lambda/management/request-body.ts';
import { MAX_RUN_EVENT_BYTES } from '../../../../../protocols/schema/async-event.ts';
import { MAX_EVENT_BYTES } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { type Rest, sendRaw, startFollower, startRest } from './harness.ts';
import { startManaged } from './lambda-master.ts';

const OPTIONS = { maxBodyBytes: 300_000, maxUploadBytes: 10_000_000, maxFileBytes: 20_000_000 };
const HUGE = 30_000_000;
const SUBMISSION = OPTIONS.maxBodyBytes + MAX_RUN_EVENT_BYTES;

/** A gateway identifies the signer of a call before it looks at the body, which it needs to check the signature. */
function signature(): string {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const credential = `KEY/${time.slice(0, 8)}/us-east-1/lambda/aws4_request`;
  const authorization = `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=host, Signature=${'0'.repeat(64)}`;
  return `X-Amz-Date: ${time}\r\nAuthorization: ${authorization}\r\n`;
}

/** Announces a body without sending it, and returns the message of the 413. */
async function refusalOf({ port }: Rest, route: string, bytes: number): Promise<string> {
  const head = `${route} HTTP/1.1\r\nHost: localhost\r\n${route.endsWith('/invocations') ? signature() : ''}Content-Type: application/json\r\nContent-Length: ${bytes}\r\n\r\n`;
  const response = await sendRaw(port, head, /"\}$/);
  assert.match(response, /^HTTP\/1\.1 413 /, route);
  return JSON.parse(response.slice(response.indexOf('{'))).message;
}

const assertNames = (message: unknown, limit: number, remedy: string) =>
  assert.match(String(message), new RegExp(` ${limit} bytes.*[;:] .*${remedy}`));

test("a body just above its route's limit, or above every limit, is refused with that route's limit", async () => {
  await using rest = await startRest(OPTIONS);
  rest.stub.accessKey = async () => succeed({ principal: aPrincipal(), secret: 's' });
  for (const [route, sizes, limit, remedy] of [
    ['POST /submit', [SUBMISSION + 1, HUGE], SUBMISSION, 'POST /files'],
    ['PUT /projects/p', [300_001, HUGE], 300_000, 'split the project'],
    ['POST /functions/f/invoke', [MAX_EVENT_BYTES + 1, HUGE], MAX_EVENT_BYTES, 'less data'],
    ['POST /functions/f/invoke?durable=true', [MAX_EVENT_BYTES + 1, HUGE], MAX_RUN_EVENT_BYTES, 'input file'],
    ['POST /controller/task/new', [HUGE], 10_000_000, '--max-upload-bytes$'],
    ['POST /files', [20_000_001], 20_000_000, '--max-file-bytes$'],
    ['POST /2015-03-31/functions/f/invocations', [HUGE], MAX_EVENT_BYTES, 'less data'],
    // Here the node's limit is lower than the route's.
    ['POST /2015-03-31/functions', [HUGE], 10_000_000, 'smaller request, or raise --max-upload-bytes'],
  ] as const)
    for (const bytes of sizes) assertNames(await refusalOf(rest, route, bytes), limit, remedy);
});

test('a node that forwards requests names the same limits', async () => {
  await using master = await startRest(OPTIONS);
  await using follower = await startFollower(master, OPTIONS);
  for (const [method, path, bytes, limit, remedy] of [
    ['POST', '/submit', SUBMISSION, SUBMISSION, 'POST /files'],
    ['PUT', '/projects/p', 300_000, 300_000, 'split the project'],
    ['POST', '/functions/f/invoke?durable=true', MAX_EVENT_BYTES, MAX_RUN_EVENT_BYTES, 'input file'],
  ] as const) {
    const { status, json } = await follower.call(method, path, { text: 'x'.repeat(bytes) });
    assert.equal(status, 413);
    assertNames(json.message, limit, remedy);
  }
});

test('only the Lambda operations that take code may exceed the limit of a JSON request', async () => {
  await using lambda = await startManaged();
  const body = { ZipFile: 'A'.repeat(MAX_JSON_BYTES) };
  const isTooLarge = async (part: string) =>
    (await lambda.send('PUT', `/2015-03-31/functions/f/${part}`, body)).status === 413;
  assert.deepEqual([await isTooLarge('configuration'), await isTooLarge('code')], [true, false]);
});
