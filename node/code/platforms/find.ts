/** Finds a project's Fetch handlers: by another platform's files, or by the exports of a module. */

import { join, normalize } from 'node:path';
import type { Handler } from '../../../protocols/schema/function.ts';
import { ancestorsOf, stringOf } from '../manifests/inputs.ts';
import type { Choice } from '../plans/finding.ts';
import { buildOf } from '../plans/node.ts';
import { Project } from '../plans/project.ts';
import { packagesOf } from '../plans/scripts.ts';
import { isImported } from '../runtimes/handler-evidence.ts';
import { exportsWebHandler } from '../runtimes/javascript/web-handler.ts';
import { prefixOf } from '../runtimes/static/public-paths.ts';
import { WRANGLER_FILES } from './cloudflare.ts';
import { edgeFunctionOf, NETLIFY_DIRECTORY, NETLIFY_FILE, netlifyScriptsOf } from './netlify.ts';
import { readFetch } from './read.ts';
import { SCRIPT } from './reading.ts';
import { API_DIRECTORY, apiScriptsOf, VERCEL_FILE } from './vercel.ts';

const MAX_EXAMINED = 32;
const MAX_DEPTH = 8;
const FRONT_PAGES = ['index.html', 'public/index.html'];
/** The files that mark the top of a platform's project. */
export const MARKERS = [...WRANGLER_FILES, NETLIFY_FILE, VERCEL_FILE, 'firebase.json', ...FRONT_PAGES];
const ENTRY = /^(?:src\/)?(?:index|main|app|worker|_worker|server|handler)\.\w+$/;
/** Where each platform has its functions, and the file that shows that a project is for that platform. */
const DIRECTORIES: readonly (readonly [platform: string, directory: RegExp, marker?: string])[] = [
  ['Netlify', /^netlify\/(?:edge-)?functions\//],
  ['Netlify', /^(?:src\/)?(?:functions|lambda)\//, NETLIFY_FILE],
  ['Vercel', /^api\//, VERCEL_FILE],
  ['Firebase', /^functions\//, 'firebase.json'],
  ['Supabase', /^supabase\/functions\//],
];

/** With these, TanStack Start builds something else. */
const ADAPTER = /^(?:nitro|nitropack|vinxi|@tanstack\/nitro-.+|@(?:cloudflare|netlify)\/vite-plugin.*)$/;

interface FrameworkStart {
  readonly source: string;
  readonly settings: { readonly fetch: string; readonly static: string };
  readonly builds: readonly Choice[];
}

interface FetchStart {
  /** The value of the setting `fetch`. */
  readonly target: string;
  /** The files that the platform's conventions make handlers. */
  readonly files: readonly string[];
}

/** Whether the setting names a platform's project. Such a project has a front page, which a deploy may request. */
export const isPlatformProject = (target: string): boolean => !SCRIPT.test(target);

/** Whether the file is Vercel's middleware of a site. It returns nothing to let a page through, so it is no handler. */
export const isMiddleware = (project: Project, file: string): boolean =>
  /^middleware\.\w+$/.test(file) && FRONT_PAGES.some((page) => project.has(page));

function platformOf(has: (path: string) => boolean, file: string, name: string): string | undefined {
  const [platform] =
    DIRECTORIES.find(
      ([, directory, marker]) => directory.test(file) && (marker === undefined || has(marker)),
    ) ?? [];
  return (
    platform ?? (/^functions\//.test(file) && name.startsWith('onRequest') ? 'Cloudflare Pages' : undefined)
  );
}

function projectIn({ files }: Project, root: string): Project {
  const prefix = prefixOf(root);
  return new Project({
    paths: files.paths.flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : [])),
    read: (path, ...range) => files.read(prefix + path, ...range),
  });
}

/**
 * Returns the platform's project that a function is part of, whether or not fsched can serve it. Its top may be any
 * directory above the file.
 */
export async function ownerOf(
  project: Project,
  { file, name }: Pick<Handler, 'file' | 'name'>,
): Promise<{ readonly description: string; readonly root: string } | undefined> {
  for (const root of ancestorsOf(file).slice(0, MAX_DEPTH)) {
    const has = (path: string): boolean => project.has(join(root, path));
    const own = file.slice(prefixOf(root).length);
    const platform = platformOf(has, own, name);
    if (platform !== undefined) return { description: `a project for ${platform}`, root };
    if (root !== '.' && !MARKERS.some(has)) continue;
    const inner = root === '.' ? project : projectIn(project, root);
    const starts = await platformStarts(inner);
    const isPart =
      starts.some(({ files }) => files.includes(own)) ||
      (starts.length > 0 && SCRIPT.test(own) && (await isImported(inner.files, own)));
    if (isPart) return { description: 'a Fetch project', root };
  }
  return undefined;
}

export async function fetchBuildOf(project: Project, target: string): Promise<Choice[]> {
  const read = await readFetch(project, target, true);
  return read.ok && read.value.build ? [read.value.build] : [];
}

/** Returns the start of a framework whose build makes a Fetch module and a directory, but no server. */
export async function frameworkStartOf(project: Project): Promise<FrameworkStart | undefined> {
  const json = await project.table('package.json');
  const packages = packagesOf(json);
  const name = packages.find((each) => /^@tanstack\/(?:react|solid|vue)-start$/.test(each));
  const build = buildOf(project, json);
  if (name === undefined || build === undefined || packages.some((each) => ADAPTER.test(each)))
    return undefined;
  const settings = { fetch: 'dist/server/server.js', static: 'dist/client' };
  return { source: `${name} in package.json`, settings, builds: [build] };
}

async function firstHandlerIn(project: Project, files: readonly string[]): Promise<string | undefined> {
  for (const file of files.slice(0, MAX_EXAMINED))
    if (exportsWebHandler(await project.text(file))) return file;
  return undefined;
}

async function platformStarts(project: Project): Promise<FetchStart[]> {
  const starts: FetchStart[] = [];
  const wrangler = WRANGLER_FILES.find((file) => project.has(file));
  if (wrangler !== undefined) {
    const [, main = ''] =
      /^[^#/\n]{0,256}?\bmain["']?\s{0,64}[:=]\s{0,64}["']([^"'\n]{1,256})/m.exec(
        await project.text(wrangler),
      ) ?? [];
    starts.push({ target: wrangler, files: [normalize(main)] });
  }
  const ofNetlify = [...(await netlifyScriptsOf(project)), edgeFunctionOf(project) ?? []].flat();
  if (ofNetlify.length > 0)
    starts.push({ target: project.has(NETLIFY_FILE) ? NETLIFY_FILE : NETLIFY_DIRECTORY, files: ofNetlify });
  const ofVercel = apiScriptsOf(project);
  const isOfVercel = project.has(VERCEL_FILE) || (await firstHandlerIn(project, ofVercel)) !== undefined;
  if (ofVercel.length > 0 && isOfVercel) starts.push({ target: API_DIRECTORY, files: ofVercel });
  return starts;
}

/** @param scanned the files in which the search for Lambda's handlers has found one */
export async function findFetchStarts(project: Project, scanned: readonly string[]): Promise<string[]> {
  const starts = await platformStarts(project);
  if (starts.length > 0) return starts.map(({ target }) => target);
  const { main, module } = await project.table('package.json');
  const scripts = project.paths.filter((path) => SCRIPT.test(path));
  const entries = [
    ...[module, main].map((each) => normalize(stringOf(each))).filter((path) => scripts.includes(path)),
    ...scripts.filter((path) => scripts.length === 1 || ENTRY.test(path)),
    ...(scanned.length === 1 ? scanned : []),
  ];
  const target = await firstHandlerIn(
    project,
    entries.filter((file) => !isMiddleware(project, file)),
  );
  return target === undefined ? [] : [target];
}
