/** The build and start commands of a Node project. */

import { normalize } from 'node:path';
import { stringOf, type Table, tableAt } from '../manifests/inputs.ts';
import { DOCKERFILES } from './dockerfile.ts';
import type { Choice, Finding } from './finding.ts';
import { managerOf } from './node-install.ts';
import { NO_TARGET, type Project } from './project.ts';
import { isPublished, startAfterBuild } from './published.ts';
import type { Remark } from './remark.ts';
import { packagesOf, scriptOf } from './scripts.ts';

const FILE = 'package.json';
const FUNCTIONS = '@google-cloud/functions-framework';
/** These replace the script `build`, even if they are empty. */
const PLATFORM_BUILDS = ['heroku-postbuild', 'gcp-build'];
/** SvelteKit otherwise assumes HTTPS, and refuses every form that is sent over HTTP. */
const KNOWS_SCHEME = `PROTOCOL_HEADER=\${PROTOCOL_HEADER:-x-forwarded-proto} `;
/** How a framework's result is started, if there is no start script. */
export const FRAMEWORKS = {
  next: 'next start',
  nuxt: 'node .output/server/index.mjs',
  '@sveltejs/adapter-node': `${KNOWS_SCHEME}node build`,
  '@astrojs/node': 'node dist/server/entry.mjs',
};
/** These start scripts are never run. Other development servers run with a warning, because deployments rely on them. */
const DEVELOPMENT_SERVER =
  /^(?:ng serve|react-scripts start|vite(?: dev)?$|gatsby develop|astro dev|(?:npx )?(?:wrangler|vercel|netlify) dev)/;
const START_SCRIPT = `scripts.start in ${FILE}`;
const RESULTS = ['dist', 'build', '.next', '.output', 'node_modules'];
const OWN_INSTALL = 'give a --build that installs the packages, or add a package-lock.json';

export const emptyBuildScriptOf = (json: Table): string | undefined =>
  PLATFORM_BUILDS.find((name) => typeof tableAt(json, 'scripts')[name] === 'string' && !scriptOf(json, name));

export const frameworkOf = (json: Table): readonly [name: string, command: string] | undefined =>
  Object.entries(FRAMEWORKS).find(([name]) => packagesOf(json).includes(name));

export const installProblem = async (project: Project): Promise<string | undefined> =>
  /^__metadata:/m.test(await project.text('yarn.lock')) && !project.has('package-lock.json')
    ? `yarn.lock is from Yarn 2 or newer: ${OWN_INSTALL}`
    : undefined;

export const buildScriptOf = (json: Table): string | undefined =>
  [...PLATFORM_BUILDS, ...(emptyBuildScriptOf(json) ? [] : ['build'])].find((name) => scriptOf(json, name));

/** Whether the bundle seems to hold what its build script makes. A directory with the script's program is no result. */
export async function isNodeBuilt(project: Project): Promise<boolean> {
  const json = await project.table(FILE);
  const script = scriptOf(json, buildScriptOf(json) ?? '');
  const [, program = ''] = /^(?:node|sh|bash|tsx) (?:\.\/)?(\w{1,64})\//.exec(script) ?? [];
  return RESULTS.some((each) => each !== program && project.hasDirectory(each));
}

export function neededScriptOf(project: Project, json: Table): string | undefined {
  const script = buildScriptOf(json);
  return script === 'build' && isPublished(project, json) ? undefined : script;
}

export function buildOf(project: Project, json: Table): Choice | undefined {
  const script = neededScriptOf(project, json);
  const steps = script === undefined ? [] : [`${managerOf(project, json)} run ${script}`];
  const lock = ['bun.lock', 'bun.lockb'].find((name) => project.has(name));
  if (lock !== undefined && !project.has('package-lock.json') && !project.has('pnpm-lock.yaml')) {
    const install = 'npx --yes bun@1 install --frozen-lockfile';
    const pruned = script === undefined ? [] : [install, ...steps, 'rm -r node_modules'];
    return { command: [...pruned, `${install} --production`].join(' && '), source: lock };
  }
  return steps[0] === undefined ? undefined : { command: steps[0], source: `scripts.${script} in ${FILE}` };
}

export async function startOf(
  project: Project,
  json: Table,
): Promise<Pick<Finding, 'serve' | 'problem' | 'isOnlyDevelopment'>> {
  const { start } = tableAt(json, 'scripts');
  const isDevelopment = DEVELOPMENT_SERVER.test(stringOf(start));
  const command =
    (isPublished(project, json) && startAfterBuild(json)) || `${managerOf(project, json)} start`;
  // Nest's command line is a development package, which is gone when the server starts. Deploy commands rely on the
  // Dockerfile being built after that failure.
  const lacksNest = !Object.hasOwn(tableAt(json, 'dependencies'), '@nestjs/cli');
  const hasOwnWay = scriptOf(json, 'start:prod') !== '' && !DOCKERFILES.some((name) => project.has(name));
  if (/^nest start\b/.test(stringOf(start)) && lacksNest && hasOwnWay)
    return {
      serve: {
        command: `${managerOf(project, json)} run start:prod`,
        source: `scripts.start:prod in ${FILE}`,
        isStartScript: true,
      },
    };
  const prefix = packagesOf(json).includes('@sveltejs/adapter-node') ? KNOWS_SCHEME : '';
  const isDesktop = /^(?:npx )?electron(?: \.|-forge start)$/.test(stringOf(start));
  if (isDesktop) return { problem: `${START_SCRIPT} starts a desktop application` };
  if (start && !isDevelopment)
    return { serve: { command: prefix + command, source: START_SCRIPT, isStartScript: true } };
  const framework = frameworkOf(json);
  if (framework && (buildScriptOf(json) ?? emptyBuildScriptOf(json)) === undefined)
    return { problem: `${FILE} has ${framework[0]}, but neither a build nor a start script` };
  if (framework) return { serve: { command: framework[1], source: `${framework[0]} in ${FILE}` } };
  const adapter = packagesOf(json).find((name) => /^@sveltejs\/adapter-(?!static$)\w+$/.test(name));
  if (adapter !== undefined)
    return {
      problem: `${adapter} builds no server for fsched: install @sveltejs/adapter-node, and import that in its place`,
    };
  if (isDevelopment) return { problem: `${START_SCRIPT} is a development server`, isOnlyDevelopment: true };
  for (const file of [json.main, 'server.js', 'index.js', 'app.js'].map((each) => normalize(stringOf(each))))
    if (project.paths.includes(file) && (await project.text(file)).includes('.listen('))
      return { serve: { command: `node ${file}`, source: file } };
  return {};
}

export async function node(project: Project): Promise<readonly Finding[]> {
  const json = await project.table(FILE);
  const target = await project.functionTarget();
  const isDeclared = Object.hasOwn(tableAt(json, 'dependencies'), FUNCTIONS);
  const hasModule = project.has(FILE) || project.has('index.js') || project.has('function.js');
  if (!hasModule) return [];
  const own = buildOf(project, json);
  const { node: wanted } = tableAt(json, 'engines');
  const text = `engines.node in ${FILE} selects no version of Node: to choose one, add --runtime, such as nodejs22.x`;
  const remarks: Remark[] =
    wanted === undefined || stringOf(wanted).startsWith('>') ? [] : [{ code: 'runtime', text }];
  if (target !== null && (isDeclared || !tableAt(json, 'scripts').start)) {
    // Google's buildpack adds the framework to a function that does not declare it.
    const add = `${managerOf(project, json)} add ${FUNCTIONS}@4`;
    const build = isDeclared
      ? own
      : { command: [add, own?.command ?? []].flat().join(' && '), source: target.source };
    const serve = { command: `functions-framework --target ${target.name}`, source: target.source };
    return [{ serve, remarks, ...(build && { build }) }];
  }
  const start = await startOf(project, json);
  const uninstallable = start.serve && (await installProblem(project));
  if (uninstallable) return [{ problem: uninstallable }];
  const lacksTarget = isDeclared && start.serve === undefined;
  return [
    { ...(lacksTarget ? { problem: `${FILE} ${NO_TARGET}` } : start), remarks, ...(own && { build: own }) },
  ];
}
