/**
 * Checks the generated client types. After an API change, regenerate them with FSCHED_REWRITE=1 and review the diff.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type OpenApiDocument, typesOf } from '../../support/openapi-types.ts';
import { startRest } from '../node/api/rest/harness.ts';

const FILE = join(import.meta.dirname, '../../../client/api.ts');

test('the generated client types match the OpenAPI document', async () => {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/openapi.json');
  const types = typesOf(json as unknown as OpenApiDocument);
  if (process.env.FSCHED_REWRITE === '1') writeFileSync(FILE, types);
  assert.ok(
    readFileSync(FILE, 'utf8') === types,
    'client/api.ts is of another document: write it anew with FSCHED_REWRITE=1',
  );
});
