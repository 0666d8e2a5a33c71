/** Finds the requests of visitors that a web server could take for an event, such as a schedule's. Pure. */
import { readingsOf } from './path-readings.ts';

/** fsched's default and the Lambda Web Adapter's. Nobody has chosen them, so they may also be pages. */
const DEFAULT_PATHS = ['/', '/events'];

const pathOf = (target: string): string => target.split('?', 1).join('');

/** Routers ignore case and final slashes, and PHP ignores what follows a script's name. */
const normalized = (path: string): string => path.toLowerCase().replace(/(?<=\.php)\/.*|(?<!\/)\/+$/s, '');

/**
 * Whether a server could route a request to its handler of events.
 * @param target the request's path and query
 */
export function reachesEventPath(method: string, target: string, eventPath: string): boolean {
  const path = pathOf(eventPath);
  // Many handlers serve every method, so a path that was chosen for events is closed to all of them.
  if (method !== 'POST' && DEFAULT_PATHS.includes(path)) return false;
  const own = (readingsOf(path) ?? [path]).map(normalized);
  const readings = readingsOf(pathOf(target))?.map(normalized);
  // Rails takes an extension for the format of the response.
  return readings?.some((each) => own.includes(each) || own.includes(each.replace(/\.\w+$/, ''))) ?? true;
}

/** Forms and APIs post to the root too, so it is closed only while something is set up to send events there. */
export const isRoot = (eventPath: string): boolean => pathOf(eventPath) === '/';
