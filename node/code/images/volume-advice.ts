/** Names the directories that an image declares with VOLUME, but in which no volume is mounted. Pure. */
import { posix } from 'node:path';
import type { Task } from '../../../protocols/schema/task.ts';
import { tableAt } from '../manifests/inputs.ts';

const MAX_LISTED = 8;
/** Only such paths are printed, so that none needs quotes. */
const PLAIN = /^[\w./-]{1,255}$/;
const TEMPORARY = ['/tmp', '/var/tmp', '/run', '/var/run'];

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`);

export const declaredVolumes = (volumes: unknown): string[] =>
  Object.keys(tableAt(volumes))
    .filter((path) => PLAIN.test(path))
    .slice(0, MAX_LISTED)
    .map((path) => posix.resolve('/', path));

export function volumeAdvice(
  declared: readonly string[],
  { settings, deployment }: Pick<Task, 'settings' | 'deployment'>,
): string[] {
  const directory = deployment?.image?.variants[0]?.workingDirectory ?? '/';
  const mounted = (settings?.volumes ?? []).map(({ path }) => posix.resolve(directory, path));
  const lost = declared.filter((path) => ![...mounted, ...TEMPORARY].some((each) => isWithin(path, each)));
  if (lost.length === 0) return [];
  return [
    `the image declares VOLUME ${lost.join(', ')}, but files there are deleted when an instance stops; to keep them, add --volume NAME:${lost.length === 1 ? lost[0] : 'PATH'}`,
  ];
}
