/**
 * Opens TensorFlow.js with the first backend that works: `tfjs-node` if its native library is installed, then
 * WebAssembly, then plain JavaScript. All three give the same results within float tolerance.
 */
import { globSync } from 'node:fs';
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

/** The package is optional, so its name is in a variable and is resolved only at run time. */
const NATIVE_PACKAGE: string = '@tensorflow/tfjs-node';

/** Whether the install script of `tfjs-node` has produced its native library. This does not load the library. */
export function hasNativeLibrary(from: string = import.meta.url): boolean {
  try {
    const cwd = dirname(createRequire(from).resolve(`${NATIVE_PACKAGE}/package.json`));
    return globSync('lib/*/tfjs_binding.node', { cwd }).length > 0;
  } catch {
    return false;
  }
}

/**
 * Opens the first backend that works.
 * @param only restricts the choice to one backend, for comparisons
 * @throws if no backend works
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
    // Load tfjs-node as CommonJS, so that it shares one instance of tfjs-core with its dependencies.
    const tf: typeof core = load(NATIVE_PACKAGE);
    await use(tf, 'tensorflow');
    return tf;
  }
  const tf = await import('@tensorflow/tfjs-core');
  tf.env().set('IS_TEST', true); // Stops tfjs-core from advertising tfjs-node on standard error.
  if (name === 'wasm') {
    const wasm = await import('@tensorflow/tfjs-backend-wasm');
    wasm.setWasmPaths(wasmFolder());
    // A single thread sums in a fixed order, so a seed always gives the same weights. It also leaves the other CPUs
    // free for functions.
    wasm.setThreadsCount(1);
  } else {
    await import('@tensorflow/tfjs-backend-cpu');
  }
  await use(tf, name);
  return tf;
}

/** Returns the directory of the WebAssembly files. In a build, they are beside the bundle and not in node_modules. */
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
