/** Bundles the API client (`client/`) and its type declarations for browsers and Node. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';

const tsc = join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc');

/** Generic compiler settings, as a consumer of the client might use, instead of this repository's. */
const SETTINGS =
  '--ignoreConfig --strict --skipLibCheck --module nodenext --target es2022 --lib es2022,dom,dom.iterable --types'.split(
    ' ',
  );

/**
 * Returns the built files with their paths in `folder`.
 *
 * @param {string} source
 * @param {string} folder
 */
export async function buildClient(source, folder) {
  const { outputFiles } = await build({
    entryPoints: [join(source, 'index.ts')],
    outdir: folder,
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'neutral',
    mainFields: ['module', 'main'],
    target: 'es2022',
    logLevel: 'warning',
  });
  const scratch = mkdtempSync(join(tmpdir(), 'fsched-client-'));
  try {
    const emit = ['--declaration', '--emitDeclarationOnly', '--rewriteRelativeImportExtensions', '--outDir'];
    execFileSync(process.execPath, [tsc, join(source, 'index.ts'), ...SETTINGS, '', ...emit, scratch], {
      stdio: ['ignore', 2, 2],
    });
    const types = readdirSync(scratch).map((name) => ({
      path: join(folder, name),
      contents: readFileSync(join(scratch, name)),
    }));
    return [...types, ...outputFiles.map(({ path, contents }) => ({ path, contents }))];
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
