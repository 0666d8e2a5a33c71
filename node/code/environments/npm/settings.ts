/** The operator's settings for npm. */
import { join } from 'node:path';
import type { OperatorSettings } from '../settings.ts';

/** The npmrc keys that are passed to a build. Keys that start with `//` hold the credentials of one registry. */
const KEYS =
  /^(?:\/\/.+:\w+|(?:@.+:)?registry|replace-registry-host|(?:https-|no)?proxy|ca(?:\[\]|file)?|cert|key|strict-ssl|fetch-[\w-]+|maxsockets|offline|ignore-scripts|before|min-release-age)$/;
const CREDENTIAL_KEYS = /^(?:\/\/|cert$|key$)/;
const PROXY_KEYS = /^(?:https-|no)?proxy$/;
const FILE_KEYS = /(?:^|:)(?:ca|cert|key)file$/;
/** Debian installs npm's own dependencies here. Only Debian's build of Node searches this directory by default. */
const DEBIAN_MODULES = '/usr/share/nodejs';

/** Merges the global npmrc, the user's npmrc and the environment variables into one user npmrc. Later lines win. */
export function addNpmSettings(settings: OperatorSettings, npmDirectory: string): void {
  const { env } = settings;
  const fromVariables = new Map<string, string>();
  for (const [name, value] of Object.entries(env)) {
    const key = /^npm_config_(.+)/i.exec(name)?.[1];
    if (key && value)
      fromVariables.set(key.startsWith('//') ? key : key.toLowerCase().replaceAll('_', '-'), value);
  }
  const global = fromVariables.get('globalconfig');
  const prefix = fromVariables.get('prefix') ?? join(npmDirectory, '../../..');
  const paths = [
    ...(global ? [global] : ['/etc/npmrc', join(prefix, 'etc/npmrc')]),
    fromVariables.get('userconfig') ?? '~/.npmrc',
  ];
  const expand = (line: string): string =>
    line.replace(
      /\$\{(\w+)(\??)\}/g,
      (text, name: string, optional: string) => env[name] ?? (optional ? '' : text),
    );
  const lines = paths.flatMap((path) => settings.read(path).split('\n')).map(expand);
  for (const [key, value] of fromVariables) lines.push(`${key}=${JSON.stringify(value)}`);
  const proxies = new Map<string, string>();
  const passed = lines.flatMap((line) => {
    const [, key = '', value = ''] = /^"?([^\s="]+)"?\s*=\s*(.*)$/.exec(line.trim()) ?? [];
    if (!KEYS.test(key)) return [];
    const text = /^(["'])(.*)\1/.exec(value)?.[2] ?? value.replace(/\s+[;#].*/, '');
    if (/(?:^|:)registry$/.test(key)) settings.addRegistry(text);
    // Allow each host that has credentials, because a registry may serve its tarballs from another host.
    else if (key.startsWith('//')) settings.addRegistry(`https:${key.replace(/\/?:\w+$/, '')}`);
    if (CREDENTIAL_KEYS.test(key) && settings.withholds()) return [];
    if (settings.isProxied && PROXY_KEYS.test(key)) {
      proxies.set(key, /^(?:false|null)$/.test(text) ? '' : text);
      return [];
    }
    return `${key}=${FILE_KEYS.test(key) ? JSON.stringify(settings.file(text)) : value}\n`;
  });
  // npm uses `https-proxy` or `proxy`, whichever is set, for both HTTP and HTTPS.
  const proxy = proxies.get('https-proxy') || proxies.get('proxy');
  settings.preferUpstream({ http: proxy, https: proxy, noProxy: proxies.get('noproxy') });
  settings.files['.npmrc'] = passed.join('');
  // Without a sandbox, npm would also read the operator's global npmrc, whose keys are not filtered.
  settings.variables.npm_config_globalconfig = '/dev/null';
  if (npmDirectory.startsWith(`${DEBIAN_MODULES}/`)) settings.variables.NODE_PATH = DEBIAN_MODULES;
}
