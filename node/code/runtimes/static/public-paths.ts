/** Which files of a static site are served. Pure. */
import { hostFileNamed } from './host-files.ts';

/** CONFIG_FILE and PROCFILE. Importing them would load all schemas at each start of the server. */
const SETTINGS = ['fsched.json', 'Procfile'];

/**
 * Whether a path has no dot file and no settings of fsched. `hostFileAt` hides further files.
 * @param path relative to the site's directory
 */
export const isPublic = (path: string): boolean =>
  path.split('/').every((name) => (name.startsWith('.') ? name === '.well-known' : !SETTINGS.includes(name)));

/** Returns what the paths in a site's directory begin with: `dist/` for `./dist`, and nothing for `.`. */
export const prefixOf = (directory: string): string =>
  directory
    .split('/')
    .flatMap((name) => (name === '' || name === '.' ? [] : `${name}/`))
    .join('');

/** Whether the result of a build needs this file or directory in order to serve `directory`. */
export function belongsToSite(directory: string, path: string): boolean {
  const prefix = prefixOf(directory);
  return prefix.startsWith(`${path}/`) || (path.startsWith(prefix) && isPublic(path.slice(prefix.length)));
}

/** Where a project has nginx's configuration, and the code that Cloudflare and Netlify run before each request. */
export const MIDDLEWARE_DIRECTORIES = ['functions/', 'netlify/edge-functions/', 'nginx/'];
const MIDDLEWARE =
  /^(?:functions\/(?!node_modules\/)(?:.+\/)?_middleware|netlify\/edge-functions\/.+)\.[cm]?[jt]sx?$/;

/**
 * Returns the directory of a file that may tell another host how to serve the site, if it is above the site's own.
 * Such files are often at the root of a project.
 */
export function rulesDirectoryOf(directory: string, path: string): string | undefined {
  if (MIDDLEWARE.test(path) || (path.startsWith('nginx/') && hostFileNamed(path)?.rules)) return '';
  const start = path.lastIndexOf('/') + 1;
  const parent = path.slice(0, start);
  const kind = prefixOf(directory).startsWith(parent) ? hostFileNamed(path.slice(start)) : undefined;
  return kind === undefined || kind.isOnlyHidden ? undefined : parent;
}

/** Whether a file that the site does not serve may restrict access to it, which the master checks after a build. */
export function mayGuardSite(directory: string, path: string): boolean {
  const prefix = prefixOf(directory);
  const base = path.startsWith(prefix) ? prefix : rulesDirectoryOf(directory, path);
  const kind = base === undefined ? undefined : hostFileNamed(path.slice(base.length));
  return (kind?.login ?? kind?.rules) !== undefined;
}
