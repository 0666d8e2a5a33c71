/** Reads a project with functions in api/. See https://vercel.com/docs/project-configuration. */
import type { FetchFunction, FetchRule, HeaderRule } from '../../../protocols/schema/fetch.ts';
import type { Choice } from '../plans/finding.ts';
import { managerOf } from '../plans/node-install.ts';
import type { Project } from '../plans/project.ts';
import { packagesOf, scriptOf } from '../plans/scripts.ts';
import { mayExportHandler } from '../runtimes/javascript/web-handler.ts';
import {
  assetsIn,
  buildWith,
  EMPTY_PLAN,
  pathAt,
  type Reading,
  SCRIPT,
  scheduleWarnings,
  usualPages,
} from './reading.ts';
import { checkedHeaders, checkedRule } from './rules.ts';
import { listed, PlatformError, Section } from './section.ts';

export const VERCEL_FILE = 'vercel.json';
export const API_DIRECTORY = 'api';
const INERT = `version name scope alias regions functionFailoverRegions framework functions fluid installCommand
  devCommand ignoreCommand git github public`;
const SKIPPED = /\/(?:[._]|node_modules\/)|\.(?:test|spec)\.\w+$/;
const OTHER_LANGUAGE = /(?<!_test)\.(?:py|go|rb|rs|php)$/;
const UNSUPPORTED_FILE = /^(?:(?:src\/)?middleware\.[cm]?[jt]s|vercel\.[cm]?[jt]s)$/;
/** Vercel's presets for these bundlers serve index.html for unknown paths. */
const SINGLE_PAGE = ['react-scripts', '@angular/cli', '@vue/cli-service'];
const MAX_FUNCTIONS = 2000;

const apiFilesOf = ({ files }: Project): string[] =>
  files.paths.filter((path) => path.startsWith(`${API_DIRECTORY}/`) && !SKIPPED.test(path));

export const apiScriptsOf = (project: Project): string[] =>
  apiFilesOf(project).filter((path) => SCRIPT.test(path));

/** A file that exports no handler is not loaded, because it may be a script with side effects. */
async function functionsOf(project: Project): Promise<{ functions: FetchFunction[]; unrouted: string[] }> {
  const foreign = apiFilesOf(project).filter((path) => OTHER_LANGUAGE.test(path));
  if (foreign.length > 0)
    throw new PlatformError(
      `only JavaScript and TypeScript functions are supported in api/: deploy ${listed(foreign)} as a web server of its own`,
    );
  const scripts = apiScriptsOf(project);
  if (scripts.length > MAX_FUNCTIONS)
    throw new PlatformError(`api/ has more than ${MAX_FUNCTIONS} functions`);
  const byPath = new Map<string, string>();
  const unrouted: string[] = [];
  for (const file of scripts) {
    const path = `/${file.replace(SCRIPT, '').replace(/\/index$/, '')}`;
    if (!mayExportHandler(await project.text(file))) unrouted.push(file);
    else if (byPath.has(path))
      throw new PlatformError(`${listed([byPath.get(path) ?? '', file])} have the same path: remove one`);
    else byPath.set(path, file);
  }
  return { functions: Array.from(byPath, ([path, file]) => ({ file, path })), unrouted };
}

function rulesOf(top: Section): FetchRule[] {
  const forced = (source: string, destination: string): FetchRule => ({
    source,
    destination,
    status: 308,
    isForced: true,
  });
  const hasSlash = top.flag('trailingSlash');
  const end = hasSlash ? '/' : '';
  const ruleOf =
    (key: string) =>
    (section: Section, at: number): FetchRule => {
      const isForced = key === 'redirects';
      const usual = !isForced ? 200 : section.flag('permanent') === false ? 307 : 308;
      const source = section.required('source');
      const rule = {
        source,
        destination: section.required('destination'),
        status: section.status('statusCode') ?? usual,
      };
      section.close();
      return checkedRule({ ...rule, isForced }, `${VERCEL_FILE}, ${key}[${at}]`);
    };
  return [
    ...(top.flag('cleanUrls')
      ? [
          forced('/index{.html}?', '/'),
          forced('/(.+)/index{.html}?', `/$1${end}`),
          forced('/(.+).html', `/$1${end}`),
        ]
      : []),
    ...(hasSlash === true ? [forced('/((?!\\.well-known/)(?:[^/]+/)*[^/.]+)', '/$1/')] : []),
    ...(hasSlash === false ? [forced('/(.+)/', '/$1')] : []),
    ...top.sections('redirects').map(ruleOf('redirects')),
    ...top.sections('rewrites').map(ruleOf('rewrites')),
  ];
}

function headerRuleOf(section: Section, at: number): HeaderRule {
  const source = section.required('source');
  const headers = section
    .sections('headers')
    .map((each) => ({ name: each.required('key'), value: each.required('value') }));
  section.close();
  return checkedHeaders({ source, headers }, `${VERCEL_FILE}, headers[${at}]`);
}

async function givenBuild(project: Project, top: Section): Promise<Choice | undefined> {
  const command = top.text('buildCommand');
  if (command !== undefined) return { command, source: `buildCommand in ${VERCEL_FILE}` };
  const json = await project.table('package.json');
  return scriptOf(json, 'vercel-build') === ''
    ? undefined
    : {
        command: `${managerOf(project, json)} run vercel-build`,
        source: 'scripts.vercel-build in package.json',
      };
}

export async function readVercel(project: Project): Promise<Reading> {
  const unsupported = project.paths.find((path) => UNSUPPORTED_FILE.test(path));
  if (unsupported !== undefined)
    throw new PlatformError(
      `${unsupported} is not supported: move what it does into the functions or ${VERCEL_FILE}`,
    );
  const top = await Section.of(project, VERCEL_FILE);
  const { functions, unrouted } = await functionsOf(project);
  const named = pathAt(top, 'outputDirectory');
  const rules = rulesOf(top);
  const headers = top.sections('headers').map(headerRuleOf);
  const jobs = top
    .sections('crons')
    .map((each) => ({ cron: each.required('schedule').trim(), target: each.required('path') }));
  const environment = top.section('env');
  const variables = environment.keys.map((name) => {
    const value = environment.required(name);
    if (value.startsWith('@'))
      environment.refuse(name, "names one of Vercel's secrets: remove it, and use --secret-env");
    return { name, value: JSON.stringify(value) };
  });
  const building = top.section('build');
  const build = await buildWith(project, await givenBuild(project, top), [building.section('env')]);
  building.close();
  top.close(
    INERT,
    'files in api/ need no "builds", "rewrites" can replace "routes", and a function can do the rest',
  );
  const directory =
    named ?? (await usualPages(project, API_DIRECTORY, `"outputDirectory" in ${VERCEL_FILE}`));
  const isSinglePage = packagesOf(await project.table('package.json')).some((name) =>
    SINGLE_PAGE.includes(name),
  );
  const fallback = isSinglePage ? 'index.html' : '404.html';
  const assets = directory === undefined ? undefined : { ...assetsIn(directory, [API_DIRECTORY]), fallback };
  return {
    plan: {
      ...EMPTY_PLAN,
      platform: 'vercel',
      functions,
      ...(assets && { assets }),
      rules,
      headers,
      jobs,
      variables,
    },
    build,
    warnings: [
      ...top.warnings,
      ...(unrouted.length === 0
        ? []
        : [`without a path, because they export no handler: ${listed(unrouted)}`]),
      ...scheduleWarnings(jobs),
    ],
  };
}
