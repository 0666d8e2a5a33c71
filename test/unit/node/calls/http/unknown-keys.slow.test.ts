/** No route ignores an unknown key silently. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fastify } from 'fastify';
import { addKeyHooks } from '../../../../../node/api/rest/key-hooks.ts';
import { type Reply, startFollower, startRest } from '../../api/rest/harness.ts';
import { FUNCTIONS, startManaged } from '../../api/rest/lambda-master.ts';

const WARNING = 'ignored unknown key "typo" in the query';
/** The original routes, probes and pages. */
const TOLERANT =
  /^post \/(submit|controller\/task\/\w+|cluster\/worker\/add)$|^get \/(cluster\/workers|\w+z(\/calls)?|metrics|openapi\.json|tls-check|ui.*)?$/;
const warningOf = ({ headers }: Reply) => headers['fsched-warning'];

test('every documented route names an unknown query key, in a warning or in a refusal', async () => {
  await using rest = await startRest();
  const paths = (await rest.call('GET', '/openapi.json')).json.paths as Record<string, object>;
  const silent: string[] = [];
  for (const [template, methods] of Object.entries(paths))
    for (const method of Object.keys(methods)) {
      const reply = await rest.call(method.toUpperCase(), `${template.replace(/\{\w+\}/g, 'a')}?typo=1`);
      const isRefused = reply.status === 400 && /"typo" in the query/.test(String(reply.json.message));
      const isStrict = !TOLERANT.test(`${method} ${template}`);
      if (isStrict ? !isRefused : warningOf(reply) !== WARNING)
        silent.push(`${method} ${template}: ${reply.text}`);
    }
  assert.ok(Object.keys(paths).length > 50);
  assert.deepEqual(silent, []);
});

test('an original route responds as without the key, with a warning, also through another node', async () => {
  await using master = await startRest();
  await using follower = await startFollower(master);
  const path = '/cluster/workers';
  for (const rest of [master, follower]) {
    const plain = await rest.call('GET', path);
    const mistyped = await rest.call('GET', `${path}?typo=1`);
    assert.equal(mistyped.status, plain.status);
    assert.partialDeepStrictEqual(mistyped.json, plain.json);
    assert.deepEqual([warningOf(plain), warningOf(mistyped)], [undefined, WARNING], path);
  }
  assert.equal(warningOf(await master.call('HEAD', '/healthz?typo=1')), WARNING);
  assert.equal(warningOf(await master.call('GET', '/ui?typo=1')), WARNING);
  assert.equal((await master.call('GET', '/nothing?typo=1')).status, 404);
  const many = await master.call('GET', `/cluster/workers?${[...'abcdefghij'].join('&')}`);
  assert.equal(String(warningOf(many)).split('; ').length, 8);
});

test('an unknown key in the body is refused', async () => {
  await using rest = await startRest();
  const reply = await rest.call('POST', '/runs/cancel', {
    run_ids: ['a'],
    typo: 1,
  });
  assert.equal(reply.status, 400);
  assert.match(String(reply.json.message), /"typo" in the body/);
  const needless = await rest.call('DELETE', '/functions/f', { dry_run: true }, { 'content-length': '16' });
  assert.match(String(needless.json.message), /"dry_run" in the body/);
});

test('a new route refuses unknown query keys without declaring anything', async () => {
  await using app = fastify();
  addKeyHooks(app);
  app.get('/new', async () => ({}));
  const refused = await app.inject('/new?typo=1');
  assert.deepEqual([(await app.inject('/new')).statusCode, refused.statusCode], [200, 400]);
  assert.match(refused.json().message, /"typo" in the query; allowed keys: none/);
});

test('a warning survives a streamed response, and joins the warnings of the response', async () => {
  await using app = fastify();
  addKeyHooks(app);
  app.get('/ui/:file', (_request, reply) => void reply.hijack().raw.writeHead(200, {}).end());
  app.get('/cluster/workers', async () => ({ warnings: ['own'] }));
  assert.equal((await app.inject('/ui/a?typo=1')).headers['fsched-warning'], WARNING);
  assert.deepEqual((await app.inject('/cluster/workers?typo=1')).json(), { warnings: ['own', WARNING] });
});

test('an unknown form field gives a warning', async () => {
  await using rest = await startRest();
  const form = new FormData();
  for (const field of ['name', 'typo']) form.set(field, 'f');
  form.set('file', new Blob(['print(1)']), 'a.py');
  assert.deepEqual((await rest.form(form)).json.warnings, ['ignored unknown key "typo" in the form']);
});

test("Lambda's operations warn of the query keys that they do not read", async () => {
  await using rest = await startManaged();
  await rest.create();
  for (const [method, url] of [
    ['GET', `${FUNCTIONS}?FunctionVersion=ALL&MaxItems=1`],
    ['GET', `${FUNCTIONS}/f?Qualifier=1`],
    ['GET', `${FUNCTIONS}/f/versions?MaxItems=1`],
    ['GET', `${FUNCTIONS}/f/aliases?FunctionVersion=1&MaxItems=1`],
    ['GET', '/2021-10-31/functions/f/urls?Marker=a'],
    ['DELETE', `${FUNCTIONS}/f/policy/a?RevisionId=1`],
    ['DELETE', '/2017-03-31/tags/f?tagKeys=a&tagKeys=b'],
    ['POST', `${FUNCTIONS}/f/invocations?Qualifier=1`],
    ['POST', '/2021-11-15/functions/f/response-streaming-invocations?Qualifier=1'],
  ] as const) {
    const plain = await rest.send(method, url);
    const mistyped = await rest.send(method, `${url}&typo=1`);
    assert.deepEqual(
      [warningOf(plain), warningOf(mistyped), mistyped.status],
      [undefined, WARNING, plain.status],
      url,
    );
  }
});

test('probes and scrapers, which often add a query, are never refused for it', async () => {
  await using rest = await startRest();
  for (const path of ['/', '/healthz', '/livez', '/readyz', '/metrics', '/openapi.json']) {
    const plain = await rest.call('GET', path);
    const extended = await rest.call('GET', `${path}?typo=1`);
    assert.deepEqual([extended.status, warningOf(extended)], [plain.status, WARNING], path);
  }
});
