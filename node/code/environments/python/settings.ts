/** The operator's settings for pip and uv. */
import { dirname, join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { isTable, listOf, parseTable, pick, type Table, tableAt } from '../../manifests/inputs.ts';
import { iniSection } from '../../manifests/python/configuration.ts';
import type { OperatorSettings } from '../settings.ts';

const LOCATIONS = ['index-url', 'extra-index-url', 'find-links'];
const PIP_FILES = ['cert', 'client-cert'];
const PIP_KEYS = [
  ...LOCATIONS,
  ...PIP_FILES,
  'no-index',
  'trusted-host',
  'proxy',
  'timeout',
  'retries',
  'only-binary',
];
const UV_LOCATIONS = [...LOCATIONS, 'index'];
const UV_KEYS = [
  ...UV_LOCATIONS,
  'no-index',
  'index-strategy',
  'allow-insecure-host',
  'native-tls',
  'system-certs',
  'offline',
  'http-proxy',
  'https-proxy',
  'no-proxy',
  'exclude-newer',
  'no-build',
  'only-binary',
];
const UV_LOCATION_VARIABLE = /^UV_(?:INDEX|DEFAULT_INDEX|INDEX_URL|EXTRA_INDEX_URL|FIND_LINKS)$/;
const UV_CREDENTIAL = /^UV_INDEX_\w+_(?:USERNAME|PASSWORD)$/;
const UV_VARIABLE =
  /^UV_(?:INDEX_STRATEGY|INSECURE_HOST|NATIVE_TLS|SYSTEM_CERTS|OFFLINE|HTTP_\w+|EXCLUDE_NEWER)$/;

const wordsOf = (text = ''): string[] => text.match(/\S+/g) ?? [];
const configHome = ({ env }: OperatorSettings): string => env.XDG_CONFIG_HOME || '~/.config';
const configDirectories = ({ env }: OperatorSettings): string[] => [
  ...(env.XDG_CONFIG_DIRS || '/etc/xdg').split(':'),
  '/etc',
];

/**
 * Merges pip's configuration files and environment variables in pip's order of precedence, and passes the result to
 * the build as environment variables.
 */
export function addPipSettings(settings: OperatorSettings, interpreter: string): void {
  const { env, variables } = settings;
  const explicit = env.PIP_CONFIG_FILE ? settings.read(env.PIP_CONFIG_FILE) : '';
  const paths = [
    ...configDirectories(settings).map((directory) =>
      join(directory, directory === '/etc' ? '' : 'pip', 'pip.conf'),
    ),
    ...(explicit === '' ? ['~/.pip/pip.conf', join(configHome(settings), 'pip/pip.conf')] : []),
    join(interpreter, '../../pip.conf'),
  ];
  const texts =
    env.PIP_CONFIG_FILE === '/dev/null' ? [] : [...paths.map((path) => settings.read(path)), explicit];
  const entries = ['global', 'install'].flatMap((section) =>
    texts.flatMap((text) => iniSection(text, section)),
  );
  for (const [name, value] of Object.entries(env))
    if (name.startsWith('PIP_') && value) entries.push([name.slice(4), value]);
  const merged = new Map(
    entries.map(([key, value]) => [
      key
        .toLowerCase()
        .replaceAll('_', '-')
        .replace(/^(?:--)?(?:default-)?/, ''),
      value.trim(),
    ]),
  );
  for (const key of PIP_KEYS) {
    let value = merged.get(key);
    if (!value || (key === 'client-cert' && settings.withholds())) continue;
    if (key === 'proxy' && settings.isProxied) {
      settings.preferUpstream({ http: value, https: value });
      continue;
    }
    if (PIP_FILES.includes(key)) value = settings.file(value);
    if (LOCATIONS.includes(key))
      value = wordsOf(value)
        .map((word) => settings.location(word))
        .join(' ');
    variables[`PIP_${key.toUpperCase().replaceAll('-', '_')}`] = value;
  }
  variables.PIP_CONFIG_FILE = '/dev/null';
}

/**
 * Adds the operator's uv settings. uv does not read pip's settings, so a pip setting is translated if the matching uv
 * setting is absent. Call this after `addPipSettings`.
 */
export function addUvSettings(settings: OperatorSettings): void {
  const { env, variables } = settings;
  for (const [name, value] of Object.entries(env)) {
    if (value && (UV_VARIABLE.test(name) || (UV_CREDENTIAL.test(name) && !settings.withholds())))
      variables[name] = value;
    if (value && UV_LOCATION_VARIABLE.test(name))
      variables[name] = value.replace(/[^\s,]+/g, (word) => settings.location(word));
  }
  const config = readUvConfig(settings);
  const pip = tableAt(config, 'pip');
  if (settings.isProxied) for (const table of [config, pip]) takeUpstream(settings, table);
  const hasDefaultIndex =
    variables.UV_DEFAULT_INDEX ||
    variables.UV_INDEX_URL ||
    [config, pip].some(
      (table) => 'index-url' in table || listOf(table.index).some((index) => tableAt(index).default),
    );
  if (!hasDefaultIndex) {
    if (variables.PIP_INDEX_URL) config['index-url'] = variables.PIP_INDEX_URL;
    if (/^(?:1|y|yes|t|true|on)$/i.test(variables.PIP_NO_INDEX ?? '')) config['no-index'] ??= true;
  }
  // Drop missing directories: pip skips them, but uv would fail.
  const links = wordsOf(variables.PIP_FIND_LINKS).filter(
    (link) => link.includes('://') || settings.readOnly.has(link),
  );
  const lists = {
    'extra-index-url': wordsOf(variables.PIP_EXTRA_INDEX_URL),
    'find-links': links,
    'allow-insecure-host': wordsOf(variables.PIP_TRUSTED_HOST),
  };
  for (const [key, list] of Object.entries(lists)) if (list.length > 0) config[key] ??= list;
  if (variables.PIP_ONLY_BINARY) pip['only-binary'] ??= variables.PIP_ONLY_BINARY.split(/[\s,]+/);
  settings.files['.config/uv/uv.toml'] = stringify({ ...config, pip });

  // As in pip, PIP_CERT takes precedence over the general certificate variables.
  const certificate =
    variables.PIP_CERT ?? variables.SSL_CERT_FILE ?? variables.REQUESTS_CA_BUNDLE ?? variables.CURL_CA_BUNDLE;
  if (certificate) variables.SSL_CERT_FILE = certificate;
  if (variables.PIP_CLIENT_CERT) variables.SSL_CLIENT_CERT ??= variables.PIP_CLIENT_CERT;
  if (variables.PIP_PROXY)
    for (const name of ['HTTP_PROXY', 'HTTPS_PROXY']) variables[name] = variables.PIP_PROXY;
  if (Number(variables.PIP_TIMEOUT) > 0)
    variables.UV_HTTP_TIMEOUT ??= String(Math.ceil(Number(variables.PIP_TIMEOUT)));
  if (variables.PIP_RETRIES) variables.UV_HTTP_RETRIES ??= variables.PIP_RETRIES;
}

function takeUpstream(settings: OperatorSettings, table: Table): void {
  const [http, https, noProxy] = ['http-proxy', 'https-proxy', 'no-proxy'].map((key) => {
    const value = String(table[key] ?? '');
    delete table[key];
    return value;
  });
  settings.preferUpstream({ http, https, noProxy });
}

/**
 * Reads uv's configuration files. As in uv, the user's file overrides the first system file, and lists from both files
 * are concatenated.
 */
function readUvConfig(settings: OperatorSettings): Table {
  const { UV_CONFIG_FILE, UV_NO_CONFIG = '' } = settings.env;
  const fileIn = (directory: string): string => join(directory, 'uv/uv.toml');
  const system = configDirectories(settings)
    .map(fileIn)
    .filter((path) => settings.read(path) !== '');
  const discovered = /^(?:1|true)$/i.test(UV_NO_CONFIG)
    ? []
    : [fileIn(configHome(settings)), ...system.slice(0, 1)];
  const config: Table = {};
  const pip: Table = {};
  for (const path of UV_CONFIG_FILE ? [UV_CONFIG_FILE] : discovered) {
    const locate = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(locate);
      return isTable(value)
        ? { ...value, url: locate(value.url) }
        : settings.location(String(value), dirname(path));
    };
    const merge = (target: Table, table: Table): void => {
      for (const [key, given] of Object.entries(pick(table, UV_KEYS))) {
        const value = UV_LOCATIONS.includes(key) ? locate(given) : given;
        target[key] = Array.isArray(value) ? [...listOf(target[key]), ...value] : (target[key] ?? value);
      }
    };
    const table = parseTable(path, settings.read(path), parse);
    merge(config, table);
    merge(pip, tableAt(table, 'pip'));
  }
  return { ...config, pip };
}
