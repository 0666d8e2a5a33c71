/**
 * Installs the real tfjs-node once into the user's cache. Its install script would download TensorFlow from outside
 * the registry, so the binding is compiled against conda-forge's library instead.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import manifest from '../../packaging/native-tensorflow/package.json' with { type: 'json' };
import { condaPrefix } from './conda.ts';

const PACKAGE = '@tensorflow/tfjs-node';
const run = promisify(execFile);

/** Returns a directory for `NODE_PATH`. */
export async function installTfjsNode(): Promise<string> {
  const version = manifest.optionalDependencies[PACKAGE];
  const tensorflow = await condaPrefix('libtensorflow=2.8.0');
  const prefix = join(tensorflow, `tfjs-node-${version}`);
  const modules = join(prefix, 'node_modules');
  const cwd = join(modules, PACKAGE);
  const binding = join(cwd, 'lib/napi-v8/tfjs_binding.node');
  if (existsSync(binding)) return modules;
  await run('npm', [
    'install',
    '--prefix',
    prefix,
    '--ignore-scripts',
    '--no-audit',
    `${PACKAGE}@${version}`,
  ]);
  const flags = [
    '-std=c++17',
    '-O2',
    '-shared',
    '-fPIC',
    '-DNAPI_VERSION=8',
    `-I${tensorflow}/include`,
    `-I${join(process.execPath, '../../include/node')}`,
  ];
  const libraries = [
    `-L${tensorflow}/lib`,
    `-Wl,-rpath,${tensorflow}/lib`,
    '-ltensorflow',
    '-ltensorflow_framework',
  ];
  const sources = ['binding/tfjs_backend.cc', 'binding/tfjs_binding.cc'];
  mkdirSync(join(binding, '..'), { recursive: true });
  await run('g++', [...flags, ...sources, ...libraries, '-o', `${binding}.new`], { cwd });
  renameSync(`${binding}.new`, binding);
  return modules;
}
