/**
 * Makes the node's compilers and version managers usable in a build command, with the operator's mirrors. The sandbox
 * shows the installations on the search path; this module adds what they keep in the daemon's home directory.
 */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { delimiter, join, normalize } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { installationOf } from '../../../base/os/installation.ts';
import { parseTable, pick, tableAt } from '../../manifests/inputs.ts';
import { lastLineOf } from '../../runtimes/discovery.ts';
import type { OperatorSettings } from '../settings.ts';

/** Programs that no project installs for itself, so that a node without them cannot run the build. */
const TOOLCHAINS = ['go', 'cargo', 'mvn', 'gradle', 'bundle', 'make', 'cmake', 'dotnet', 'composer', 'mix'];

/** The variables that locate installed toolchains, each with its default directory under HOME. */
const INSTALLATIONS: Readonly<Record<string, string | null>> = {
  RUSTUP_HOME: '.rustup',
  ASDF_DATA_DIR: '.asdf',
  MISE_DATA_DIR: '.local/share/mise',
  ASDF_DIR: null,
  GOROOT: null,
  JAVA_HOME: null,
  GEM_HOME: null,
};
/** The files under HOME that select the default versions of version managers. */
const VERSION_FILES = ['.tool-versions', '.config/mise/config.toml'];
const VERSION_VARIABLE = /^(?:RUSTUP_TOOLCHAIN|(?:RB|PY|NOD|J)ENV_VERSION|(?:ASDF|MISE)_\w+_VERSION)$/;

const GO_KEY = /^GO(?:PROXY|SUMDB|NOPROXY|NOSUMDB|PRIVATE|INSECURE|FLAGS|TOOLCHAIN)$/;
const CARGO_VARIABLE = /^CARGO_(?:REGISTRIES|REGISTRY|HTTP|NET)_/;
const CARGO_CREDENTIAL = /(?:token|secret.key|credential.providers?)$/i;
const CARGO_TABLES = ['source', 'registries', 'registry', 'http', 'net'];
/** Bundler's mirrors and certificates, and credentials, whose keys are host names with `__` for each dot. */
const BUNDLER_KEY = /^BUNDLE_(?:MIRROR__|SSL_|(?!BUILD__|LOCAL__|GEM__)[A-Z0-9]+__)/;
const BUNDLER_PUBLIC_KEY = /^BUNDLE_(?:MIRROR__|SSL_(?:CA_CERT|VERIFY_MODE)$)/;

/**
 * Returns a toolchain that the command needs and the search path lacks, or null. The command needs its first program,
 * and those that it checks for by starting with `command -v NAME &&`.
 */
export function missingToolchain(command: string, searchPath: string): string | null {
  const isMissing = (name: string) =>
    !searchPath.split(delimiter).some((each) => existsSync(join(each, name)));
  const [check, name = ''] = /^\s*command -v ([\w.+-]+)(?: ?> ?\/dev\/null)? &&/.exec(command) ?? [];
  if (check !== undefined)
    return TOOLCHAINS.includes(name) && isMissing(name)
      ? name
      : missingToolchain(command.slice(check.length), searchPath);
  // Only the first program is certain: a later one may have been installed by the command itself.
  const [, assignments = '', program = ''] = /^\s*((?:\w+=\S*\s+)*)(\S+)/.exec(command) ?? [];
  if (!TOOLCHAINS.includes(program) || /\bPATH=/.test(assignments)) return null;
  return isMissing(program) ? program : null;
}

/**
 * Returns the directories of GCC, if it is installed outside the system's. `cc` may be a script that starts it, as with
 * conda's compilers, and the sandbox cannot tell that from the search path.
 */
export async function findCompiler(searchPath: string, home = '/'): Promise<string[]> {
  const library = await lastLineOf('cc', ['-print-libgcc-file-name'], searchPath);
  const [, prefix] = /^(\/.+)\/lib(?:64)?\/gcc\//.exec(normalize(library ?? '')) ?? [];
  const programs = prefix && (await realpath(join(prefix, 'bin')).catch(() => null));
  return programs ? installationOf(programs, { homes: [home], hidden: [] }).filter(existsSync) : [];
}

export function addToolchainSettings(settings: OperatorSettings): void {
  const { env } = settings;
  for (const [variable, usual] of Object.entries(INSTALLATIONS)) {
    const directory = env[variable] || (usual && env.HOME && join(env.HOME, usual));
    if (directory && existsSync(directory)) settings.variables[variable] = settings.location(directory);
  }
  for (const name of VERSION_FILES) {
    const text = settings.read(`~/${name}`);
    if (text === '') continue;
    // mise's file can also hold environment variables and tokens.
    settings.files[name] = name.endsWith('.toml')
      ? stringify(pick(parseTable(name, text, parse), ['tools']))
      : text;
  }
  Object.assign(settings.variables, matching(Object.entries(env), VERSION_VARIABLE));
  addGoSettings(settings);
  addCargoSettings(settings);
  addBundlerSettings(settings);
}

const matching = (
  entries: readonly (readonly (string | undefined)[])[],
  key: RegExp,
): Record<string, string> =>
  Object.fromEntries(entries.filter(([name = '', value]) => value && key.test(name)));

const pairsIn = (text: string, line: RegExp): string[][] =>
  Array.from(text.matchAll(line), (match) => match.slice(1));

function addGoSettings(settings: OperatorSettings): void {
  const { env } = settings;
  const file = settings.read(env.GOENV || join(env.XDG_CONFIG_HOME || '~/.config', 'go/env'));
  const values = matching([...pairsIn(file, /^(\w+)=(.*)$/gm), ...Object.entries(env)], GO_KEY);
  for (const url of `${values.GOPROXY} ${values.GOSUMDB}`.split(/[\s,|]/))
    if (url.includes(':')) settings.location(url);
  Object.assign(settings.variables, values);
}

function addCargoSettings(settings: OperatorSettings): void {
  const home = settings.env.CARGO_HOME || '~/.cargo';
  const text = settings.read(join(home, 'config.toml')) || settings.read(join(home, 'config'));
  const config = pick(parseTable(join(home, 'config.toml'), text, parse), CARGO_TABLES);
  const variables = matching(Object.entries(settings.env), CARGO_VARIABLE);
  const sources = ['source', 'registries'].flatMap((name) => Object.values(tableAt(config, name)));
  for (const source of sources.map((each) => tableAt(each))) {
    for (const url of [source.registry, source.index])
      settings.addRegistry(String(url).replace('sparse+', ''));
    for (const key of ['directory', 'local-registry'])
      if (typeof source[key] === 'string') source[key] = settings.location(source[key], join(home, '..'));
  }
  for (const [name, url] of Object.entries(variables))
    if (name.endsWith('_INDEX')) settings.addRegistry(url.replace('sparse+', ''));
  const http = tableAt(config, 'http');
  const certificates = variables.CARGO_HTTP_CAINFO ?? http.cainfo;
  if (typeof certificates === 'string') variables.CARGO_HTTP_CAINFO = settings.file(certificates);
  const proxy = variables.CARGO_HTTP_PROXY ?? http.proxy;
  if (settings.isProxied && typeof proxy === 'string') {
    settings.preferUpstream({ http: proxy, https: proxy });
    delete variables.CARGO_HTTP_PROXY;
    delete http.proxy;
  }
  for (const table of [variables, tableAt(config, 'registry'), ...sources.map((each) => tableAt(each))])
    for (const key of Object.keys(table))
      if (CARGO_CREDENTIAL.test(key) && settings.withholds()) delete table[key];
  settings.files['.cargo/config.toml'] = stringify(config);
  Object.assign(settings.variables, variables);
}

function addBundlerSettings(settings: OperatorSettings): void {
  const file = settings.read(settings.env.BUNDLE_USER_CONFIG || '~/.bundle/config');
  const pairs = [...pairsIn(file, /^"?(BUNDLE_\S+?)"?: +"?(.*?)"?$/gm), ...Object.entries(settings.env)];
  const lines = Object.entries(matching(pairs, BUNDLER_KEY)).flatMap(([key, value]) => {
    if (!BUNDLER_PUBLIC_KEY.test(key) && settings.withholds()) return [];
    if (key.startsWith('BUNDLE_MIRROR__')) settings.addRegistry(value);
    return `${key}: ${JSON.stringify(/^BUNDLE_SSL_\w+_CERT$/.test(key) ? settings.file(value) : value)}\n`;
  });
  if (lines.length > 0) settings.files['.bundle/config'] = `---\n${lines.join('')}`;
}
