/** The commands that serve a WSGI or ASGI application. */

import type { Choice, Finding } from './finding.ts';
import type { Project } from './project.ts';
import { moduleOf } from './python-modules.ts';
import { installOf, type Packages, readPackages } from './python-packages.ts';
import { type Place, prefixOf, usualPlace } from './python-place.ts';
import { isFactory, type Protocol } from './python-source.ts';

export interface Target {
  readonly file: string;
  /** A name in the module, or the call of a factory. */
  readonly object: string;
  readonly protocol: Protocol;
}

/**
 * The servers of each protocol, in order of preference. The first is installed if the project declares none, and is the
 * one that calls factories and takes an import path.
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
/**
 * Unlike PYTHONPATH, these options precede the working directory, and lead the search for dependencies to the module.
 * `python -m` keeps the working directory on uvicorn's path.
 */
const WITH_ROOT: Readonly<Record<Protocol, (command: string, root: string) => string>> = {
  wsgi: (command, root) => `${command} --pythonpath ${root}`,
  asgi: (command, root) => `python -m ${command} --app-dir ${root}`,
};

export const serverIn = (names: Pick<ReadonlySet<string>, 'has'>, protocol: Protocol): string | undefined =>
  Object.keys(SERVERS[protocol]).find((name) => names.has(name));

export function serving(
  packages: Packages,
  { file, object, protocol }: Target,
  place: Place = usualPlace(file),
  source: string = file,
): Finding {
  const { root, isEntered } = place;
  const needsOption = !isEntered && root !== usualPlace(file).root;
  const declared = serverIn(packages.installed, protocol) ?? serverIn(packages.optional, protocol);
  const usable = isFactory(object) || needsOption ? undefined : declared;
  const [name = '', commandFor = String] =
    Object.entries(SERVERS[protocol]).find(([each]) => each === (usable ?? each)) ?? [];
  const plain = commandFor(`${moduleOf(file, root)}:${object}`);
  const command = needsOption ? WITH_ROOT[protocol](plain, root) : prefixOf(place) + plain;
  return { serve: { command, source }, ...installOf(packages, name, file) };
}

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
