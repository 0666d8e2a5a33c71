/** Bundles the dashboard (`node/api/ui/`) for browsers: one page, and assets with content hashes in their names. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'esbuild';

/**
 * Returns the built files with their paths in `folder`. `index.html` is last, because it refers to the others.
 *
 * @param {string} source
 * @param {string} folder
 */
export async function buildUi(source, folder) {
  const { outputFiles } = await build({
    entryPoints: { app: join(source, 'main.tsx') },
    outdir: folder,
    bundle: true,
    write: false,
    minify: true,
    format: 'esm',
    platform: 'browser',
    target: ['es2023', 'chrome120', 'firefox121', 'safari17.4'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
    entryNames: '[name]-[hash]',
    assetNames: '[name]-[hash]',
    loader: { '.woff2': 'file' },
    legalComments: 'none',
    logLevel: 'warning',
  });
  const nameOf = (ending) => basename(outputFiles.find(({ path }) => path.endsWith(ending)).path);
  const page = readFileSync(join(source, 'index.html'), 'utf8')
    .replace('app.js', nameOf('.js'))
    .replace('app.css', nameOf('.css'));
  return [
    ...outputFiles.map(({ path, contents }) => ({ path, contents })),
    { path: join(folder, 'index.html'), contents: Buffer.from(page) },
  ];
}
