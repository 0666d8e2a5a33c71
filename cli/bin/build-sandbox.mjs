/**
 * Builds the programs that run inside a sandbox, where the daemon's chunks and packages are not visible. Each
 * `NAME-program.ts` under node/ becomes one self-contained file, and Python files and shell scripts are copied. Files of that name in
 * node/worker are ordinary modules of the daemon.
 *
 *     node cli/bin/build-sandbox.mjs      rebuilds only dist/sandbox
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { CROSS_COMPILERS, compileProgram } from '../../node/worker/launcher/compile.ts';

const root = join(import.meta.dirname, '../..');

const ESM = {
  format: 'esm',
  outExtension: { '.js': '.mjs' },
  banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
};
/**
 * Build options for the runtimes, which run on the function's Node. CommonJS starts faster, because it needs no ES
 * module loader.
 */
const COMMONJS = { format: 'cjs', outExtension: { '.js': '.cjs' }, target: 'node20' };

async function bundle(source, directory) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [join(root, 'node', source)],
    outdir: directory,
    bundle: true,
    write: false,
    platform: 'node',
    // The functions' default Node runs these programs.
    target: 'node24',
    mainFields: ['module', 'main'],
    // Minify this program, because parsing the TypeScript compiler adds to every cold start.
    minify: source.endsWith('tsc-program.ts'),
    legalComments: 'none',
    logLevel: 'warning',
    ...(source.startsWith('code/runtimes/') ? COMMONJS : ESM),
  });
  return outputFiles[0];
}

const filesIn = (folder) => readdirSync(join(root, folder)).map((name) => join(root, folder, name));

/** Returns the source files of each C program or library, keyed by its name. */
function bridges() {
  const lambda = filesIn('node/code/runtimes/provided');
  const shared = lambda.filter((path) => !['main.c', 'calls.c'].includes(basename(path)));
  return {
    'lambda-bridge': lambda,
    'restart.so': [join(root, 'node/worker/launcher/restart.c')],
    'server-bridge': [
      ...shared,
      ...filesIn('node/code/runtimes/http'),
      join(root, 'node/worker/launcher/dialer.h'),
    ],
  };
}

/** Compiles a bridge for each architecture that has a compiler here. Returns the file names. */
async function buildBridge(name, inputs, directory) {
  const sources = inputs.filter((path) => path.endsWith('.c'));
  const changedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const built = [];
  for (const [architecture, compiler] of Object.entries(CROSS_COMPILERS)) {
    const output = join(directory, name.replace(/^[\w-]+/, `$&-${architecture}`));
    try {
      if (inputs.some((path) => changedAt(path) >= changedAt(output)))
        await compileProgram(
          architecture === process.arch ? 'cc' : compiler,
          ['-pthread', ...sources],
          output,
        );
      built.push(basename(output));
    } catch (error) {
      if (process.env.FSCHED_QUIET_BUILD && architecture !== process.arch && error.code === 'ENOENT')
        continue;
      process.stderr.write(`${architecture} nodes have no ${name} with this build: ${error.message}\n`);
    }
  }
  return built;
}

export async function buildSandbox(directory) {
  const files = [];
  for (const source of readdirSync(join(root, 'node'), { recursive: true })) {
    if (source.endsWith('-program.ts') && !source.startsWith('worker/'))
      files.push(await bundle(source, directory));
    else if (/^code\/.*\.sh$|\.py$/.test(source))
      files.push({
        path: join(directory, basename(source)),
        contents: readFileSync(join(root, 'node', source)),
      });
  }
  const names = new Set(files.map(({ path }) => basename(path)));
  if (names.size !== files.length)
    throw new Error('two sandbox programs have the same file name: rename one');
  mkdirSync(directory, { recursive: true });
  const built = Object.entries(bridges()).map(([name, inputs]) => buildBridge(name, inputs, directory));
  for (const name of (await Promise.all(built)).flat()) names.add(name);
  for (const { path, contents } of files) {
    const draft = `${path}.${process.pid}.tmp`;
    writeFileSync(draft, contents, { mode: path.endsWith('.sh') ? 0o755 : 0o644 });
    renameSync(draft, path);
  }
  for (const name of readdirSync(directory))
    if (!names.has(name) && !name.endsWith('.tmp')) rmSync(join(directory, name), { recursive: true });
}

if (import.meta.main) await buildSandbox(join(root, 'dist/sandbox'));
