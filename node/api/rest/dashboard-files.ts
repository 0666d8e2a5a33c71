/** The dashboard's files, as built by `cli/bin/build.mjs`. They are few and small, so they are kept in memory. */
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { orNull } from '../../base/lib/or-null.ts';

const isSource = import.meta.url.endsWith('.ts');
const SHIPPED = fileURLToPath(new URL(isSource ? '../../../dist/ui/' : './ui/', import.meta.url));

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  woff2: 'font/woff2',
  svg: 'image/svg+xml',
};

export interface DashboardFile {
  readonly content: Buffer;
  readonly type: string;
}

/** Returns the files by name. The map is empty if the dashboard was not built. */
export function readDashboard(folder = SHIPPED): ReadonlyMap<string, DashboardFile> {
  const files = new Map<string, DashboardFile>();
  for (const name of orNull(() => readdirSync(folder)) ?? []) {
    const type = TYPES[name.slice(name.lastIndexOf('.') + 1)];
    // Temporary files of a build in progress have another extension and are skipped.
    if (type !== undefined) files.set(name, { content: readFileSync(folder + name), type });
  }
  return files;
}
