/**
 * Recognizes the files that configure a web host or a web server. They can contain passwords, so no site serves them.
 * Most count only at the top of a site, because a manual may offer an `nginx.conf` for download. Pure.
 */
import { isMisnamed } from '../../bundle/misnamed.ts';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';

export interface HostFile {
  readonly path: RegExp;
  /** For a name that content can have too: what only the host's file contains. */
  readonly content?: RegExp;
  /**
   * Finds a demand that the site's visitors log in. That stops a public deploy, so it must be certain.
   * The text has no indentation and no comment lines.
   */
  readonly login?: RegExp;
  /** The syntax of rules that restrict access to some paths. They count only if the site has a file there. */
  readonly rules?: 'server' | 'azure' | 'appEngine' | 'redirects';
  /** The file does not say how to serve a site, or `deploy` reports it elsewhere, so it matters only inside a site. */
  readonly isOnlyHidden?: true;
}

const atTop = (name: string): RegExp => new RegExp(`^(?:${name})$`, 'i');
const anywhere = (name: string): RegExp => new RegExp(`(?:^|/)(?:${name})$`, 'i');

/** Code that denies a request, sends its visitor to a login page, asks for a password, or imports what does that. */
const DENIAL = [
  String.raw`\bstatus["']? ?: ?401\b`,
  String.raw`\b(?:redirect|rewrite)\(.{0,128}?(?:log-?in|sign-?in|authorize)\b`,
  String.raw`\btype=\\?["']?password|\benv\.\w{0,32}password`,
  String.raw`\b(?:import|from|require)\b ?\(?["'{\w][^\n]{0,128}?(?:auth(?!or)|authori[sz]|jwt|guard|cloudflare-access)`,
].join('|');
/** The code is in another file, which the upload may lack. */
const RE_EXPORT = String.raw`\bexport ?(?:\*|\{[^}]{0,64}\b(?:default|onRequest)\b[^}]{0,64}\}) ?from\b`;
const ONLY_FOR_API = String.raw`\bmatcher: ?(?:["']/api/[^"']{0,128}["']|\[ ?["']/api/[^"']{0,128}["'] ?\])`;
/** Middleware runs before the pages, so whatever it denies is one of them. */
const IN_MIDDLEWARE = new RegExp(
  String.raw`^(?![^]*?${ONLY_FOR_API})[^]*?(?:www-authenticate|${DENIAL}|\bstatus["']? ?: ?403\b|${RE_EXPORT})`,
  'i',
);
/** Other code may protect only its own responses, unless it passes requests on to the pages. */
const IN_SERVER_CODE = new RegExp(
  String.raw`www-authenticate|^(?=[^]*?(?:\bnext|\bASSETS\.fetch)\()[^]*?(?:${DENIAL})`,
  'i',
);

const HOST_FILES: readonly HostFile[] = [
  // Netlify and Cloudflare
  { path: anywhere('_headers(?:\\.txt)?'), login: /^Basic-Auth ?:/im },
  {
    path: anywhere('_redirects(?:\\.txt)?'),
    login: / Role=| \d{3}!? (?:\S+ ){0,4}role=/,
    rules: 'redirects',
  },
  {
    path: anywhere('netlify\\.toml'),
    login:
      /\b(?:Basic-Auth["']? ?=|Role["']? ?= ?\[|package ?= ?["'][\w@./-]{0,128}(?:(?<!1)password|basic-?auth))/i,
    rules: 'redirects',
  },
  {
    path: atTop('netlify/edge-functions/.+\\.[cm]?[jt]sx?|_worker\\.js(?:/index\\.js)?'),
    login: IN_SERVER_CODE,
  },
  {
    path: atTop('functions/(?!node_modules/)(?:.+/)?_middleware\\.[jt]s'),
    content: /\bonRequest|\bexport ?\*/,
    login: IN_MIDDLEWARE,
  },
  { path: atTop('netlify/(?:edge-)?functions/.+|_worker\\.js(?:\\.map|/.+)?') },
  { path: atTop('functions/(?!node_modules/).+\\.[jt]s'), content: /\bonRequest/ },
  { path: atTop('_routes\\.json|wrangler\\.(?:toml|jsonc?)') },
  // Vercel
  { path: atTop('vercel\\.(?:json|ts)'), rules: 'redirects' },
  { path: atTop('now\\.json'), content: /"(?:builds|routes|alias)"\s*:/ },
  {
    path: atTop('middleware\\.[cm]?[jt]s'),
    content: new RegExp(
      String.raw`@vercel/|next/server|www-authenticate|\bnew Response\(|\bResponse\.redirect\(|${RE_EXPORT}`,
      'i',
    ),
    login: IN_MIDDLEWARE,
  },
  // Firebase and App Engine
  { path: atTop('firebase\\.json') },
  {
    path: atTop('(?:firestore|storage)\\.rules|database\\.rules\\.json|apphosting\\.yaml'),
    isOnlyHidden: true,
  },
  { path: atTop('app\\.yaml'), content: /^runtime:/m, rules: 'appEngine' },
  // Azure Static Web Apps and IIS
  { path: anywhere('staticwebapp\\.config\\.json'), rules: 'azure' },
  {
    path: atTop('routes\\.json'),
    content: /"(?:allowedRoles|serve|platformErrorOverrides)"\s*:/,
    rules: 'azure',
  },
  { path: anywhere('web\\.(?:\\w+\\.)?config'), rules: 'server' },
  // Apache, nginx and Caddy
  {
    path: anywhere('[._]htaccess'),
    login: /^(?:Auth(?:Type (?!None)|UserFile)|Require (?:valid-user|user|group))/im,
    rules: 'server',
  },
  { path: atTop('htaccess(?:\\.txt)?|(?:httpd|apache2?)\\.conf') },
  { path: anywhere('[^/]*\\.ht(?:passwd|digest)'), login: /:/ },
  { path: atTop('htpasswd'), login: /:/ },
  {
    path: atTop(
      '(?:nginx/(?:conf(?:\\.d)?/)?[^/]+|nginx[\\w.-]*|default)\\.conf(?:\\.(?:template|erb|sigil))?',
    ),
    rules: 'server',
  },
  { path: atTop('Caddyfile'), rules: 'server' },
  // Surge. In lower case, these are the names of pages.
  { path: /^AUTH$/, login: /:/ },
  { path: /^(?:ROUTER|CORS)$/ },
  // Cloud Foundry and Heroku
  { path: anywhere('Staticfile\\.auth'), login: /:/ },
  { path: atTop('Staticfile') },
  { path: atTop('manifest\\.ya?ml'), content: /^applications:/m, isOnlyHidden: true },
  {
    path: atTop('static\\.json'),
    content: /"root"\s*:\s*"|"(?:clean_urls|https_only|basic_auth|error_page|proxies)"\s*:|"\/\*\*"\s*:/,
    login: /"basic_auth"\s*:\s*true/,
  },
  { path: atTop('app\\.json'), content: /"(?:buildpacks|addons|formation|stack)"\s*:/, isOnlyHidden: true },
  // Render, Amplify and `serve`
  { path: atTop('render\\.ya?ml') },
  { path: atTop('(?:amplify|customHttp)\\.ya?ml') },
  { path: atTop('serve\\.json'), content: /"(?:rewrites|redirects|headers|cleanUrls)"\s*:/ },
  // Containers and other platforms
  {
    path: atTop(
      '(?:Docker|Container)file|(?:(?:docker-)?compose(?:\\.\\w+)?|heroku|serverless)\\.ya?ml|(?:fly|railway|nixpacks)\\.toml|railway\\.json',
    ),
    isOnlyHidden: true,
  },
  { path: anywhere('fsched\\.json|Procfile'), isOnlyHidden: true },
];

/** What compressors and editors append to the name of a copy. */
const COPY = /(?:\.(?:gz|br|zst|bak|old|orig|save)|~){1,3}$/i;
const EXAMINED_BYTES = 256 * 1024;

export const originalOf = (path: string): string => path.replace(COPY, '');

/**
 * Returns the kind of file that a path suggests. If that has `content`, only `hostFileAt` can tell.
 * @param path relative to the site's directory, or to a directory above it
 */
export function hostFileNamed(path: string): HostFile | undefined {
  // Settings under a wrong name contain the same variables.
  const original =
    /fsched.{0,16}json/i.test(path) && isMisnamed(path, 'fsched.json') ? 'fsched.json' : originalOf(path);
  return HOST_FILES.find((each) => each.path.test(original));
}

/** @param directory what `path` is relative to, with a final slash unless it is the root of `files` */
export async function hostFileAt(
  files: Pick<BundleFiles, 'read'>,
  path: string,
  directory = '',
): Promise<HostFile | undefined> {
  const kind = hostFileNamed(path);
  if (kind?.content === undefined) return kind;
  const bytes =
    (await files.read(directory + originalOf(path), EXAMINED_BYTES)) ??
    (await files.read(directory + path, EXAMINED_BYTES));
  return bytes !== null && kind.content.test(decodeText(bytes)) ? kind : undefined;
}
