/**
 * TensorFlow.js on the fastest back end that this machine has: `tfjs-node` where its native library could be installed,
 * else WebAssembly, else plain JavaScript. All three compute the same within float tolerance.
 */
import { createRequire } from 'node:module';
import { dirname, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import type * as core from '@tensorflow/tfjs-core';

export const BACKENDS = ['tfjs-node', 'wasm', 'cpu'] as const;
export type BackendName = (typeof BACKENDS)[number];

export interface TensorBackend {
  readonly name: BackendName;
  readonly tf: typeof core;
}

/** Kept in a variable: whether the package is there is known only at run time. */
const NATIVE_PACKAGE: string = '@tensorflow/tfjs-node';

/**
 * @param only tried alone, for comparisons
 * @throws when none of them can be had
 */
export async function openBackend(only?: BackendName): Promise<TensorBackend> {
  const failures: string[] = [];
  for (const name of only === undefined ? BACKENDS : [only]) {
    try {
      return { name, tf: await open(name) };
    } catch (error) {
      failures.push(`${name}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
  throw new Error(`TensorFlow.js has no back end here (${failures.join('; ')})`);
}

async function open(name: BackendName): Promise<typeof core> {
  if (name === 'tfjs-node') {
    const load = createRequire(import.meta.url);
    // tfjs-node 4.22 calls these deprecated helpers, which Node is removing.
    const util = load('node:util');
    util.isNullOrUndefined ??= (value: unknown): boolean => value === null || value === undefined;
    util.isArray = Array.isArray;
    // CommonJS, so that it and what it brings share one core.
    const tf: typeof core = load(NATIVE_PACKAGE);
    await use(tf, 'tensorflow');
    return tf;
  }
  const tf = await import('@tensorflow/tfjs-core');
  tf.env().set('IS_TEST', true); // or the core advertises tfjs-node on standard error at each start
  if (name === 'wasm') {
    const wasm = await import('@tensorflow/tfjs-backend-wasm');
    wasm.setWasmPaths(wasmFolder());
    // One thread: sums in one order, so that a seed gives the same weights; and the other CPUs are for functions.
    wasm.setThreadsCount(1);
  } else {
    await import('@tensorflow/tfjs-backend-cpu');
  }
  await use(tf, name);
  return tf;
}

/** The bundle has it beside itself, and no packages. */
function wasmFolder(): string {
  if (!import.meta.url.endsWith('.ts')) return fileURLToPath(new URL('./tensorflow/', import.meta.url));
  return dirname(createRequire(import.meta.url).resolve('@tensorflow/tfjs-backend-wasm')) + sep;
}

async function use(tf: typeof core, backend: string): Promise<void> {
  if (!(await tf.setBackend(backend))) throw new Error(`the back end ${backend} does not start`);
  await tf.ready();
  // A backend can load and still fail on its first operation.
  const product = tf.tidy(() => tf.matMul([[1, 2]], [[3], [4]]).dataSync()[0]);
  if (product !== 11) throw new Error(`a test multiplication returned ${product} instead of 11`);
}
