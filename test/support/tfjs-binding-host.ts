/**
 * Loads the real tfjs-node with a fake binding whose operations all return argv[2], and prints which backend is
 * chosen.
 */
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { mock } from 'node:test';
import { openBackend } from '../../predictor/model/tensor-backend.ts';

const isBinding = (path: unknown): boolean => String(path).endsWith('tfjs_binding.node');
const binding = {
  TF_FLOAT: 1,
  TF_INT32: 3,
  isUsingGpuDevice: () => false,
  createTensor: () => 1,
  deleteTensor: () => undefined,
  executeOp: () => [{ id: 1, shape: [1, 1], dtype: 1 }],
  tensorDataSync: () => Float32Array.of(Number(process.argv[2])),
};

const { existsSync } = fs;
mock.method(fs, 'existsSync', (path: string) => isBinding(path) || existsSync(path));
const { prototype } = createRequire(import.meta.url)('node:module');
const load = prototype.require;
prototype.require = function (path: string): unknown {
  return isBinding(path) ? binding : load.call(this, path);
};
process.stdout.write((await openBackend()).name);
