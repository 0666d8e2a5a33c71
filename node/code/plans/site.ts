/** Recognizes static sites. A wrong guess publishes source files, so any sign of a back end leaves the choice to the user. */
import { basename, extname, join } from 'node:path';
import { stringOf, type Table, tableAt } from '../manifests/inputs.ts';
import { weighHandler } from '../runtimes/handler-evidence.ts';
import { isPublic, prefixOf } from '../runtimes/static/public-paths.ts';
import type { Choice, Offer } from './finding.ts';
import { buildOf, buildScriptOf, installProblem } from './node.ts';
import type { Project } from './project.ts';
import { packagesOf, programsOf, scriptOf } from './scripts.ts';

const GENERATORS = [
  { program: 'astro', directory: 'dist' },
  { program: 'docusaurus', directory: 'build' },
  { program: 'vite', directory: 'dist', fallback: 'index.html' },
];
/** A framework comes before the bundler that it uses. */
const OUTPUTS = {
  '@sveltejs/adapter-static': 'build',
  '@11ty/eleventy': '_site',
  '@angular/cli': 'dist',
  '@vue/cli-service': 'dist',
  'react-scripts': 'build',
  gatsby: 'public',
  next: 'out',
  parcel: 'dist',
  vite: 'dist',
  webpack: 'dist',
};
const CONFIG_EXTENSIONS = ['js', 'mjs', 'ts', 'cjs', 'mts', 'cts'];
const MAX_SCRIPTS = 500;

const CONTAINER = /(?:^|[/.])(?:docker|container)file(?:\.[\w-]{1,32})?$/i;
const BACK_END_FILE =
  /^(?:server|backend|api|functions|netlify\/functions)\/|^(?:src\/)?server\.[cm]?[jt]s$|(?:^|\/)(?:requirements\.txt|pyproject\.toml|Pipfile|go\.mod|Cargo\.toml|Gemfile|composer\.json|pom\.xml|build\.gradle(?:\.kts)?|mix\.exs)$|\.(?:php|csproj)$|^[^/]+\.(?:py|rb|go)$/;
const BACK_END_PACKAGE =
  /^(?:express|fastify|koa|hono|h3|elysia|polka|socket\.io|nitro|nitropack|vike|@hapi\/hapi|@nestjs\/core|@sveltejs\/kit|@(?:remix-run|react-router)\/dev|@tanstack\/\w+-start|@cloudflare\/vite-plugin|@astrojs\/(?:node|vercel|netlify|cloudflare))$/;
const WEB_EXTENSIONS = new Set(
  `html htm css scss sass less js mjs map json webmanifest xml xsl rss atom txt md pdf wasm png jpg jpeg gif svg webp avif
   ico bmp woff woff2 ttf otf eot mp3 mp4 webm ogg wav vtt`.split(/\s+/),
);
const WEB_NAME = /^(?:LICEN[CS]E|COPYING|NOTICE|README|CNAME|_redirects|_headers)$/;
const PROJECT_NAME = /^(?:(?:package|composer|deno)\.json|requirements\.txt|pom\.xml|server\.m?js)$/i;
export const SECRET_NAME = /(?:secret|credential|password|service.?account).{0,64}\.(?:json|txt|xml)$/i;
const SERVER_CODE =
  /\b(?:require\(|from|import\(?)\s{0,8}["'](?:node:|npm:|(?:https?|http2|net|express|fastify|koa|hono)["'])|\b(?:Deno|Bun)\.serve\b|\bprocess\.env\.(?!NODE_)/;
const HANDLER = /\b(?:exports\.|export (?:const|(?:async )?function) )((?:lambda_?)?[hH]andler)\b/;
/** Matches a string, which is captured, or a comment. No match can fail, so the time is linear. */
const STRING_OR_COMMENT = /("[^"\n]*"?|'[^'\n]*'?|`[^`]*`?)|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/g;

export interface SitePlan {
  readonly directory: string;
  readonly fallback?: string | undefined;
  readonly source: string;
  readonly build?: Choice | undefined;
  readonly warnings: readonly string[];
  /** Why the site is published only on request. */
  readonly doubt: string | undefined;
}

const suspect = (name: string | undefined): string | undefined =>
  name && `${JSON.stringify(name.slice(0, 128))} may be private or belong to a server`;

/** Returns an option of a JavaScript configuration file: undefined if it is absent, and null unless it is one literal. */
function optionOf(code: string, name: string): string | null | undefined {
  const pattern = `\\b${name}["']?\\s{0,8}(?::\\s{0,64}(?:["'\`]([\\w./-]{1,255})["'\`](?=\\s{0,64}[,}]))?|[,}])`;
  const [first, second] = code.matchAll(new RegExp(pattern, 'g'));
  return first && (second === undefined ? (first[1] ?? null) : null);
}

function outputOf(words: readonly string[], code: string, usual: string): string | null {
  const [, , ...options] = words.flatMap((word) => word.split('='));
  const isMoved =
    options[0]?.startsWith('-') === false ||
    options.some((word) => ['--ssr', '--root', '--config', '-c'].includes(word)) ||
    (optionOf(code, 'root') !== undefined && words[0] === 'vite');
  const at = options.findIndex((word) => word === '--outDir' || word === '--out-dir');
  const given = at < 0 ? optionOf(code, 'outDir') : options[at + 1];
  if (isMoved || given === null || given?.startsWith('/')) return null;
  const directory = prefixOf(given ?? usual).slice(0, -1);
  return /^[\w.][\w./-]{0,255}$/.test(directory) && !directory.includes('..') ? directory : null;
}

async function generatedSite(
  project: Project,
  paths: readonly string[],
  json: Table,
): Promise<SitePlan | null> {
  const programs = programsOf(json, scriptOf(json, buildScriptOf(json) ?? ''));
  for (const { program, directory: usual, fallback } of GENERATORS) {
    const words = programs.find(([name, ...rest]) => name === program && rest[0] === 'build');
    // Without a page, Vite builds a library or the assets of a server.
    if (words === undefined || (fallback !== undefined && !project.has(fallback))) continue;
    const file = CONFIG_EXTENSIONS.map((end) => `${program}.config.${end}`).find((name) => project.has(name));
    const code = file === undefined ? '' : (await project.text(file)).replace(STRING_OR_COMMENT, '$1');
    const directory = outputOf(words, code, usual);
    const base = optionOf(code, 'base(?:Url)?') ?? '';
    const backEnd =
      paths.find(
        (path) => !path.includes('node_modules/') && (CONTAINER.test(path) || BACK_END_FILE.test(path)),
      ) ??
      packagesOf(json).find((name) => BACK_END_PACKAGE.test(name)) ??
      (program === 'astro' && optionOf(code, 'adapter') !== undefined ? file : undefined);
    return {
      directory: directory ?? 'DIRECTORY',
      fallback,
      source: `${program} build in package.json`,
      build: buildOf(project, json),
      warnings: /^\/\w/.test(base)
        ? [`${file} has the base path ${base}, but the site is served at /: change it`]
        : [],
      doubt:
        suspect(backEnd) ??
        (directory === null ? 'its output directory is not known' : await installProblem(project)),
    };
  }
  return null;
}

async function angularOutput(project: Project): Promise<string | undefined> {
  const [name, application] =
    Object.entries(tableAt(await project.table('angular.json'), 'projects'))[0] ?? [];
  const build = tableAt(application, 'architect', 'build');
  const { outputPath = `dist/${name}` } = tableAt(build, 'options');
  const { base = outputPath, browser = 'browser' } = tableAt(outputPath);
  const directory = join(
    stringOf(base),
    stringOf(build.builder).endsWith(':application') ? stringOf(browser) : '',
  );
  return name !== undefined && /^\w[\w./-]{0,255}$/.test(directory) ? directory : undefined;
}

/** Returns the usual output of the bundler that a project without a back end has. It is only offered. */
export async function bundledSite(project: Project, json: Table): Promise<Offer['settings'] | null> {
  const packages = packagesOf(json);
  const [name, usual] = Object.entries(OUTPUTS).find(([each]) => packages.includes(each)) ?? [];
  const hasBackEnd = Object.keys(tableAt(json, 'dependencies')).some((each) => BACK_END_PACKAGE.test(each));
  const rendersOnServer =
    name === 'vite' && !project.paths.some((path) => /^(?:\w+\/)?index\.html$/.test(path));
  if (usual === undefined || hasBackEnd || rendersOnServer || buildScriptOf(json) === undefined) return null;
  const file = CONFIG_EXTENSIONS.map((end) => `${name}.config.${end}`).find((each) => project.has(each));
  const code = file === undefined ? '' : await project.text(file);
  if (name === 'next' && optionOf(code, 'output') !== 'export') return null;
  const [, given] =
    /\b(?:outDir|path): ?(?:[\w.]{1,32}\(__dirname, ?)?["'](?:\.\/)?(dist|build|out|public|www)\/?["']/.exec(
      code,
    ) ?? [];
  return { static: (await angularOutput(project)) ?? given ?? usual, static_fallback: 'index.html' };
}

function isWebFile(path: string): boolean {
  const name = basename(path);
  if (PROJECT_NAME.test(name) || SECRET_NAME.test(name)) return false;
  return (
    WEB_EXTENSIONS.has(extname(name).slice(1).toLowerCase()) ||
    WEB_NAME.test(name) ||
    path.startsWith('.well-known/')
  );
}

/** Returns why these files of a directory are not published by detection. */
export async function doubtAboutFiles(project: Project, all: readonly string[]): Promise<string | undefined> {
  const paths = all.filter(isPublic);
  const scripts = paths.filter((path) => /\.m?js$/i.test(path));
  const other = paths.find((path) => !isWebFile(path)) ?? scripts.find((path) => BACK_END_FILE.test(path));
  if (other !== undefined) return suspect(other);
  if (scripts.length > MAX_SCRIPTS) return `it has more than ${MAX_SCRIPTS} scripts to check for server code`;
  for (const path of scripts) {
    const text = await project.text(path);
    if (SERVER_CODE.test(text)) return suspect(path);
    const name = HANDLER.exec(text)?.[1];
    if (name === undefined) continue;
    const { isForBrowser } = await weighHandler(project.files, { runtime: 'node', file: path, name });
    if (!isForBrowser) return suspect(path);
  }
  return undefined;
}

/** Pages under other names may be a site too. The first one then stands for the missing index.html. */
function siteWithoutIndex(paths: readonly string[]): SitePlan | null {
  const page = paths.find((path) => /^[\w-]+\.html?$/.test(path));
  if (page === undefined) return null;
  return { directory: '.', fallback: page, source: page, warnings: [], doubt: 'it has no index.html' };
}

export async function findSite(project: Project): Promise<SitePlan | null> {
  // `project.paths` omits unusual names.
  const paths = project.files.paths.filter(isPublic);
  const json = await project.table('package.json');
  const generated = await generatedSite(project, paths, json);
  if (generated !== null) return generated;
  const directory = ['.', 'public'].find((each) => project.has(`${prefixOf(each)}index.html`));
  if (directory === undefined) return siteWithoutIndex(paths);
  const build = buildOf(project, json);
  const site = { source: 'index.html', warnings: [] };
  if (build !== undefined)
    return { ...site, directory: 'DIRECTORY', build, doubt: 'its output directory is not known' };
  const doubt = directory === '.' ? await doubtAboutFiles(project, paths) : 'index.html is not at its top';
  return { ...site, directory, doubt };
}
