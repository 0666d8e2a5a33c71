/**
 * Collects the operator's registry, proxy and CA settings for a build. Only settings on an allow list are passed on.
 * The values of the settings are copied, because the build runs as another user and cannot read the daemon's home
 * directory. A build runs foreign code that can read them, so credentials are left out unless the build may have them.
 */

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { orNull } from '../../base/lib/or-null.ts';
import { type UpstreamSettings, upstreamOf } from '../../base/net/upstream-proxy.ts';
import { decodeText } from '../bundle/text.ts';
import { DependencyError } from '../manifests/inputs.ts';
import type { InstallerSettings } from './job.ts';
import { RELAY_VARIABLES } from './proxy/relay-address.ts';

const PROXY_VARIABLE = /^(?:https?|all|no)_proxy$/i;
const CREDENTIAL_FILES = ['SSL_CLIENT_CERT', 'NETRC'];
/** The user and password of a URL. Installers accept a password with an unescaped `@`. */
const URL_LOGIN = /(?<=:\/\/)[^\s/]*@/g;
const FILE_VARIABLES = [
  ...CREDENTIAL_FILES,
  'SSL_CERT_FILE',
  'REQUESTS_CA_BUNDLE',
  'CURL_CA_BUNDLE',
  'NODE_EXTRA_CA_CERTS',
  'GIT_SSL_CAINFO',
];
/**
 * Files up to this size are copied through an environment variable. A larger file, such as a complete CA bundle, is
 * mounted instead.
 */
const MAX_COPIED_BYTES = 16 * 1024;

export class OperatorSettings {
  readonly variables: Record<string, string> = {};
  readonly files: Record<string, string> = {};
  readonly readOnly = new Set<string>();
  /**
   * Whether the build uses the node's proxy. The operator's proxy settings then go to `upstream`, not to the build.
   */
  readonly isProxied: boolean;
  readonly upstream: UpstreamSettings;
  /** The URLs of the registries that the settings name. */
  readonly registries = new Set<string>();
  /** The environment of the daemon. */
  readonly env: NodeJS.ProcessEnv;
  readonly #buildHome: string;
  readonly #hasCredentials: boolean;
  #hasWithheld = false;
  readonly #copies = new Map<string, string>();

  constructor(env: NodeJS.ProcessEnv, buildHome: string, isProxied: boolean, hasCredentials = true) {
    this.#hasCredentials = hasCredentials;
    this.upstream = upstreamOf(env);
    this.isProxied = isProxied;
    if (isProxied) Object.assign(this.variables, RELAY_VARIABLES);
    this.env = env;
    this.#buildHome = buildHome;
    for (const [name, value] of Object.entries(env)) {
      if (!value || (CREDENTIAL_FILES.includes(name) && this.withholds())) continue;
      if (PROXY_VARIABLE.test(name) && !isProxied) this.variables[name] = value;
      else if (FILE_VARIABLES.includes(name)) this.variables[name] = this.file(value);
      else if (name === 'SSL_CERT_DIR')
        this.variables[name] = value
          .split(':')
          .filter(Boolean)
          .map((path) => this.location(path))
          .join(':');
    }
  }

  /** Whether a credential has been left out. */
  get hasWithheld(): boolean {
    return this.#hasWithheld;
  }

  /** Call this for each credential that is not part of a URL, and leave it out if the result is true. */
  withholds(): boolean {
    this.#hasWithheld = !this.#hasCredentials;
    return this.#hasWithheld;
  }

  /** Returns the variables and files that the build gets. */
  forBuild(): InstallerSettings {
    const pass = (texts: Readonly<Record<string, string>>): Record<string, string> =>
      Object.fromEntries(
        Object.entries(texts).map(([name, text]) => [name, this.#withoutLogins(name, text)]),
      );
    return { variables: pass(this.variables), files: pass(this.files) };
  }

  #withoutLogins(name: string, text: string): string {
    // A proxy may be written without a scheme.
    const login = /_proxy$/i.test(name) && !text.includes('://') ? /^.*@/ : URL_LOGIN;
    return text.replace(login, (found) => (this.withholds() ? '' : found));
  }

  /** Overrides the proxy environment variables with an installer's own proxy settings. Empty settings are ignored. */
  preferUpstream(given: { readonly [Key in keyof UpstreamSettings]?: string | undefined }): void {
    Object.assign(this.upstream, Object.fromEntries(Object.entries(given).filter(([, value]) => value)));
  }

  /**
   * Lets the build reach a registry. Ignores anything but an HTTP or HTTPS URL, which may have uv's `NAME=` prefix.
   */
  addRegistry(value: string): void {
    const url = /^(?:[\w.-]+=)?(https?:\/\/.+)/i.exec(value)?.[1];
    if (url !== undefined) this.registries.add(url);
  }

  /**
   * Reads a configuration file. Returns the empty string if the file is absent or the daemon may not read the file.
   */
  read(path: string): string {
    try {
      return decodeText(readFileSync(this.#expand(path)));
    } catch (error) {
      const { code = '', message } = error as NodeJS.ErrnoException;
      if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(code)) return '';
      throw new DependencyError(`cannot read ${path}: ${message}`);
    }
  }

  /** Makes a certificate or credentials file available, and returns its path in the build. */
  file(path: string): string {
    const stats = orNull(() => statSync(this.#expand(path)));
    if (!stats?.isFile() || stats.size > MAX_COPIED_BYTES) return this.location(path);
    const name = this.#copies.get(path) ?? `settings/${this.#copies.size}`;
    this.#copies.set(path, name);
    this.files[name] = this.read(path);
    return join(this.#buildHome, name);
  }

  /** Mounts a local path or `file:` URL, or allows access to a registry URL. Returns the value to use in the build. */
  location(value: string, base = '.'): string {
    this.addRegistry(value);
    if (value.startsWith('file:')) {
      const path = orNull(() => resolve(fileURLToPath(value)));
      if (path !== null && orNull(() => statSync(path)) !== null) this.readOnly.add(path);
      return value;
    }
    const path =
      value === '' ? null : orNull(() => realpathSync(resolve(this.#expand(base), this.#expand(value))));
    if (path !== null) this.readOnly.add(path);
    return path ?? value;
  }

  #expand(path: string): string {
    return path.replace(/^~(?=\/)/, () => this.env.HOME ?? '/nonexistent');
  }
}
