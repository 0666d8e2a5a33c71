import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const HOST = fileURLToPath(new URL('../../support/tfjs-binding-host.ts', import.meta.url));
const skip =
  !existsSync(join(import.meta.dirname, '../../../node_modules/@tensorflow/tfjs-node')) && 'needs tfjs-node';
const backendWith = (product: string): string =>
  execFileSync(process.execPath, [HOST, product], { encoding: 'utf8', stdio: 'pipe' });

test('tfjs-node computes on this version of Node', { skip }, () => {
  assert.equal(backendWith('11'), 'tfjs-node');
});

test('a TensorFlow backend that computes a wrong result is not selected', { skip }, () => {
  assert.equal(backendWith('0'), 'wasm');
});
