/** The build and start commands of a Python project. */
import { basename } from 'node:path';
import { type Choice, type Finding, NO_TARGET, type Project } from './project.ts';
import { installOf, type Packages, readPackages } from './python-packages.ts';
import {
  type Application,
  applicationsIn,
  callableIn,
  factoriesIn,
  isFactory,
  type Protocol,
  productsIn,
  protocolOf,
} from './python-source.ts';

const MAX_MODULES = 200;
const MAX_CANDIDATES = 8;
/**
 * The servers of each protocol, in order of preference. The first is installed if the project declares none, and is the
 * one that calls factories.
 */
const SERVERS: Readonly<Record<Protocol, Readonly<Record<string, (app: string) => string>>>> = {
  wsgi: {
    gunicorn: (app) => `gunicorn --bind 127.0.0.1:$PORT --threads 8 ${isFactory(app) ? `'${app}'` : app}`,
    waitress: (app) => `waitress-serve --listen 127.0.0.1:$PORT ${app}`,
  },
  asgi: {
    uvicorn: (app) => `uvicorn ${app.replace('()', ' --factory')} --port $PORT`,
    daphne: (app) => `daphne --port $PORT ${app}`,
    hypercorn: (app) => `hypercorn --bind 127.0.0.1:$PORT ${app}`,
  },
};
const ASGI_PACKAGES = ['fastapi', 'starlette', 'quart', 'litestar'];
const STREAMLIT_FLAGS =
  '--server.address 127.0.0.1 --server.port $PORT --server.headless true --server.fileWatcherType none';
/** The usual names of Streamlit's main script, in order of preference. */
const STREAMLIT_SCRIPTS = [/^streamlit_app\.py$/, /^(?:app|main|home|hello)\.py$/i];
const USUAL_MODULE = /^(?:main|app|application|wsgi|asgi|server|__init__)\.py$/;
const SKIPPED = /(?:^|\/)(?:tests?|docs?|examples?|scripts|venv|migrations)\/|(?:^|\/)(?:test_|conftest)/;

const moduleOf = (path: string): string =>
  path
    .replace(/(?:\/__init__)?\.py$/, '')
    .replace(/^src\//, '')
    .replaceAll('/', '.');

const serverIn = (names: Pick<ReadonlySet<string>, 'has'>, protocol: Protocol): string | undefined =>
  Object.keys(SERVERS[protocol]).find((name) => names.has(name));

/** @param object the application in the module: a name, or the call of a factory */
function serving(packages: Packages, protocol: Protocol, file: string, object: string): Finding {
  const declared = serverIn(packages.installed, protocol) ?? serverIn(packages.optional, protocol);
  const usable = isFactory(object) ? undefined : declared;
  const [name = '', commandFor = String] =
    Object.entries(SERVERS[protocol]).find(([each]) => each === (usable ?? each)) ?? [];
  const command = `${file.startsWith('src/') ? 'PYTHONPATH=src:$PYTHONPATH ' : ''}${commandFor(`${moduleOf(file)}:${object}`)}`;
  return { serve: { command, source: file }, ...installOf(packages, name, file) };
}

async function collectstaticOf(project: Project): Promise<Choice | undefined> {
  if (project.variables.DISABLE_COLLECTSTATIC) return undefined;
  const warning =
    'warning: collectstatic failed, so static files may be missing; a secret needs --build-secret';
  for (const path of project.paths.filter((each) => /settings[^/]*(?:\/[^/]+)?\.py$/.test(each)).slice(0, 16))
    if (/^[ \t]*STATIC_ROOT\b/m.test(await project.text(path)))
      return {
        command: `{ python manage.py collectstatic --noinput || echo '${warning}'; }`,
        source: `STATIC_ROOT in ${path}`,
      };
  return undefined;
}

export async function django(project: Project): Promise<readonly Finding[]> {
  if (!project.has('manage.py')) return [];
  const packages = await readPackages(project, 'manage.py');
  const collectstatic = await collectstaticOf(project);
  const filesOf = (protocol: Protocol): string[] =>
    project.paths.filter((path) => basename(path) === `${protocol}.py` && path.split('/').length <= 3);
  const { installed, optional } = packages;
  const hasAsgi = serverIn(installed, 'asgi') || (!serverIn(installed, 'wsgi') && serverIn(optional, 'asgi'));
  const prefersAsgi = hasAsgi && filesOf('asgi').length > 0;
  const protocol = prefersAsgi ? 'asgi' : 'wsgi';
  const notes = ["migrations are not run: add --release 'python manage.py migrate'"];
  return filesOf(protocol).map((file) => {
    const { serve, build: install } = serving(packages, protocol, file, 'application');
    const command = [install, collectstatic].flatMap((each) => each?.command ?? []).join(' && ');
    const source = (collectstatic ?? install)?.source;
    return { ...(serve && { serve }), notes, ...(source !== undefined && { build: { command, source } }) };
  });
}

/** What a Django project needs built, whatever starts it. */
export const djangoBuild = async (project: Project): Promise<Choice | undefined> =>
  project.has('manage.py') ? collectstaticOf(project) : undefined;

/** Installs the servers that a Procfile's words start, if the project has them only in an extra or a group. */
export async function optionalServers(project: Project, words: readonly string[]): Promise<Choice[]> {
  const names = Object.keys({ ...SERVERS.wsgi, ...SERVERS.asgi }).filter((name) =>
    words.some((word) => word.split(/[.-]/, 1)[0] === name),
  );
  if (names.length === 0) return [];
  const packages = await readPackages(project, 'Procfile');
  return names
    .filter((name) => packages.optional.has(name))
    .flatMap((name) => installOf(packages, name, 'Procfile').build ?? []);
}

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

const rankOf = (path: string): number => path.split('/').length + (USUAL_MODULE.test(basename(path)) ? 0 : 4);

const modulesOf = (project: Project, pattern = /^(?:\w+\/){0,3}\w+\.py$/): string[] =>
  project.paths
    .filter((path) => pattern.test(path) && !SKIPPED.test(path))
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, MAX_MODULES);

async function factoriesOf(project: Project): Promise<ReadonlyMap<string, string>> {
  const factories: [string, string][] = [];
  for (const file of modulesOf(project)) factories.unshift(...factoriesIn(await project.text(file)));
  return new Map(factories);
}

/** The protocol of the result of `create_app`. A project with Flask may wrap an ASGI application in a WSGI one. */
async function createdProtocol(project: Project, { installed }: Packages): Promise<Protocol> {
  if (ASGI_PACKAGES.some((name) => installed.has(name))) return 'asgi';
  return installed.has('flask') ? 'wsgi' : protocolOf((await factoriesOf(project)).get('create_app') ?? '');
}

/** Serves what `find` returns. Applications in conventional modules nearest to the top hide all others. */
async function nearest(project: Project, find: (text: string) => Application[]): Promise<Finding[]> {
  const found: (Application & { readonly file: string })[] = [];
  for (const file of modulesOf(project)) {
    if (found[0] && rankOf(file) > rankOf(found[0].file)) break;
    found.push(...find(await project.text(file)).map((each) => ({ ...each, file })));
  }
  // A module that calls the factory knows its arguments.
  const made = found.filter(({ object }) => !isFactory(object));
  const findings: Finding[] = [];
  for (const { file, object, maker } of (made.length > 0 ? made : found).slice(0, MAX_CANDIDATES)) {
    const packages = await readPackages(project, file);
    const protocol = maker === 'create_app' ? await createdProtocol(project, packages) : protocolOf(maker);
    findings.push(serving(packages, protocol, file, object));
  }
  return findings;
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

/** Finds a function of Google's framework, a WSGI or ASGI application, or a Streamlit script. */
export async function pythonApplication(project: Project): Promise<readonly Finding[]> {
  if (project.has('manage.py')) return [];
  const functions = project.has('main.py') ? await functionsFramework(project) : [];
  const plain = functions.length > 0 ? functions : await nearest(project, applicationsIn);
  if (plain.length > 0) return plain;
  const factories = await factoriesOf(project);
  const products = await nearest(project, (text) => productsIn(text, factories));
  const made = products.length > 0 ? products : await nearest(project, callableIn);
  return [...made, ...(await streamlit(project))].map((each) => ({ ...each, isSecondary: true }));
}
