/**
 * Bundles the program into dist/: `fsched.js`, one file for each worker thread (`NAME-worker.ts` becomes
 * `NAME-worker.js` beside it), and shared chunks. A bundle more than halves the time to start. Heavy commands
 * are dynamic imports, which splitting keeps out of the light ones.
 *
 *     node cli/bin/build.mjs [FOLDER]
 *
 * With FSCHED_QUIET_BUILD set, it does not report a missing cross compiler or Valgrind.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { VERSION } from '../../node/base/lib/version.ts';
import { CROSS_COMPILERS, compileLauncher, HEADERS, SOURCES } from '../../node/worker/launcher/compile.ts';
import { linkOnePass } from '../../predictor/onepass/tool.ts';
import { manualPages } from '../manual.ts';
import { makeProgram } from '../program.ts';
import { buildClient } from './build-client.mjs';
import { buildSandbox } from './build-sandbox.mjs';
import { buildUi } from './build-ui.mjs';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const dist = resolve(process.argv[2] ?? join(root, 'dist'));
const isQuiet = Boolean(process.env.FSCHED_QUIET_BUILD);

const workers = ['node', 'predictor']
  .flatMap((room) => readdirSync(join(root, room), { recursive: true }).map((name) => join(root, room, name)))
  .filter((path) => path.endsWith('-worker.ts'));

/** CommonJS packages that are bundled into an ES module still expect `require`, `__filename` and `__dirname`. */
const banner = [
  "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);",
  'const { filename: __filename, dirname: __dirname } = import.meta;',
].join('');

/**
 * Importing `node:http` evaluates all of its exports, which loads the WebSocket client of Node's `fetch` (50 ms on a
 * slow machine). `process.getBuiltinModule` avoids that.
 */
const withoutFetch = {
  name: 'without-fetch',
  setup({ onResolve, onLoad }) {
    const builtin = "process.getBuiltinModule('node:http')";
    onResolve({ filter: /^(node:)?http$/ }, ({ path, kind }) =>
      kind === 'import-statement' || kind === 'dynamic-import'
        ? { path, namespace: kind === 'import-statement' ? 'without-fetch' : 'without-fetch-later' }
        : undefined,
    );
    onLoad({ filter: /./, namespace: 'without-fetch' }, () => ({ contents: `module.exports = ${builtin};` }));
    // A dynamic `import()` of a bundled CommonJS module has no named exports, so list them here.
    onLoad({ filter: /./, namespace: 'without-fetch-later' }, () => ({
      contents: `export const { Agent, request } = ${builtin};`,
    }));
  },
};

/** Patches that remove needless per-message work from mesh libraries. The build fails if one no longer applies. */
const CORRECTIONS = [
  {
    // Reading a length from an empty buffer throws an error, which captures a stack trace.
    file: /utils\/dist\/src\/length-prefixed-decoder\.js$/,
    old: 'while (true) {',
    new: 'while (this.buffer.byteLength > 0) {',
  },
  {
    // Yamux sends a window update for every message. Send one only when half of the window is used.
    file: /libp2p-yamux\/dist\/src\/stream\.js$/,
    old: 'this.recvWindowCapacity >= this.recvWindow && flags === 0',
    new: 'this.recvWindowCapacity > this.recvWindow / 2 && flags === 0',
  },
];
const uncorrected = new Set(CORRECTIONS);
const corrected = {
  name: 'corrected',
  setup({ onLoad }) {
    for (const correction of CORRECTIONS) {
      onLoad({ filter: correction.file }, ({ path }) => {
        const parts = readFileSync(path, 'utf8').split(correction.old);
        if (parts.length !== 2) throw new Error(`${path} has changed: is "${correction.new}" still needed?`);
        uncorrected.delete(correction);
        return { contents: parts.join(correction.new) };
      });
    }
  },
};

const result = await build({
  absWorkingDir: root,
  entryPoints: [
    { in: join(root, 'cli/main.ts'), out: 'fsched' },
    ...workers.map((path) => ({ in: path, out: basename(path, '.ts') })),
  ],
  outdir: dist,
  bundle: true,
  splitting: true,
  write: false,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  // Prefer the ES module builds of packages, because they tree-shake better than CommonJS.
  // The Kafka client's compression library would otherwise read its WebAssembly from its own directory.
  alias: { '@platformatic/wasm-utils': join(root, 'node_modules/@platformatic/wasm-utils/dist/bundled.js') },
  mainFields: ['module', 'main'],
  conditions: ['node', 'import'],
  minifyWhitespace: true,
  minifySyntax: true,
  legalComments: 'none',
  chunkNames: 'chunk-[hash]',
  // Do not bundle this package, because it looks for its native code in its own directory at run time.
  external: ['classic-level'],
  banner: { js: banner },
  logLevel: 'warning',
  plugins: [withoutFetch, corrected],
});

for (const { file } of uncorrected)
  throw new Error(`no package contains ${file} any more: check whether its patch is still needed`);

// Data that is read at run time, copied beside the bundle: the model and the curves for further training.
const SHIPPED = [
  'model.weights',
  'footprint-slowdown.weights',
  'footprint-traffic.weights',
  'curves.csv',
  'curves.json',
];
const shipped = SHIPPED.map((name) => ({
  path: join(dist, 'data', name),
  contents: readFileSync(join(root, 'predictor/data', name)),
}));

// TensorFlow chooses among these WebAssembly builds at run time, depending on the CPU.
const tensorflow = join(root, 'node_modules/@tensorflow/tfjs-backend-wasm/dist');
const wasm = readdirSync(tensorflow)
  .filter((name) => name.endsWith('.wasm'))
  .map((name) => ({ path: join(dist, 'tensorflow', name), contents: readFileSync(join(tensorflow, name)) }));

const day = new Date(
  process.env.SOURCE_DATE_EPOCH ? Number(process.env.SOURCE_DATE_EPOCH) * 1000 : Date.now(),
);
const manual = manualPages(await makeProgram({}), { version: VERSION, date: day.toISOString().slice(0, 10) });
const pages = [...manual].map(([name, contents]) => ({ path: join(dist, 'man', name), contents }));

const ui = await buildUi(join(root, 'node/api/ui'), join(dist, 'ui'));
const client = await buildClient(join(root, 'client'), join(dist, 'client'));

// The native launcher is compiled for each architecture that has a compiler here. Its sources are shipped for all
// other architectures.
const launcher = join(root, 'node/worker/launcher');
const sources = [...SOURCES, ...HEADERS].map((name) => ({
  path: join(dist, 'launcher', name),
  contents: readFileSync(join(launcher, name)),
}));
// The source of the Valgrind tool, which each node compiles against its own Valgrind. A node without a compiler tries
// the prebuilt tool.
const onepass = {
  path: join(dist, 'onepass/onepass.c'),
  contents: readFileSync(join(root, 'predictor/onepass/onepass.c')),
};

// Files are replaced atomically and old chunks are removed last, so a starting daemon sees a complete build.
for (const folder of ['client', 'data', 'launcher', 'man', 'onepass', 'tensorflow', 'ui'])
  mkdirSync(join(dist, folder), { recursive: true });
const launchers = [];
for (const [architecture, compiler] of Object.entries(CROSS_COMPILERS)) {
  const name = `launcher-${architecture}`;
  try {
    await compileLauncher(architecture === process.arch ? 'cc' : compiler, launcher, join(dist, name));
    launchers.push(name);
  } catch (error) {
    if (isQuiet && architecture !== process.arch && error.code === 'ENOENT') continue;
    const why = error.killed ? 'the compiler timed out' : error.message.split('\n', 1)[0];
    process.stderr.write(
      `skipped ${name} (${why}): nodes of that architecture compile it themselves or run without it\n`,
    );
  }
}
const found = (process.env.PATH ?? '').split(delimiter).map((folder) => join(folder, 'valgrind'));
const cache = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');
for (const [architecture, compiler] of Object.entries(CROSS_COMPILERS)) {
  const isOurs = architecture === process.arch;
  // Valgrind for another architecture cannot be installed, so `get-valgrind.sh` unpacks it into the user's cache
  // directory.
  const valgrind = isOurs
    ? found.find(existsSync)
    : join(cache, `fsched/valgrind-${architecture}/usr/bin/valgrind`);
  const scratch = mkdtempSync(join(dist, 'onepass.'));
  try {
    const target = { architecture, compiler: isOurs ? 'cc' : compiler };
    const name = await linkOnePass(realpathSync(valgrind ?? 'valgrind'), scratch, target);
    renameSync(join(scratch, name), join(dist, 'onepass', name));
  } catch {
    if (isQuiet) continue;
    process.stderr.write(
      `skipped the valgrind tool for ${architecture}: those nodes compile it themselves or need more executions per benchmark\n`,
    );
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
await buildSandbox(join(dist, 'sandbox'));
const entriesLast = [
  ...shipped,
  ...sources,
  ...pages,
  ...wasm,
  onepass,
  ...ui,
  ...client,
  ...result.outputFiles,
].toSorted(
  (a, b) => Number(basename(b.path).startsWith('chunk-')) - Number(basename(a.path).startsWith('chunk-')),
);
for (const file of entriesLast) {
  const draft = `${file.path}.${process.pid}.tmp`;
  writeFileSync(draft, file.contents);
  renameSync(draft, file.path);
}
const current = new Set([
  'client',
  'data',
  'launcher',
  'man',
  'onepass',
  'sandbox',
  'tensorflow',
  'ui',
  ...launchers,
  ...result.outputFiles.map((file) => basename(file.path)),
]);
for (const name of readdirSync(dist)) {
  if (!current.has(name) && !name.endsWith('.tmp'))
    rmSync(join(dist, name), { recursive: true, force: true });
}

const parts = new Set(ui.map(({ path }) => basename(path)));
for (const name of readdirSync(join(dist, 'ui')))
  if (!parts.has(name) && !name.endsWith('.tmp')) rmSync(join(dist, 'ui', name));

const bytes = result.outputFiles.reduce((sum, file) => sum + file.contents.length, 0);
if (!isQuiet)
  process.stderr.write(`built ${basename(dist)}/: ${current.size} files, ${Math.round(bytes / 1024)} KiB\n`);
