/** Reads a Worker's configuration. See https://developers.cloudflare.com/workers/wrangler/configuration/. */
import { join } from 'node:path';
import type { FetchAssets, FetchPlan } from '../../../protocols/schema/fetch.ts';
import type { Project } from '../plans/project.ts';
import { packagesOf } from '../plans/scripts.ts';
import {
  assetsIn,
  buildWith,
  EMPTY_PLAN,
  pathAt,
  type Reading,
  SCRIPT,
  scheduleWarnings,
} from './reading.ts';
import { checkedPattern, readHeaders, readRedirects, skippedWarnings } from './rules.ts';
import { PlatformError, quoted, readWhole, Section } from './section.ts';

/** In Wrangler's order of precedence. */
export const WRANGLER_FILES = ['wrangler.json', 'wrangler.jsonc', 'wrangler.toml'];
const INERT = `name account_id compatibility_date compatibility_flags workers_dev preview_urls observability logpush
  upload_source_maps minify keep_names no_bundle placement limits send_metrics dev keep_vars env`;
const NO_BINDINGS =
  "fsched has none of Cloudflare's bindings or bundler options; remove it, and keep its data in a database";
const OF_PAGES = /^functions\/.+\.[jt]s$|(?:^|\/)_worker\.js(?:$|\/)/;
const FALLBACKS = new Map([
  ['none', undefined],
  ['404-page', '404.html'],
  ['single-page-application', 'index.html'],
]);
const NAVIGATION = {
  since: '2025-04-01',
  on: 'assets_navigation_prefers_asset_serving',
  off: 'assets_navigation_has_no_effect',
};
const WEEKDAYS = ['', 'SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];

/** Cloudflare counts Sunday as 1, and cron counts it as 0. */
const standardCron = (cron: string): string =>
  cron
    .trim()
    .replace(/\S+$/, (days) =>
      days.replace(/(?<![/#\d])[1-7](?!\d)/g, (day) => WEEKDAYS[Number(day)] ?? day),
    );

function workerFirstOf(assets: Section): FetchAssets['workerFirst'] {
  const key = 'run_worker_first';
  if (!Array.isArray(assets.value(key)))
    return assets.flag(key) ? { paths: ['/(.*)'], except: [] } : undefined;
  const patternOf = (path: string): string =>
    checkedPattern(path.replace(/[(){}?+:\\]/g, '\\$&').replaceAll('*', '(.*)'), `${assets.file}, ${key}`);
  const all = assets.texts(key);
  return {
    paths: all.filter((each) => !each.startsWith('!')).map(patternOf),
    except: all.flatMap((each) => (each.startsWith('!') ? patternOf(each.slice(1)) : [])),
  };
}

async function assetsOf(
  project: Project,
  top: Section,
  main: string | undefined,
): Promise<FetchAssets | undefined> {
  const assets = top.section('assets');
  if (assets.keys.length === 0) return undefined;
  const hasPlugin = packagesOf(await project.table('package.json')).includes('@cloudflare/vite-plugin');
  const directory = hasPlugin ? 'dist/client' : undefined;
  const served = assetsIn(
    pathAt(assets, 'directory') ?? directory ?? assets.required('directory'),
    [main ?? []].flat(),
  );
  if ((assets.text('html_handling') ?? 'auto-trailing-slash') !== 'auto-trailing-slash')
    assets.refuse('html_handling', 'is supported only as auto-trailing-slash');
  const handling = assets.text('not_found_handling') ?? 'none';
  if (!FALLBACKS.has(handling))
    assets.refuse('not_found_handling', `must be one of ${[...FALLBACKS.keys()].join(', ')}`);
  const fallback = FALLBACKS.get(handling);
  const binding = assets.text('binding');
  const workerFirst = workerFirstOf(assets);
  assets.close();
  const flags = top.texts('compatibility_flags');
  const isRecent =
    String(top.text('compatibility_date') ?? '') >= NAVIGATION.since && !flags.includes(NAVIGATION.off);
  const ignored = (await readWhole(project, join(served.directory, '.assetsignore'))).split(/\r?\n/);
  return {
    ...served,
    hidden: [...ignored.filter(Boolean), ...served.hidden],
    ...(fallback !== undefined && { fallback, answersNavigation: isRecent || flags.includes(NAVIGATION.on) }),
    ...(binding !== undefined && { binding }),
    ...(workerFirst !== undefined && { workerFirst }),
  };
}

/** Returns the assets with the rules of their `_redirects` and `_headers`. */
export const withRules = async (
  project: Project,
  assets: FetchAssets,
  skipped: string[],
): Promise<Pick<FetchPlan, 'assets' | 'rules' | 'headers'>> => ({
  assets,
  rules: await readRedirects(project, assets.directory, { status: 302, isForced: true }, skipped),
  headers: await readHeaders(project, assets.directory, skipped),
});

export async function readCloudflare(project: Project, file: string): Promise<Reading> {
  const top = await Section.of(project, file);
  const main = pathAt(top, 'main');
  if (main !== undefined && !SCRIPT.test(main)) top.refuse('main', 'must be a JavaScript or TypeScript file');
  // Such code may guard the pages.
  const ofPages = main === undefined && project.paths.find((path) => OF_PAGES.test(path));
  if (ofPages || top.value('pages_build_output_dir') !== undefined)
    throw new PlatformError(
      `${quoted(ofPages || 'pages_build_output_dir')} is for Cloudflare Pages, which is not supported: migrate to a Worker with "main" and "assets" in ${file}`,
    );
  const assets = await assetsOf(project, top, main);
  const variables = top.section('vars');
  const secrets = top.section('secrets');
  const triggers = top.section('triggers');
  const building = top.section('build');
  const jobs = triggers.texts('crons').map((cron) => ({ cron: standardCron(cron), target: cron }));
  const required = secrets.texts('required');
  const command = building.text('command');
  const routes = ['route', 'routes'].filter((key) => [top.value(key) ?? []].flat().length > 0);
  for (const section of [secrets, triggers]) section.close();
  building.close('watch_dir');
  top.close(INERT, NO_BINDINGS);
  if ((main ?? assets) === undefined) top.refuse('main', 'is missing, and there are no assets');
  // Wrangler runs no script of package.json, so one that makes nothing needed may only check the code.
  const isComplete =
    (main === undefined || project.has(main)) &&
    (!assets || assets.directory === '.' || project.hasDirectory(assets.directory));
  const given = command === undefined ? undefined : { command, source: `build.command in ${file}` };
  const skipped: string[] = [];
  return {
    plan: {
      ...EMPTY_PLAN,
      platform: 'cloudflare',
      functions: main === undefined ? [] : [{ file: main }],
      ...(assets && (await withRules(project, assets, skipped))),
      jobs,
      variables: variables.keys.map((name) => ({
        name,
        value: JSON.stringify(variables.value(name) ?? null),
      })),
      required,
    },
    build: given === undefined && isComplete ? undefined : await buildWith(project, given, []),
    warnings: [
      ...top.warnings,
      ...skippedWarnings(skipped),
      ...routes.map(
        (key) => `${file}: "${key}" is not applied: add the host names with "fsched domains add"`,
      ),
      ...scheduleWarnings(jobs),
    ],
  };
}
