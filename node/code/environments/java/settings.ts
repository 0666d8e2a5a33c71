/** Passes the operator's Maven installation and settings to a build. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../../base/lib/or-null.ts';
import { RELAY } from '../proxy/relay-address.ts';
import type { OperatorSettings } from '../settings.ts';

/** The system files that a Maven installation links to on Debian and Fedora. */
const SYSTEM_DIRECTORY = '/etc/maven';
const SYSTEM_FILE = '/etc/m2.conf';
const USER_SETTINGS = '.m2/settings.xml';
const SECURITY_SETTINGS = '.m2/settings-security.xml';
/** The elements of settings.xml that hold credentials. Plugins read theirs from a profile's properties. */
const CREDENTIALS = /<(server|username|password|properties)(?:\s[^>]*)?(?<!\/)>.*?<\/\1\s*>/gs;
/** A system property such as `-Dhttps.proxyPassword` or `-Djavax.net.ssl.keyStore`, whose value may be quoted. */
const CREDENTIAL_OPTION = /-D[^\s=]*(?:user|pass|token|secret|key|auth)[^\s=]*=(?:"[^"]*"|'[^']*'|\S)*/gi;
const SCHEMES = ['http', 'https'] as const;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Converts proxy variables to Java system properties, because Java does not read proxies from the environment. */
function proxyProperties(variables: Readonly<Record<string, string>>): string[] {
  const read = (name: string): string => variables[name] ?? variables[name.toUpperCase()] ?? '';
  const proxies = SCHEMES.flatMap((scheme) => {
    const proxy = orNull(() => new URL(read(`${scheme}_proxy`)));
    return proxy?.hostname
      ? [`-D${scheme}.proxyHost=${proxy.hostname}`, `-D${scheme}.proxyPort=${proxy.port || 80}`]
      : [];
  });
  if (proxies.length === 0) return [];
  const direct = read('no_proxy')
    .split(/[\s,]+/)
    .filter(Boolean)
    .map((host) => host.replace(/^\./, '*.'));
  return [
    ...proxies,
    `-Dhttp.nonProxyHosts=${direct.join('|')}`,
    '-Daether.connector.http.useSystemProperties=true',
  ];
}

const withoutComments = (xml: string): string => xml.replace(/<!--.*?-->/gs, '');

const elements = (xml: string, name: string): string[] =>
  Array.from(xml.matchAll(new RegExp(`<${name}(?:\\s[^>]*)?>(.*?)</${name}\\s*>`, 'gs')), ([, body = '']) =>
    body.trim(),
  );

const textOf = (body = ''): string =>
  /^<!\[CDATA\[(.*)\]\]>$/s.exec(body)?.[1] ??
  body.replace(/&(\w+);/g, (text, name: string) => ENTITIES[name] ?? text);

/**
 * Finds the operator's upstream proxy. As in Maven, settings.xml overrides system properties, and its first active
 * HTTP proxy also serves HTTPS.
 */
function readUpstream(settings: OperatorSettings, xml: string): void {
  const property = (name: string): string | undefined =>
    new RegExp(`-D${name}=["']?([^\\s"']+)`).exec(settings.env.MAVEN_OPTS ?? '')?.[1];
  const active = elements(xml, 'proxy')
    .map((body) => (name: string) => textOf(elements(body, name)[0]))
    .filter((field) => field('active') !== 'false');
  for (const scheme of SCHEMES) {
    const host = property(`${scheme}.proxyHost`);
    if (host) settings.preferUpstream({ [scheme]: `${host}:${property(`${scheme}.proxyPort`) ?? 80}` });
    if (host) settings.preferUpstream({ noProxy: property('http.nonProxyHosts') });
    const field = [scheme, 'http']
      .map((protocol) => active.find((each) => (each('protocol').toLowerCase() || 'http') === protocol))
      .find(Boolean);
    if (field === undefined) continue;
    const login = ['username', 'password'].map((name) => encodeURIComponent(field(name))).join(':');
    settings.preferUpstream({
      [scheme]: `http://${login}@${field('host')}:${field('port') || 8080}`,
      noProxy: field('nonProxyHosts'),
    });
  }
}

/**
 * Replaces the proxies in settings.xml with the build proxy's relay. System properties are not enough, because Java
 * never applies them to loopback addresses, and a proxy in the global settings overrides them.
 */
function withRelay(xml: string): string {
  const proxies = SCHEMES.map(
    (scheme) =>
      `<proxy><id>fsched-${scheme}</id><protocol>${scheme}</protocol><host>${RELAY.host}</host><port>${RELAY.port}</port></proxy>`,
  );
  return (xml.includes('</settings') ? xml : '<settings></settings>')
    .replace(/<proxies\s*\/>|<proxies[\s>].*?<\/proxies\s*>/gs, '')
    .replace('</settings', `<proxies>${proxies.join('')}</proxies></settings`);
}

/** Returns the system's Maven files, without a settings.xml whose credentials are not for this build. */
function systemFiles(settings: OperatorSettings): string[] {
  const xml = withoutComments(settings.read(join(SYSTEM_DIRECTORY, 'settings.xml')));
  if (xml.search(CREDENTIALS) < 0 || !settings.withholds()) return [SYSTEM_DIRECTORY, SYSTEM_FILE];
  const others = readdirSync(SYSTEM_DIRECTORY).filter((name) => !name.startsWith('settings'));
  return [...others.map((name) => join(SYSTEM_DIRECTORY, name)), SYSTEM_FILE];
}

/** Gives the build access to the Maven installation and its settings. `maven` is the real path of `mvn`. */
export function addMavenSettings(settings: OperatorSettings, maven: string): void {
  for (const path of [join(maven, '../..'), ...systemFiles(settings).filter(existsSync)])
    settings.readOnly.add(path);
  const credential = (text: string): string => (settings.withholds() ? '' : text);
  const user = withoutComments(settings.read(`~/${USER_SETTINGS}`));
  const passed = user.replace(CREDENTIALS, credential);
  if (passed !== '') settings.files[USER_SETTINGS] = passed;
  const masterPassword = settings.read(`~/${SECURITY_SETTINGS}`);
  if (masterPassword !== '' && !settings.withholds()) settings.files[SECURITY_SETTINGS] = masterPassword;
  const given = (settings.env.MAVEN_OPTS ?? '').replace(CREDENTIAL_OPTION, credential);
  const options = [proxyProperties(settings.variables).join(' '), given];
  // The last definition of a property wins.
  settings.variables.MAVEN_OPTS = (settings.isProxied ? options.reverse() : options).join(' ');
  if (!settings.isProxied) return;
  const all = user + withoutComments(settings.read(join(maven, '../../conf/settings.xml')));
  for (const url of elements(all, 'url')) settings.addRegistry(textOf(url));
  readUpstream(settings, all);
  settings.files[USER_SETTINGS] = withRelay(passed);
}
