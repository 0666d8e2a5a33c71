/** Finds the Python programs that may start a web server themselves: console scripts and other scripts. */
import { basename, dirname, relative } from 'node:path';
import { readOwnProject, scriptsOf } from '../manifests/python/own-project.ts';
import type { Finding } from './finding.ts';
import { type Listening, listeningOf, MAIN_GUARD } from './python-listening.ts';
import { ANY_MODULE, depthOf, type Module, type Modules, moduleOf, modulesOf } from './python-modules.ts';
import { readPackages } from './python-packages.ts';
import { hasRelativeImport, otherPlaceOf, prefixOf, usualPlace } from './python-place.ts';

export interface Program extends Finding {
  /** The module that runs first. */
  readonly file: string;
}

interface Declared {
  readonly name: string;
  readonly file: string;
  readonly source: string;
  readonly directory: string;
  readonly command: string;
}

const MAX_PROJECTS = 4;
const MAX_PROGRAMS = 8;
const MANIFEST = /^(?:[\w-]+\/){0,2}(?:pyproject\.toml|setup\.py|setup\.cfg)$/;
const SETUP_SCRIPT = /\b([\w.-]{1,64}) ?= ?([\w.]{1,128}):(\w{1,64})(?![\w.])/g;
const USUAL_SCRIPT = /^(?:__main__|main|app|run|start|serve|server|web|runserver|webui)\.py$/;
const NO_SCRIPT = /^(?:__init__|setup|tests?)\.py$/;
const MAY_BE_TOOL = 'it may be a command-line tool';

/** The environment has only the commands of pyproject.toml. For those of setup files, Python calls the function. */
async function declaredIn(modules: Modules, manifest: string): Promise<Declared[]> {
  const own = await readOwnProject(modules.project.files, manifest);
  const directory = dirname(manifest);
  const entryOf = (name: string, module: string, command: string): Declared[] => {
    const file = own?.roots.map((root) => modules.fileOf(root, module)).find(Boolean);
    const source = `the console script ${name} in ${manifest}`;
    return file !== undefined && ANY_MODULE.test(file) ? [{ name, file, source, directory, command }] : [];
  };
  if (manifest.endsWith('.toml')) {
    const isOwn = own?.roots.includes(directory);
    return [...scriptsOf(isOwn ? own : null)].flatMap(([name, to]) =>
      entryOf(name, to.split(':', 1).join(), name),
    );
  }
  const [, listed = ''] = (await modules.project.text(manifest)).split('console_scripts', 2);
  const list = listed
    .slice(1, 2048)
    .split(/\]|\n\[|\n\w/, 1)
    .join();
  return [...list.matchAll(SETUP_SCRIPT)].flatMap(([, name = '', module = '', object]) =>
    entryOf(name, module, `python -c 'from ${module} import ${object}; raise SystemExit(${object}())'`),
  );
}

/** Returns the command as what must come first, and the program. */
async function scriptCommand(modules: Modules, module: Module): Promise<[string, string]> {
  const { file } = module;
  const place = otherPlaceOf(modules, module, await readPackages(modules.project, file)) ?? usualPlace(file);
  const { root, isEntered } = place;
  const directory = dirname(file);
  const needsRoot =
    modules.project.has(`${directory}/__init__.py`) ||
    module.imports.some((each) => modules.filesOf(root, each).length > 0);
  if ((root === directory || !needsRoot) && !hasRelativeImport(module))
    return isEntered ? [prefixOf(place), `python ${relative(root, file)}`] : ['', `python ${file}`];
  return [prefixOf(place), `python -m ${moduleOf(file, root).replace(/\.__main__$/, '')}`];
}

function programOf(
  file: string,
  [prefix, program]: [string, string],
  source: string,
  how: Partial<Listening>,
): Program {
  const { before = '', after = '', port, servesFiles } = how;
  return {
    file,
    serve: { command: prefix + before + program + after, source },
    ...(port && { port }),
    ...(servesFiles && { doubt: 'it may publish the source files' }),
  };
}

async function listeningFrom(modules: Modules, file: string): Promise<Listening | null> {
  const { files, variables } = modules.project;
  const name = ((await readOwnProject(files, file))?.name ?? file).replace(/[-_]/g, '').toUpperCase();
  const isOwn = (variable: string): boolean => {
    const prefix = variable.replace(/PORT$|_/g, '');
    return prefix.length > 2 && name.startsWith(prefix);
  };
  const listening = listeningOf(await modules.reachedFrom(file), isOwn);
  if (listening?.before === undefined) return listening;
  // A variable that the user has set is not overridden.
  const { before, ...rest } = listening;
  const given = variables[before.split('=', 1).join()];
  return given === undefined
    ? listening
    : { ...rest, ...(/^[1-9]\d{1,4}$/.test(given) && Number(given) < 65_536 && { port: Number(given) }) };
}

/** Those that lead to no server have a doubt. */
export async function consoleScripts(modules: Modules): Promise<Program[]> {
  const declared: Declared[] = [];
  for (const manifest of modulesOf(modules.project, MANIFEST).slice(0, MAX_PROJECTS))
    for (const script of await declaredIn(modules, manifest))
      if (!declared.some(({ name }) => name === script.name)) declared.push(script);
  const programs: Program[] = [];
  for (const { file, source, directory, command } of declared.slice(0, MAX_PROGRAMS)) {
    const listening = await listeningFrom(modules, file);
    if (listening?.isDebug) continue;
    const prefix = prefixOf({ root: directory, isEntered: true });
    const program = programOf(file, [prefix, command], source, listening ?? {});
    programs.push(listening === null ? { ...program, doubt: MAY_BE_TOOL } : program);
  }
  return programs;
}

/** A script may also be named after the package beside it. */
const isConventional = ({ project }: Modules, file: string): boolean =>
  USUAL_SCRIPT.test(basename(file)) || project.has(file.replace(/\.py$/, '/__init__.py'));

/** A script that only imports a server's code has a doubt, unless its name is conventional. */
export async function serverScripts(modules: Modules): Promise<Program[]> {
  const isUsual = (file: string): boolean => isConventional(modules, file);
  const scripts: Module[] = [];
  for (const file of modulesOf(modules.project, ANY_MODULE)) {
    const module = await modules.read(file);
    // A conventional script at the top need not check its name.
    const isRun = basename(file) === '__main__.py' || USUAL_SCRIPT.test(file) || MAIN_GUARD.test(module.code);
    const isNear = depthOf(file) <= 2 || isUsual(file);
    if (isRun && isNear && !NO_SCRIPT.test(basename(file))) scripts.push(module);
  }
  const rankOf = ({ file }: Module): number => depthOf(file) + (isUsual(file) ? 0 : 0.5);
  const programs: Program[] = [];
  for (const module of scripts.sort((a, b) => rankOf(a) - rankOf(b)).slice(0, MAX_PROGRAMS)) {
    const { file } = module;
    const listening = await listeningFrom(modules, file);
    if (listening === null || listening.isDebug) continue;
    const isDirect = listening.file === file;
    const source = `${file}, which ${isDirect ? 'starts a server' : `imports the server in ${listening.file}`}`;
    const program = programOf(file, await scriptCommand(modules, module), source, listening);
    programs.push(isDirect || isUsual(file) ? program : { ...program, doubt: MAY_BE_TOOL });
  }
  return programs;
}
