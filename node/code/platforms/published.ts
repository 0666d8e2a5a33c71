/** Finds the functions' own files among the pages of a site that is the top directory of its project. */
import { basename, dirname, join } from 'node:path';
import ignore from 'ignore';
import type { FetchPlan } from '../../../protocols/schema/fetch.ts';
import type { Project } from '../plans/project.ts';
import { isPublic } from '../runtimes/static/public-paths.ts';
import { quoted } from './section.ts';

const MAX_SCANNED = 200;
const CODE_OR_DATA = /\.(?:[cm]?[jt]s|tsx|json|ya?ml|csv|txt|db|sqlite3?|pem|key)$/;
/** A string that may name a file. One that begins with a slash is a URL. */
const NAME = /["'`]([\w.][\w./-]{0,255})["'`]/g;
const ENDINGS = ['', '.js', '.mjs', '.cjs', '.ts', '.tsx', '.json', '/index.js', '/index.ts'];

/** Returns why the plan must not be served: visitors could download a module or a data file of a function. */
export async function exposureIn(
  project: Project,
  { assets, functions, jobs }: FetchPlan,
): Promise<string | undefined> {
  if (assets?.directory !== '.') return undefined;
  const hidden = ignore({ ignorecase: false }).add(assets.hidden ?? []);
  const served = new Set(
    project.paths.filter((path) => CODE_OR_DATA.test(path) && isPublic(path) && !hidden.ignores(path)),
  );
  const byName = new Map(Array.from(served, (path) => [basename(path), path]));
  // The loop also visits the hidden modules that it adds.
  const modules = new Set([...functions.map(({ file }) => file), ...jobs.map(({ target }) => target)]);
  let scanned = 0;
  for (const file of modules) {
    if (scanned++ === MAX_SCANNED) break;
    for (const [, name = ''] of (await project.text(file)).matchAll(NAME)) {
      const path = join(dirname(file), name).replace(/\.js$/, '');
      const used = name.startsWith('.')
        ? ENDINGS.map((ending) => path + ending).find((each) => project.has(each))
        : byName.get(basename(name));
      if (used === undefined) continue;
      if (served.has(used))
        return `visitors could download ${quoted(used)}, which ${quoted(file)} uses: move the pages into a directory such as public/, and publish that`;
      modules.add(used);
    }
  }
  return undefined;
}
