import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withDerivedServer } from '../../../../../node/master/functions/derive-config.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

test("a Go program that the user's command builds is still started as bin/server", async () => {
  const files = memoryFiles({ 'go.mod': 'module shop', 'a.go': 'package main\nfunc main() {}' });
  const serveOf = async (more: object) => {
    const config = { environment: { SHOP_DB: 'a' }, ...more };
    const planned = await withDerivedServer(files, { config, warnings: [], derived: [] }, 4);
    return planned.ok && planned.value?.config.serve;
  };
  assert.equal(await serveOf({}), 'bin/shop');
  assert.equal(await serveOf({ build: 'go build -o bin/server' }), 'bin/server');
});
