import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createConfig, lintFromString } from '@redocly/openapi-core';
import { Check } from 'typebox/schema';
import { VERSION } from '../../../../../node/base/lib/version.ts';
import { type Reply, startRest } from './harness.ts';
import { SCOPE_OF } from './routes.ts';

interface Media {
  readonly schema?: object;
  readonly example?: unknown;
  readonly examples?: Readonly<Record<string, { readonly value: unknown }>>;
}
interface Operation {
  readonly operationId?: string;
  readonly summary?: string;
  readonly tags?: readonly string[];
  readonly security?: readonly object[];
  readonly 'x-scope'?: string;
  readonly parameters?: readonly { name: string; in: string; required?: boolean; schema?: object }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, Media>> };
  readonly responses: Readonly<
    Record<string, { readonly description?: string; readonly content?: Readonly<Record<string, Media>> }>
  >;
}
interface Document {
  readonly openapi: string;
  readonly info: { readonly title: string; readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly tags: readonly { readonly name: string }[];
}

/** Loads the document with every `$ref` resolved. */
async function load(): Promise<Document> {
  const { json } = await fetchDocument();
  const { schemas } = json.components as { readonly schemas: Readonly<Record<string, object>> };
  const resolve = (_key: string, value: unknown): unknown => {
    const { $ref, ...beside } = (value ?? {}) as { readonly $ref?: string };
    if ($ref === undefined) return value;
    const schema = schemas[$ref.replace('#/components/schemas/', '')];
    assert.ok(schema, `${$ref} leads nowhere`);
    return { ...schema, ...beside };
  };
  return JSON.parse(JSON.stringify(json, resolve)) as Document;
}
const operations = (document: Document) =>
  Object.entries(document.paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
  );

const routes = Object.keys(SCOPE_OF);

/** Generating the document is costly, so the tests read it from one server. */
let served: Promise<Reply> | undefined;

function fetchDocument(): Promise<Reply> {
  served ??= (async () => {
    await using rest = await startRest();
    return await rest.call('GET', '/openapi.json');
  })();
  return served;
}

test('the OpenAPI document covers every route', async () => {
  const document = await load();
  const documented = operations(document).map(({ method, path }) => `${method} ${path}`);
  assert.deepEqual(documented.sort(), routes);
});

test('the API description is a well-formed OpenAPI 3.1 document', async () => {
  const document = await load();
  assert.match(document.openapi, /^3\.1\.\d+$/);
  assert.deepEqual([document.info.title, document.info.version], ['fsched', VERSION]);
  const tags = new Set(document.tags.map((tag) => tag.name));
  const ids = new Set<string>();
  for (const { path, method, operation } of operations(document)) {
    const where = `${method} ${path}`;
    assert.match(operation.operationId ?? '', /^[a-z][A-Za-z]+$/, where);
    assert.ok(!ids.has(operation.operationId as string), `${where}: operation id twice`);
    ids.add(operation.operationId as string);
    assert.ok(operation.summary, where);
    assert.ok(operation.tags?.every((tag) => tags.has(tag)) && operation.tags.length > 0, where);
    const inPath = [...path.matchAll(/\{(\w+)\}/g)].map((match) => match[1]);
    const parameters = operation.parameters ?? [];
    assert.deepEqual(
      parameters.filter((parameter) => parameter.in === 'path').map((parameter) => parameter.name),
      inPath,
    );
    for (const parameter of parameters) {
      assert.ok(['path', 'query', 'header'].includes(parameter.in), where);
      const isNeeded = parameter.in === 'path' || `${where} ${parameter.name}` === 'GET /tls-check domain';
      assert.equal(parameter.required === true, isNeeded, `${where} ${parameter.name}`);
      assert.ok(parameter.schema, where);
    }
    for (const [status, response] of Object.entries(operation.responses)) {
      assert.match(status, /^[1-5]\d\d$/, where);
      assert.ok(response.description && response.description !== 'Default Response', `${where} ${status}`);
      if (Number(status) >= 400) assert.ok(response.content?.['application/json'], `${where} ${status}`);
    }
    assert.ok('401' in operation.responses && '500' in operation.responses, where);
  }
});

test('the OpenAPI document passes a linter', async () => {
  const { text: source } = await fetchDocument();
  const config = await createConfig({ extends: ['recommended-strict'] });
  const problems = await lintFromString({ source, absoluteRef: 'openapi.json', config });
  assert.deepEqual(
    problems.map(({ ruleId, message, location }) => [ruleId, message, location[0]?.pointer]),
    [],
  );
});

test('every JSON request and response schema is a named component', async () => {
  const { json } = await fetchDocument();
  for (const { path, method, operation } of operations(json as unknown as Document))
    for (const [what, holder] of [
      ['the body', operation.requestBody] as const,
      ...Object.entries(operation.responses),
    ]) {
      const schema = holder?.content?.['application/json']?.schema;
      const isNamed = schema === undefined || '$ref' in schema || path === '/openapi.json';
      assert.ok(isNamed, `${method} ${path}: ${what}`);
    }
});

test('routes whose requests can safely be resent document the Idempotency-Key header', async () => {
  const keyed = operations(await load()).filter(({ operation }) =>
    operation.parameters?.some(({ name }) => name === 'Idempotency-Key'),
  );
  assert.deepEqual(
    keyed.map(({ path }) => path),
    [
      '/functions',
      '/functions/{name}',
      '/projects/{name}',
      '/projects/{name}/rollback',
      '/controller/task/run',
      '/controller/task/benchmark',
      '/submit',
      '/runs/batch',
      '/functions/{name}/rollback',
      '/functions/{name}/exec',
      '/functions/{name}/invoke',
      '/runs/cancel',
      '/arrays',
      '/arrays/{array_id}/items',
      '/arrays/{array_id}/retry-failed',
      '/schedules',
      '/schedules/{name}/pause',
      '/event-sources/{name}/pause',
      '/cluster/workers/{id}/drain',
    ],
  );
});

test('every example in the OpenAPI document fits its schema', async () => {
  let checked = 0;
  for (const { path, method, operation } of operations(await load())) {
    const media = [operation.requestBody, ...Object.values(operation.responses)].flatMap((holder) =>
      Object.values(holder?.content ?? {}),
    );
    for (const { schema, example, examples } of media) {
      const values = [
        ...(example === undefined ? [] : [example]),
        ...Object.values(examples ?? {}).map((item) => item.value),
      ];
      if (operation.operationId !== 'createTask')
        assert.ok(values.length > 0, `${method} ${path}: no example`);
      for (const value of values) {
        assert.ok(Check(schema as object, value), `${method} ${path}: ${JSON.stringify(value)}`);
        checked += 1;
      }
    }
  }
  assert.ok(checked > 100, String(checked));
});

test('the OpenAPI document says which scope each route needs, and which need no token', async () => {
  const { json } = await fetchDocument();
  assert.deepEqual(json.security, [{ token: [] }]);
  for (const { path, method, operation } of operations(json as unknown as Document)) {
    const scope = SCOPE_OF[`${method} ${path}`];
    const where = `${method} ${path}`;
    if (scope === 'anyone' || scope === 'probe') assert.deepEqual(operation.security, [], where);
    else assert.equal(operation['x-scope'], scope, where);
  }
});

test('every route that documents Idempotency-Key rejects an invalid key', async () => {
  await using rest = await startRest();
  const keyed = operations(await load()).filter(({ operation }) =>
    operation.parameters?.some(({ name }) => name === 'Idempotency-Key'),
  );
  assert.ok(keyed.length > 0);
  for (const { path, method } of keyed) {
    const headers = { 'idempotency-key': 'k'.repeat(256) };
    const { status, json } = await rest.call(method, path.replace(/\{\w+\}/, 'x'), {}, headers);
    assert.equal(status, 400, path);
    assert.match(String(json.message), /^Idempotency-Key must be/, path);
  }
});
