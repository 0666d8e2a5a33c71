/** Which files of a static site are served. Pure. */

/** CONFIG_FILE and PROCFILE. Importing them would load all schemas at each start of the server. */
const SETTINGS = ['fsched.json', 'Procfile'];

/** @param path relative to the site's directory */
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
