/** Finds the functions' own files among the pages of a site that is the top directory of its project. */
import { basename, dirname, join } from 'node:path';
import ignore from 'ignore';
import type { FetchPlan } from '../../../protocols/schema/fetch.ts';
import type { Project } from '../plans/project.ts';
import { SECRET_NAME } from '../plans/site.ts';
import { isPublic } from '../runtimes/static/public-paths.ts';
import { quoted } from './section.ts';

const MAX_SCANNED = 200;
const CODE_OR_DATA = /\.(?:[cm]?[jt]s|tsx|json|ya?ml|csv|txt|db|sqlite3?|pem|key)$/;
/** A string that may name a file. One that begins with a slash is a URL. */
const NAME = /["'`]([\w.][\w./-]{0,255})["'`]/g;
const ENDINGS = ['', '.js', '.mjs', '.cjs', '.ts', '.tsx', '.json', '/index.js', '/index.ts'];
const PRIVATE_DATA = /\.(?:db|sqlite3?|p12|pfx)$/;
/** A certificate or a public key has such a name too. */
const MAYBE_KEY = /\.(?:pem|key)$|(?:^|\/)id_\w+$/;
const ADVICE = 'move the pages into a directory such as public/, and publish that';

async function privateFileIn(project: Project, paths: readonly string[]): Promise<string | undefined> {
  for (const path of paths.filter((each) => MAYBE_KEY.test(each)).slice(0, MAX_SCANNED))
    if ((await project.text(path)).includes('PRIVATE KEY')) return path;
  return paths.find((path) => PRIVATE_DATA.test(path) || SECRET_NAME.test(basename(path)));
}

/** Returns why the plan must not be served: visitors could download a key, or a function's module or data file. */
export async function exposureIn(
  project: Project,
  { assets, functions, jobs }: FetchPlan,
): Promise<string | undefined> {
  if (assets?.directory !== '.') return undefined;
  const hidden = ignore({ ignorecase: false }).add(assets.hidden ?? []);
  const published = project.paths.filter((path) => isPublic(path) && !hidden.ignores(path));
  const secret = await privateFileIn(project, published);
  if (secret !== undefined) return `visitors could download ${quoted(secret)}: ${ADVICE}`;
  const served = new Set(published.filter((path) => CODE_OR_DATA.test(path)));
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
        return `visitors could download ${quoted(used)}, which ${quoted(file)} uses: ${ADVICE}`;
      modules.add(used);
    }
  }
  return undefined;
}
