/** Reads a single Fetch module, and the directory whose files precede it, as a framework's build leaves them. */
import { dirname, join } from 'node:path';
import type { Project } from '../plans/project.ts';
import { isPublic, prefixOf } from '../runtimes/static/public-paths.ts';
import { WRANGLER_FILES, withRules } from './cloudflare.ts';
import { NETLIFY_FILE } from './netlify.ts';
import { EMPTY_PLAN, type Reading, SCRIPT } from './reading.ts';
import { skippedWarnings } from './rules.ts';
import { PlatformError, quoted } from './section.ts';
import { VERCEL_FILE } from './vercel.ts';

const MAX_SCANNED = 200;
const MAX_MODULE_BYTES = 1024 * 1024;
const RELATIVE_IMPORT = /\b(?:from|import|require)[\s(]{0,8}["'`](\.\.?\/[^"'`\n]{1,255})["'`]/g;
const ENDINGS = ['', '.js', '.mjs', '.cjs', '.ts', '.tsx', '/index.js', '/index.ts'];

/** Returns the module, or a script that it imports, if its path begins with the prefix. */
async function serverCodeIn(project: Project, main: string, prefix: string): Promise<string | undefined> {
  // The loop also visits the modules that it adds.
  const modules = new Set([main]);
  let scanned = 0;
  for (const file of modules) {
    if (file.startsWith(prefix) && isPublic(file.slice(prefix.length))) return file;
    if (scanned++ >= MAX_SCANNED) continue;
    for (const [, name = ''] of (await project.text(file, MAX_MODULE_BYTES)).matchAll(RELATIVE_IMPORT)) {
      const path = ENDINGS.map((end) => join(dirname(file), name) + end).find((each) => project.has(each));
      if (path !== undefined && SCRIPT.test(path)) modules.add(path);
    }
  }
  return undefined;
}

/** @param directory the setting `static` */
export async function readModule(project: Project, file: string, directory?: string): Promise<Reading> {
  const plan = { ...EMPTY_PLAN, platform: 'cloudflare', functions: [{ file }] } as const;
  const unread = [...WRANGLER_FILES, VERCEL_FILE, NETLIFY_FILE].filter((each) => project.has(each));
  const warnings = unread.map((each) => `${each} is not read: to apply it, add --fetch ${each}`);
  if (directory === undefined) return { plan, warnings };
  const prefix = prefixOf(directory);
  const exposed = prefix === '' ? file : await serverCodeIn(project, file, prefix);
  if (exposed !== undefined)
    throw new PlatformError(
      `visitors could download the server's ${quoted(exposed)}: give --static a directory with only the browser's files, such as dist/client`,
    );
  const skipped: string[] = [];
  const served = await withRules(project, { directory: prefix.slice(0, -1), hidden: [] }, skipped);
  return { plan: { ...plan, ...served }, warnings: [...warnings, ...skippedWarnings(skipped)] };
}
