/** Reads a project with Netlify's functions. See https://docs.netlify.com/build/configure-builds/file-based-configuration/. */
import { extname } from 'node:path';
import type { FetchFunction, FetchJob, FetchRule, HeaderRule } from '../../../protocols/schema/fetch.ts';
import { stringOf, tableAt } from '../manifests/inputs.ts';
import type { Project } from '../plans/project.ts';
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
import {
  checkedHeaders,
  checkedPattern,
  checkedRule,
  readHeaders,
  readRedirects,
  skippedWarnings,
  skipsHost,
  skipsRedirect,
  splatPattern,
} from './rules.ts';
import { listed, PlatformError, Section } from './section.ts';

export const NETLIFY_FILE = 'netlify.toml';
export const NETLIFY_DIRECTORY = 'netlify/functions';
/** Of several files for one function, the first counts. */
const EXTENSIONS = ['.js', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts'];
const OF_BUNDLER = 'node_bundler external_node_modules ignored_node_modules included_files deno_import_map';
/** Only Netlify itself may call functions with these names. */
const EVENT_NAME =
  /^(?:deploy-(?:building|succeeded|failed|deleted|locked|unlocked)|identity-\w+|submission-created|split-test-\w+)(?:-background)?$/;
/** The name under which a file imports `schedule`, a wrapper of handlers that leaves no trace at run time. */
const WRAPPER =
  /\bschedule(?:(?: as |: ?)(\w{1,64}))?[\w\s,:]{0,256}\}\s{0,16}(?:from\s{0,16}|=\s{0,16}require\()["']@netlify\/functions["']/;
/** Only advice depends on this pattern. The runtime reads the real `config`. */
const CONFIGURED =
  /(?:^|;)[\w. ]{0,32}config\b[^{\n]{0,32}\{[^}]{0,512}?\bschedule\b(?:: ?["'`]([^"'`\n]{1,128})["'`])?/m;
const MAX_FUNCTIONS = 2000;

/** Returns each function's file by its name. */
function filesIn({ files }: Project, directory: string): Map<string, string> {
  const rankOf = (path: string): number => EXTENSIONS.indexOf(extname(path)) - 10 * path.split('/').length;
  const scripts = files.paths.filter((path) => path.startsWith(`${directory}/`) && SCRIPT.test(path));
  const byName = new Map<string, string>();
  for (const file of scripts.sort((a, b) => rankOf(a) - rankOf(b))) {
    const [name = '', inner = name, deeper] = file
      .slice(directory.length + 1)
      .replace(SCRIPT, '')
      .split('/');
    const isMain = deeper === undefined && (inner === name || inner === 'index');
    if (isMain && /^[\w-]+$/.test(name) && name !== 'node_modules' && !byName.has(name))
      byName.set(name, file);
  }
  return byName;
}

/** The functions' files, also of a project whose configuration is refused. */
export async function netlifyScriptsOf(project: Project): Promise<string[]> {
  const table = await project.table(NETLIFY_FILE);
  const named = stringOf(tableAt(table, 'functions').directory ?? tableAt(table, 'build').functions);
  return [...filesIn(project, named.replace(/^\.?\/|\/$/g, '') || NETLIFY_DIRECTORY).values()];
}

/** Returns the expression that a file passes to Netlify's wrapper. Without it, a job would be taken for a page. */
function wrappedScheduleIn(file: string, text: string): string | undefined {
  const code = text.replace(/^[ \t]*(?:\/\/|\/?\*).*/gm, '');
  const [isImported, name = 'schedule'] = WRAPPER.exec(code) ?? [];
  const call = isImported
    ? String.raw`\b${name}`
    : String.raw`\bhandler ?[=:] ?(?:\(0, ?)?(?:[\w$]{1,64}\.)?schedule`;
  const [isCalled, cron] =
    new RegExp(String.raw`${call}\)?\(\s{0,16}(?:["'\x60]([^"'\x60$\n]{1,128})["'\x60])?`).exec(code) ?? [];
  if (isCalled && cron === undefined)
    throw new PlatformError(
      `${file}: the first argument of schedule() must be a string: write the expression there`,
    );
  return cron;
}

/** Returns the schedule that netlify.toml gives a function by a pattern, such as `[functions."cron-*"]`. */
function sharedSchedules(settings: Section): (name: string) => string | undefined {
  const patterns = settings.keys.flatMap((key) => {
    const cron = /[^\w-]/.test(key) ? settings.section(key).text('schedule') : undefined;
    if (cron === undefined) return [];
    const [start = '', end = '', ...more] = key.split(/\*+/);
    if (more.length > 0 || !/^[\w*-]+$/.test(key))
      settings.refuse(key, 'has a schedule, so it must be a name with at most one *');
    return { start, end, cron };
  });
  const ofAll = settings.value('schedule');
  return (name) =>
    patterns.findLast(({ start, end }) => name.startsWith(start) && name.endsWith(end))?.cron ??
    (typeof ofAll === 'string' ? ofAll : undefined);
}

async function functionsOf(project: Project, directory: string, settings: Section) {
  const files = filesIn(project, directory);
  if (files.size > MAX_FUNCTIONS)
    throw new PlatformError(`${directory} has more than ${MAX_FUNCTIONS} functions`);
  const functions: FetchFunction[] = [];
  const jobs: FetchJob[] = [];
  const configured: FetchJob[] = [];
  const unrouted: string[] = [];
  const sharedSchedule = sharedSchedules(settings);
  for (const [name, file] of files) {
    const text = await project.text(file);
    const own = `directory ${OF_BUNDLER}`.split(' ').includes(name) ? undefined : settings.section(name);
    const cron = own?.text('schedule') ?? wrappedScheduleIn(file, text) ?? sharedSchedule(name);
    own?.close(OF_BUNDLER);
    const [isConfigured, ofConfig = `EXPRESSION_IN_${name}`] = CONFIGURED.exec(text) ?? [];
    if (cron === undefined && isConfigured) configured.push({ cron: ofConfig, target: file });
    if (EVENT_NAME.test(name) || !mayExportHandler(text, 'handler')) unrouted.push(file);
    else if (cron !== undefined) jobs.push({ cron: cron.trim(), target: file });
    else functions.push({ file, path: `/.netlify/functions/${name}` });
  }
  return { functions, jobs, configured, unrouted };
}

function ruleOf(section: Section, place: string, skipped: string[]): FetchRule[] {
  const from = section.required('from');
  const rule = {
    source: splatPattern(from),
    destination: section.required('to'),
    status: section.status('status') ?? 301,
    isForced: section.flag('force') ?? false,
  };
  section.close();
  return skipsRedirect(from, rule, place, skipped) ? [] : [checkedRule(rule, place)];
}

function headerRuleOf(section: Section, place: string, skipped: string[]): HeaderRule[] {
  const values = section.section('values');
  const headers = values.keys.map((name) => ({
    name,
    value: String(values.value(name)).replace(/\s+/g, ' ').trim(),
  }));
  const path = section.required('for');
  section.close();
  const checked = checkedHeaders({ source: '/', headers }, place);
  return skipsHost(path, place, skipped)
    ? []
    : [{ ...checked, source: checkedPattern(splatPattern(path), place) }];
}

export const edgeFunctionOf = ({ paths }: Project): string | undefined =>
  paths.find((path) => path.startsWith('netlify/edge-functions/') && SCRIPT.test(path));

function refuseForeignCode(project: Project, directory: string): void {
  const edge = edgeFunctionOf(project);
  if (edge !== undefined)
    throw new PlatformError(`${edge} is not supported: make edge functions ordinary functions`);
  const other = project.paths.find(
    (path) =>
      path.startsWith(`${directory}/`) && /\.(?:go|rs|zip)$/.test(path) && !path.includes('node_modules/'),
  );
  if (other !== undefined)
    throw new PlatformError(`${other} is not supported: functions must be JavaScript or TypeScript`);
}

export async function readNetlify(project: Project): Promise<Reading> {
  const top = await Section.of(project, NETLIFY_FILE);
  const building = top.section('build');
  const contexts = top.section('context');
  const production = contexts.section('production');
  const settings = top.section('functions');
  const ofBuild = pathAt(building, 'functions');
  const directory = pathAt(settings, 'directory') ?? ofBuild ?? NETLIFY_DIRECTORY;
  if ((pathAt(building, 'base') ?? '.') !== '.')
    building.refuse('base', 'is not supported: deploy that directory, with this file in it');
  refuseForeignCode(project, directory);
  const { functions, jobs, configured, unrouted } = await functionsOf(project, directory, settings);
  const [command] = [production, building].flatMap((each) => each.text('command') ?? []);
  const [named] = [production, building].flatMap((each) => pathAt(each, 'publish') ?? []);
  const given = command === undefined ? undefined : { command, source: `build.command in ${NETLIFY_FILE}` };
  const build = await buildWith(project, given, [
    building.section('environment'),
    production.section('environment'),
  ]);
  const skipped: string[] = [];
  const rules = top
    .sections('redirects')
    .flatMap((each, at) => ruleOf(each, `${NETLIFY_FILE}, redirects[${at}]`, skipped));
  const headers = top
    .sections('headers')
    .flatMap((each, at) => headerRuleOf(each, `${NETLIFY_FILE}, headers[${at}]`, skipped));
  for (const key of contexts.keys) if (key !== 'production') contexts.skip(key);
  // A table that names no function is a pattern for the bundler, or concerns a file that the build has yet to make.
  settings.close(`${OF_BUNDLER} ${settings.keys.join(' ')}`);
  for (const section of [building, production]) section.close('ignore processing');
  top.close('dev template plugins images');
  const pages = named ?? (await usualPages(project, directory, `"build.publish" in ${NETLIFY_FILE}`));
  return {
    plan: {
      ...EMPTY_PLAN,
      platform: 'netlify',
      functions,
      ...(pages !== undefined && { assets: { ...assetsIn(pages, [directory]), fallback: '404.html' } }),
      rules: [...(await readRedirects(project, pages ?? '.', { status: 301 }, skipped)), ...rules],
      headers: [...(await readHeaders(project, pages ?? '.', skipped)), ...headers],
      jobs,
    },
    build,
    warnings: [
      ...top.warnings,
      ...skippedWarnings(skipped),
      ...(unrouted.length === 0
        ? []
        : [
            `without a path, because they export no handler or take Netlify's own events: ${listed(unrouted)}`,
          ]),
      ...scheduleWarnings([...jobs, ...configured]),
    ],
  };
}
