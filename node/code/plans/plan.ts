/** Derives the commands that build and start a web application from its own files. No code is executed. */

import { basename } from 'node:path';
import { wordsOf } from '../runtimes/http/start-file.ts';
import { compiledBuilds, go, java, rust } from './compiled.ts';
import type { Choice, Finding } from './finding.ts';
import { frontEndRemarks } from './front-ends.ts';
import { isNodeBuilt, node } from './node.ts';
import { managerOf } from './node-install.ts';
import { developmentRemarks, hookRemarks, migrationScriptOf } from './node-remarks.ts';
import { otherRuntimeRemarks } from './other-runtimes.ts';
import type { Project } from './project.ts';
import { django, djangoBuild, optionalServers, pythonApplication } from './python.ts';
import { type Remark, warningsOf } from './remark.ts';
import { namedWords } from './scripts.ts';
import { servesHttp } from './serves-http.ts';

/** Their order gives none of them precedence. docs/deploy/detection.md lists them. */
const RULES: readonly ((project: Project) => Promise<readonly Finding[]>)[] = [
  django,
  pythonApplication,
  go,
  rust,
  java,
];
/** Other platforms' files, which may say something else than the rules. */
const UNREAD = [
  'app.json',
  'heroku.yml',
  'render.yaml',
  'railpack.json',
  'app.yaml',
  'fly.toml',
  'Dockerfile',
];
const USUAL_FILE = /^(?:main|app|application|wsgi|asgi|server|__init__)\.py$|(?<!\.py)$/;

export interface BuildPlan {
  readonly builds: readonly Choice[];
  readonly remarks: readonly Remark[];
}

export interface ServerPlan extends BuildPlan {
  readonly serve: Choice;
  readonly port: number | undefined;
  readonly doubt: string | undefined;
  /** How strong its evidence is. */
  readonly grade: 'startScript' | 'convention' | 'scan' | 'secondary' | 'fallback';
}

export interface Servers {
  readonly servers: readonly ServerPlan[];
  /** Whether the project has several applications, or one whose usual command cannot start. */
  readonly isUnclear: boolean;
  /** Why a project that was recognized has no server. */
  readonly problem?: string;
  /** See `Finding`. */
  readonly isOnlyDevelopment?: boolean;
}

function unreadFiles(project: Project): Remark[] {
  const found = UNREAD.filter((name) => project.has(name));
  return found.length === 0
    ? []
    : [{ text: `not read: ${found.join(', ')}; give their settings in fsched.json` }];
}

/** Returns the warnings about the scripts and files that a plan leaves unused, or should not use. */
export async function planRemarks(
  project: Project,
  builds: readonly Choice[],
  serve = '',
): Promise<Remark[]> {
  const json = await project.table('package.json');
  const commands = builds.map(({ command }) => command);
  const migration = migrationScriptOf(json);
  const isMigrated =
    serve === '' ||
    namedWords(json, [serve, 'npm run prestart']).some(
      (word) => word === migration || word.includes('migrat'),
    );
  const ofMigration: Remark = {
    code: 'release',
    text: `the "${migration}" script of package.json is not run: if tables are missing, add --release 'npm run ${migration}'`,
  };
  return [
    ...developmentRemarks(json, serve, commands.join(' && ')),
    ...otherRuntimeRemarks(json, serve),
    ...hookRemarks(json, managerOf(project, json), commands),
    ...(serve === '' ? [] : await frontEndRemarks(project, commands)),
    ...(migration === undefined || isMigrated ? [] : [ofMigration]),
    ...unreadFiles(project),
  ];
}

function gradeOf({ serve, rank }: Finding): ServerPlan['grade'] {
  if (rank !== undefined) return rank;
  if (serve?.isStartScript) return 'startScript';
  return USUAL_FILE.test(basename(serve?.source.split(',', 1)[0] ?? '')) ? 'convention' : 'scan';
}

/** Beside another application, a start script may only serve or watch its front end during development. */
async function isTool(project: Project, { command, isStartScript }: Choice): Promise<boolean> {
  if (!isStartScript) return false;
  const json = await project.table('package.json');
  return developmentRemarks(json, command, '').length > 0 || !(await servesHttp(project, command, true));
}

/** Returns every server that a rule finds. */
export async function findServers(project: Project): Promise<Servers> {
  const ofNode = await node(project);
  const all = [...ofNode];
  for (const rule of RULES) all.push(...(await rule(project)));
  const firm = all.filter((each) => each.serve && each.doubt === undefined && each.rank !== 'fallback');
  const primary = firm.filter(({ rank }) => rank === undefined);
  const rival = primary.find((each) => !ofNode.includes(each));
  const servers: ServerPlan[] = [];
  for (const finding of all) {
    const { serve, remarks = [], port, doubt } = finding;
    if (serve === undefined) continue;
    // A Node build script makes the assets of another language's server.
    const builds = [...new Set([...ofNode, finding])].flatMap(({ assets = [], build = [] }) =>
      assets.concat(build),
    );
    const grade = gradeOf(rival && (await isTool(project, serve)) ? rival : finding);
    servers.push({ serve, builds, remarks, port, grade, doubt });
  }
  const isUnclear = primary.length > 1 || (primary[0] ?? firm[0])?.isRepair === true;
  const invalid = await project.syntaxProblem('project.toml');
  const { problem, isOnlyDevelopment = false }: Finding = invalid
    ? { problem: invalid }
    : (all.find((each) => each.problem) ?? {});
  if (problem === undefined || firm.length > 0) return { servers, isUnclear };
  const json = await project.table('package.json');
  const remarks = developmentRemarks(json, 'npm start', ofNode[0]?.build?.command ?? '');
  return { servers, isUnclear, isOnlyDevelopment, problem: [problem, ...warningsOf(remarks)].join('\n') };
}

/** Plans the build for a Procfile's commands. A bundle that already holds a build's result is not built again. */
export async function planBuild(project: Project, commands: readonly string[]): Promise<BuildPlan> {
  const [ofNode] = await node(project);
  const builds = [
    ((await isNodeBuilt(project)) ? undefined : ofNode?.build) ?? [],
    await optionalServers(project, commands.flatMap(wordsOf)),
    (await djangoBuild(project)) ?? [],
    await compiledBuilds(project, commands),
  ].flat();
  return { builds, remarks: ofNode?.remarks ?? [] };
}
