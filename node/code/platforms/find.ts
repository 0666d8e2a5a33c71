/** Finds a project's Fetch handlers: by another platform's files, or by the exports of a module. */
import { normalize } from 'node:path';
import type { Handler } from '../../../protocols/schema/function.ts';
import { stringOf } from '../manifests/inputs.ts';
import type { Choice, Project } from '../plans/project.ts';
import { exportsWebHandler } from '../runtimes/javascript/web-handler.ts';
import { WRANGLER_FILES } from './cloudflare.ts';
import { edgeFunctionOf, NETLIFY_DIRECTORY, NETLIFY_FILE, netlifyScriptsOf } from './netlify.ts';
import { readFetch } from './read.ts';
import { SCRIPT } from './reading.ts';
import { API_DIRECTORY, apiScriptsOf, VERCEL_FILE } from './vercel.ts';

const MAX_EXAMINED = 32;
const ENTRY = /^(?:src\/)?(?:index|main|app|worker|_worker|server|handler)\.\w+$/;
/** Where each platform has its functions, and the file that shows that a project is for that platform. */
const DIRECTORIES: readonly (readonly [platform: string, directory: RegExp, marker?: string])[] = [
  ['Netlify', /^netlify\/(?:edge-)?functions\//],
  ['Netlify', /^(?:src\/)?(?:functions|lambda)\//, NETLIFY_FILE],
  ['Vercel', /^api\//, VERCEL_FILE],
  ['Firebase', /^functions\//, 'firebase.json'],
  ['Supabase', /^supabase\/functions\//],
];

export interface FetchStart {
  /** The value of the setting `fetch`. */
  readonly target: string;
  /** The files that the platform's conventions make handlers. Empty for a single module. */
  readonly files: readonly string[];
}

/** Whether the setting names a platform's project. Such a project has a front page, which a deploy may request. */
export const isPlatformProject = (target: string): boolean => !SCRIPT.test(target);

/** Whether the file is Vercel's middleware of a site. It returns nothing to let a page through, so it is no handler. */
export const isMiddleware = (project: Project, file: string): boolean =>
  /^middleware\.\w+$/.test(file) && ['index.html', 'public/index.html'].some((page) => project.has(page));

/** Returns the platform in whose own directory a file is, whether or not fsched can serve that platform's project. */
export function platformOf(
  project: Project,
  { file, name }: Pick<Handler, 'file' | 'name'>,
): string | undefined {
  const [platform] =
    DIRECTORIES.find(
      ([, directory, marker]) => directory.test(file) && (marker === undefined || project.has(marker)),
    ) ?? [];
  return (
    platform ?? (/^functions\//.test(file) && name.startsWith('onRequest') ? 'Cloudflare Pages' : undefined)
  );
}

export async function fetchBuildOf(project: Project, target: string): Promise<Choice[]> {
  const read = await readFetch(project, target, true);
  return read.ok && read.value.build ? [read.value.build] : [];
}

async function firstHandlerIn(project: Project, files: readonly string[]): Promise<string | undefined> {
  for (const file of files.slice(0, MAX_EXAMINED))
    if (exportsWebHandler(await project.text(file))) return file;
  return undefined;
}

/** @param scanned the files in which the search for Lambda's handlers has found one */
export async function findFetchStarts(project: Project, scanned: readonly string[]): Promise<FetchStart[]> {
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
  if (starts.length > 0) return starts;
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
  return target === undefined ? [] : [{ target, files: [] }];
}
