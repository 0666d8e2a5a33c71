/**
 * Builds the programs that run inside a sandbox, where the daemon's chunks and packages are not visible. Each
 * `NAME-program.ts` under node/ becomes one self-contained file, and each Python file is copied. Files of that name in
 * node/worker are ordinary modules of the daemon.
 *
 *     node cli/bin/build-sandbox.mjs      rebuilds only dist/sandbox
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'esbuild';

const root = join(import.meta.dirname, '../..');

const ESM = {
  format: 'esm',
  outExtension: { '.js': '.mjs' },
  banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
};
/** For node/runtimes, whose start-up time every call pays: CommonJS does not need the ES module loader. */
const COMMONJS = { format: 'cjs', outExtension: { '.js': '.cjs' } };

async function bundle(source, directory) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [join(root, 'node', source)],
    outdir: directory,
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node24',
    mainFields: ['module', 'main'],
    legalComments: 'none',
    logLevel: 'warning',
    ...(source.startsWith('runtimes/') ? COMMONJS : ESM),
  });
  return outputFiles[0];
}

export async function buildSandbox(directory) {
  const files = [];
  for (const source of readdirSync(join(root, 'node'), { recursive: true })) {
    if (source.endsWith('-program.ts') && !source.startsWith('worker/'))
      files.push(await bundle(source, directory));
    else if (source.endsWith('.py'))
      files.push({
        path: join(directory, basename(source)),
        contents: readFileSync(join(root, 'node', source)),
      });
  }
  const names = new Set(files.map(({ path }) => basename(path)));
  if (names.size !== files.length)
    throw new Error('two sandbox programs have the same file name: rename one');
  mkdirSync(directory, { recursive: true });
  for (const { path, contents } of files) {
    const draft = `${path}.${process.pid}.tmp`;
    writeFileSync(draft, contents);
    renameSync(draft, path);
  }
  for (const name of readdirSync(directory))
    if (!names.has(name) && !name.endsWith('.tmp')) rmSync(join(directory, name), { recursive: true });
}

if (import.meta.main) await buildSandbox(join(root, 'dist/sandbox'));
