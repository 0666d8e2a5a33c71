/** What the readers of the platforms return, and the parts that they share. */
import { join, normalize } from 'node:path';
import type { FetchAssets, FetchJob, FetchPlan } from '../../../protocols/schema/fetch.ts';
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import type { Choice } from '../plans/finding.ts';
import { buildOf } from '../plans/node.ts';
import type { Project } from '../plans/project.ts';
import { bundledSite, doubtAboutFiles, findSite } from '../plans/site.ts';
import { PlatformError, quoted, type Section } from './section.ts';

export interface Reading {
  readonly plan: FetchPlan;
  readonly build?: Choice | undefined;
  readonly warnings: readonly string[];
}

export const EMPTY_PLAN = { functions: [], rules: [], headers: [], jobs: [], variables: [], required: [] };
export const SCRIPT = /(?<!\.d)\.(?:[cm]?[jt]s|tsx)$/;
/** What a site at the top of a project never serves. */
const OF_PROJECT = [
  'node_modules',
  'package.json',
  'package-lock.json',
  'yarn.lock',
  'pnpm-lock.yaml',
  'tsconfig.json',
];
const MAX_SCHEDULES_NAMED = 10;

/** Returns the path that a key has, relative to the project. */
export function pathAt(section: Section, key: string): string | undefined {
  const written = section.text(key);
  const path = written === undefined ? undefined : join('.', normalize(written), '.').replace(/\/$/, '');
  return `${path}/`.startsWith('../') ? section.refuse(key, 'is outside the deployed directory') : path;
}

/**
 * Returns the given command, or else the project's build script.
 * @param variables those that only the build gets
 */
export async function buildWith(
  project: Project,
  given: Choice | undefined,
  variables: readonly Section[],
): Promise<Choice | undefined> {
  const build = given ?? buildOf(project, await project.table('package.json'));
  // The function's own variables reach the build too, and take precedence.
  const exports = variables.flatMap((section) =>
    section.keys.flatMap((name) => {
      if (!/^[a-z_]\w*$/i.test(name)) section.refuse(name, 'is no name of a variable');
      const assignment = `export ${name}=${shellQuoted(String(section.value(name)))}`;
      return Object.hasOwn(project.variables, name) ? [] : assignment;
    }),
  );
  if (build === undefined || build.command.trim() === '') return undefined;
  if (/[\p{Cc}]/u.test(build.command + exports.join()))
    throw new PlatformError(`${build.source} or its variables have several lines: put the build in a script`);
  return { ...build, command: [...exports, build.command].join(' && ') };
}

/** Hides the functions' code and the project's packages, if they are inside the served directory. */
export function assetsIn(directory: string, code: readonly string[]): FetchAssets {
  const prefix = directory === '.' ? '' : `${directory}/`;
  const hidden = [...OF_PROJECT, ...code]
    .filter((path) => path.startsWith(prefix))
    .map((path) => `/${path.slice(prefix.length).replace(/[[\]*?\\]/g, '\\$&')}`);
  return { directory, hidden };
}

/**
 * Finds the pages of a project whose configuration names none.
 * @param code the directory of its functions
 * @param setting what would name them
 */
export async function usualPages(
  project: Project,
  code: string,
  setting: string,
): Promise<string | undefined> {
  const site = await findSite(project);
  const bundled = await bundledSite(project, await project.table('package.json'));
  const generated = site?.build && site.directory !== 'DIRECTORY' ? site.directory : bundled?.static;
  if (generated !== undefined) return generated;
  if (project.hasDirectory('public')) return 'public';
  if (!project.has('index.html')) return undefined;
  const hidden = [...OF_PROJECT, code, 'netlify.toml', 'vercel.json'];
  const served = project.files.paths.filter(
    (path) => !hidden.some((each) => `${path}/`.startsWith(`${each}/`)),
  );
  const doubt = await doubtAboutFiles(project, served);
  if (doubt === undefined) return '.';
  throw new PlatformError(
    `the top directory is not published, because ${doubt}: move the pages into public/, or name their directory as ${setting}`,
  );
}

/** A deploy creates no schedules. */
export const scheduleWarnings = (jobs: readonly FetchJob[]): string[] =>
  [...new Set(jobs.map(({ cron }) => cron))]
    .slice(0, MAX_SCHEDULES_NAMED)
    .map(
      (cron) =>
        `the cron job ${quoted(cron)} runs only with a schedule: fsched schedule add NAME FUNCTION --cron ${shellQuoted(quoted(cron).slice(1, -1))}`,
    );
