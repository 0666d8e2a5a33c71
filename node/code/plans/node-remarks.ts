/** Warnings about the scripts of package.json: development servers, and other platforms' hooks. Pure. */
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import type { Table } from '../manifests/inputs.ts';
import { buildScriptOf, emptyBuildScriptOf, FRAMEWORKS, frameworkOf } from './node.ts';
import type { Remark } from './remark.ts';
import { programsOf, scriptOf } from './scripts.ts';

interface Tool {
  /** The subcommands that start a development server. The empty one stands for none. */
  readonly verbs: readonly string[];
  readonly build?: string;
  /** The flags that run the result of the build. */
  readonly flags: string;
}

const served = (command: string): string => `--serve ${singleQuoted(command)}`;
const singlePage = (directory: string): string => `--static ${directory} --static-fallback index.html`;
const NUXT = { verbs: ['', 'dev'], flags: served(FRAMEWORKS.nuxt) };
const TOOLS = new Map<string, Tool>(
  Object.entries({
    next: { verbs: ['', 'dev'], flags: served(FRAMEWORKS.next) },
    nuxt: NUXT,
    nuxi: NUXT,
    remix: {
      verbs: ['dev', 'vite:dev'],
      build: 'remix vite:build',
      flags: served('remix-serve build/server/index.js'),
    },
    'react-router': { verbs: ['dev'], flags: served('react-router-serve build/server/index.js') },
    strapi: { verbs: ['dev', 'develop'], flags: served('strapi start') },
    nest: { verbs: ['start'], flags: served('node dist/main') },
    vite: { verbs: ['', 'dev', 'serve', 'preview'], flags: singlePage('dist') },
    astro: { verbs: ['dev', 'preview'], flags: '--static dist' },
    docusaurus: { verbs: ['start'], flags: '--static build' },
    gatsby: { verbs: ['develop'], flags: '--static public' },
    ng: { verbs: ['serve'], flags: singlePage('dist/PROJECT/browser') },
    'react-scripts': { verbs: ['start'], flags: singlePage('build') },
    craco: { verbs: ['start'], flags: singlePage('build') },
    'vue-cli-service': { verbs: ['serve'], flags: singlePage('dist') },
    parcel: { verbs: ['', 'serve'], flags: singlePage('dist') },
    webpack: { verbs: ['serve'], flags: singlePage('dist') },
    'webpack-dev-server': { verbs: [''], build: 'webpack build', flags: singlePage('dist') },
  }),
);
/** These and `preview` are not known to reveal source. All other servers of `TOOLS` serve files or excerpts of it. */
const KEEPS_SOURCE = ['nest start', 'remix dev'];
/** Scripts with which other platforms replace the build script. */
const FOREIGN_BUILDS = ['vercel-build', 'now-build', 'apphosting:build'];

const MIGRATIONS = ['migrate:deploy', 'db:deploy', 'migrate', 'db:migrate', 'migrate:up', 'migration:run'];

/**
 * @param build the derived build command, which may be empty
 * @param onlyRevealing whether to name only a server that reveals source code to its visitors
 */
export function developmentRemarks(
  json: Table,
  serve: string,
  build: string,
  onlyRevealing = false,
): Remark[] {
  for (const [program = '', ...words] of programsOf(json, serve)) {
    const tool = TOOLS.get(program);
    const [first = ''] = words;
    // Vite takes any other word for its root directory.
    const isVerb = program === 'vite' ? tool?.verbs.includes(first) : /^\w[\w:]*$/.test(first);
    const verb = isVerb ? first : '';
    if (!tool?.verbs.includes(verb) || words.includes('build')) continue;
    if (onlyRevealing && (KEEPS_SOURCE.includes(`${program} ${verb}`) || words.includes('preview'))) continue;
    const framework = frameworkOf(json);
    const flags = framework === undefined ? tool.flags : served(framework[1]);
    const command = singleQuoted(build || (tool.build ?? `${program} build`));
    const text = `"${`${program} ${verb}`.trim()}" is a development server: for production, add --build ${command} ${flags}`;
    return [{ code: 'development', text }];
  }
  return [];
}

export const migrationScriptOf = (json: Table): string | undefined =>
  MIGRATIONS.find((name) => scriptOf(json, name) !== '');

/** @param builds the derived build commands */
export function hookRemarks(json: Table, manager: string, builds: readonly string[]): Remark[] {
  const run = (name: string): string => `${manager} run ${name}`;
  const present = (...names: string[]): string[] => names.filter((name) => scriptOf(json, name) !== '');
  const flag = (steps: readonly string[]): string => `add --build ${singleQuoted(steps.join(' && '))}`;
  const before = present('heroku-prebuild');
  const after = present('heroku-cleanup');
  const all = flag([...before.map(run), ...builds, ...after.map(run)]);
  const others = builds.filter((each) => each !== run(buildScriptOf(json) ?? ''));
  const empty = buildScriptOf(json) === undefined ? emptyBuildScriptOf(json) : undefined;
  const unused = (name: string): string => `the "${name}" script of package.json is not run`;
  return [
    ...[...before, ...after].map((name) => `${unused(name)}: ${all}`),
    ...present(...FOREIGN_BUILDS).map((name) => `${unused(name)}: ${flag([run(name), ...others])}`),
    ...(empty === undefined ? [] : present('build')).map(
      (name) => `${unused(name)}, because "${empty}" is empty: to run it, ${flag([run(name), ...others])}`,
    ),
  ].map((text) => ({ code: 'build', text }));
}
