/** The ways to start a Python project, best first. */
import { basename, dirname } from 'node:path';
import { ancestorsOf } from '../manifests/inputs.ts';
import type { Finding } from './finding.ts';
import { NO_TARGET, type Project } from './project.ts';
import {
  allApplications,
  type Found,
  MAX_CANDIDATES,
  madeApplications,
  plainApplications,
  targetOf,
} from './python-applications.ts';
import { django, djangoIn } from './python-django.ts';
import { depthOf, Modules, modulesOf, rankOf } from './python-modules.ts';
import { installOf, readPackages } from './python-packages.ts';
import { failingImport, hasRelativeImport, otherPlaceOf } from './python-place.ts';
import { consoleScripts, type Program, serverScripts } from './python-programs.ts';
import { serving } from './python-servers.ts';

export { django, djangoBuild } from './python-django.ts';
export { optionalServers } from './python-servers.ts';

/** The commands for one application. */
interface Ways {
  /** Imports the module from the top directory or from src/. */
  readonly usual: Finding;
  /** Imports it from a subdirectory, if its own imports or a manage.py point there. */
  readonly moved: readonly Finding[];
  /** Whether `usual` cannot start. */
  readonly isBroken: boolean;
}

const STREAMLIT_FLAGS =
  '--server.address 127.0.0.1 --server.port $PORT --server.headless true --server.fileWatcherType none';
/** The usual names of Streamlit's main script, in order of preference. */
const STREAMLIT_SCRIPTS = [/^streamlit_app\.py$/, /^(?:app|main|home|hello)\.py$/i];

async function functionsFramework(project: Project): Promise<readonly Finding[]> {
  const packages = await readPackages(project, 'main.py');
  const decorated = [
    ...(await project.text('main.py')).matchAll(
      /^@functions_framework\.\w+\s{1,4}(?:async )?def (\w{1,255})/gm,
    ),
  ];
  const given = await project.functionTarget();
  const targets = given ? [given] : decorated.map(([, name]) => ({ name, source: 'main.py' }));
  if (targets.length === 0)
    return packages.installed.has('functions-framework') ? [{ problem: `main.py ${NO_TARGET}` }] : [];
  return targets.map(({ name, source }) => ({
    serve: { command: `functions-framework --target ${name}`, source },
    ...installOf(packages, 'functions-framework', source),
  }));
}

async function streamlit(project: Project): Promise<Finding[]> {
  const scripts: string[] = [];
  for (const file of modulesOf(project, /^(?:(?!pages\/)[\w-]+\/){0,3}[\w-]+\.py$/))
    if (/^(?:import|from) streamlit\b/m.test(await project.text(file))) scripts.push(file);
  const usual = STREAMLIT_SCRIPTS.map((name) => scripts.filter((file) => name.test(basename(file))));
  const named = usual.find((files) => files.length > 0) ?? scripts;
  const depth = Math.min(...named.map((file) => file.split('/').length));
  const findings: Finding[] = [];
  for (const file of named.filter((each) => each.split('/').length === depth).slice(0, MAX_CANDIDATES))
    findings.push({
      serve: { command: `streamlit run ${file} ${STREAMLIT_FLAGS}`, source: file },
      ...installOf(await readPackages(project, file), 'streamlit', file),
    });
  return findings;
}

const IS_DEEPER = 'another candidate is more conventional';
const isSure = ({ doubt }: Finding): boolean => doubt === undefined;
const doubted = (findings: readonly Finding[], doubt: string): Finding[] =>
  findings.map(({ rank: _rank, ...each }) => ({ doubt, ...each }));

async function waysOf(modules: Modules, found: Found): Promise<Ways> {
  const { project } = modules;
  const { file } = found;
  const packages = await readPackages(project, file);
  const target = await targetOf(project, packages, found);
  const usual = serving(packages, target);
  const module = await modules.read(file);
  const place = otherPlaceOf(modules, module, packages);
  const managed = ancestorsOf(file).find((directory) => project.has(`${directory}/manage.py`));
  const ofDjango =
    managed !== undefined && module.code.includes('django') ? await djangoIn(project, managed) : [];
  if (place === null) return { usual, moved: ofDjango, isBroken: false };
  const failing = await failingImport(modules, module, packages, place.root);
  const source = failing === undefined ? file : `${file}, which imports ${failing} from ${place.root}/`;
  // A module with relative imports must keep its package.
  const isMovable = place.root !== dirname(file) || !hasRelativeImport(module);
  const moved = ofDjango.length > 0 ? ofDjango : isMovable ? [serving(packages, target, place, source)] : [];
  return { usual, moved, isBroken: failing !== undefined && moved.some(isSure) };
}

/** A command that cannot import its application gives way to one that can. */
function findingsOf({ usual, moved, isBroken }: Ways): Finding[] {
  return isBroken ? [...moved] : [usual, ...doubted(moved, 'the application may not need another directory')];
}

/** Finds a function of Google's framework, the nearest WSGI or ASGI applications, or a Streamlit script. */
async function nearestFindings(modules: Modules): Promise<Finding[]> {
  const { project } = modules;
  const functions = project.has('main.py') ? await functionsFramework(project) : [];
  if (functions.length > 0) return [...functions];
  const plain = await plainApplications(project);
  const ways: Ways[] = [];
  for (const found of plain.length > 0 ? plain : await madeApplications(project))
    ways.push(await waysOf(modules, found));
  const pages = plain.length > 0 ? [] : await streamlit(project);
  // A Dockerfile is built after the usual command has failed, so the repaired one must not displace it. Among several
  // candidates the repaired one keeps its grade, or another would be chosen without a question.
  const isRepair = ways.length + pages.length === 1 && ways[0]?.isBroken;
  const rank = plain.length === 0 ? 'secondary' : undefined;
  const ranked = (each: Finding): Finding => (isRepair ? { ...each, rank, isRepair } : { rank, ...each });
  return [...ways.flatMap(findingsOf), ...pages].map((each) => (isSure(each) ? ranked(each) : each));
}

/** Keeps the candidates nearest to the top free of doubt. */
function nearestOf(programs: readonly Program[], rank: (file: string) => number): Program[] {
  const best = Math.min(...programs.filter(isSure).map(({ file }) => rank(file)));
  return programs.map((each) => (rank(each.file) > best ? { doubt: IS_DEEPER, ...each } : each));
}

/**
 * The other candidates, by kind, with the likeliest kind first.
 * @param isAlone whether no other rule for Python has found anything
 */
async function otherKinds(modules: Modules, isAlone: boolean): Promise<Program[][]> {
  const declared = await consoleScripts(modules);
  const scripts = (await serverScripts(modules)).filter(
    ({ file }) => !declared.some((each) => each.file === file && isSure(each)),
  );
  const applications: Program[] = [];
  for (const found of (await allApplications(modules)).slice(0, MAX_CANDIDATES)) {
    const findings = findingsOf(await waysOf(modules, found));
    applications.push(...findings.map((each) => ({ ...each, file: found.file })));
  }
  const pages = (await streamlit(modules.project)).map((each) => ({ ...each, file: '' }));
  const served = [nearestOf(applications, rankOf), nearestOf(scripts, depthOf)];
  // If one application is the wrong guess, a script that sets it up is likelier than a deeper application.
  return [declared, ...(isAlone ? served : served.reverse()), pages];
}

/** Returns all plausible ways to start the project, except those that `django` returns. */
export async function pythonApplication(project: Project): Promise<readonly Finding[]> {
  const modules = new Modules(project);
  const ofDjango = await django(project);
  const nearest = project.has('manage.py') ? [] : await nearestFindings(modules);
  const isAlone = ![...ofDjango, ...nearest].some(isSure);
  const kinds = await otherKinds(modules, isAlone);
  const fallbacks = isAlone ? (kinds.find((kind) => kind.some(isSure))?.filter(isSure) ?? []) : [];
  const rest = kinds.flat().filter((each) => !fallbacks.includes(each));
  const others: (Finding & Partial<Program>)[] = [
    ...fallbacks.map((each): Finding => ({ ...each, rank: 'fallback' })),
    ...doubted(rest.filter(isSure), 'it may not be the main application'),
    ...[...nearest, ...rest].filter((each) => !isSure(each)),
  ];
  const first = nearest.filter(isSure);
  const listed = new Set([...ofDjango, ...first].map(({ serve }) => serve?.command));
  const isNew = ({ serve }: Finding): boolean => listed.size < listed.add(serve?.command).size;
  const added = others.filter(isNew).slice(0, MAX_CANDIDATES);
  return [...first, ...added.map(({ file: _file, ...finding }) => finding)];
}
