/** Words the warning about ephemeral files, for the function's log and for deploys. Pure. */
import type { EphemeralFile } from '../../../protocols/schema/ephemeral-files.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { formatMount, MAX_MOUNTS, type VolumeMount } from '../../../protocols/schema/volume.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { pathProblem, targetOf } from '../../worker/isolation/volume-paths.ts';

const NAMED_FILES = 3;
/** Leaves room for a suffix in the name of a volume. */
const STEM_LENGTH = 50;

export interface EphemeralWarning {
  /** The text before its first "; " names the version and the files. */
  readonly message: string;
  /** Null if the new version has volumes for the files. */
  readonly remedy: string | null;
  /** Whether an instance or worker still has any of the files. */
  readonly exists: boolean;
}

type Volumes = Pick<StateStore['volumes'], 'named'>;

export const textOf = ({ message, remedy }: EphemeralWarning): string =>
  remedy === null ? message : `${message}; ${remedy}`;

function namesOf(files: readonly EphemeralFile[]): string {
  const paths = [...new Set(files.map(({ path }) => path))];
  return paths.slice(0, NAMED_FILES).join(', ') + (paths.length > NAMED_FILES ? ' and more' : '');
}

function freeName(task: Task, mounts: readonly VolumeMount[], volumes: Volumes): string {
  const stem = (
    task.name
      .toLowerCase()
      .match(/[a-z0-9]+/g)
      ?.join('-') ?? 'function'
  ).slice(0, STEM_LENGTH);
  for (let number = 1; ; number++) {
    const name = `${stem}-data${number === 1 ? '' : number}`;
    if (!mounts.some((each) => each.name === name) && !volumes.named({ tenant: tenantOf(task), name }))
      return name;
  }
}

function remedyFor(files: readonly EphemeralFile[], task: Task, volumes: Volumes): string | null {
  const place = { imageDirectory: task.deployment?.image?.variants[0]?.workingDirectory ?? null };
  // The flag replaces the whole list, so it must repeat the present volumes.
  const mounts = [...(task.settings?.volumes ?? [])];
  const present = mounts.length;
  const isOutside = ({ path }: EphemeralFile): boolean =>
    path.startsWith('~/') ||
    !mounts.some((each) => targetOf({ name: '', path }, place).startsWith(`${targetOf(each, place)}/`));
  const add = (path: string): void => {
    const mount = { name: freeName(task, mounts, volumes), path };
    if (mounts.length < MAX_MOUNTS && pathProblem([...mounts, mount], place) === null) mounts.push(mount);
  };
  for (const file of files) if (file.directory !== null && isOutside(file)) add(file.directory);
  if (mounts.length === 0) add('/data');
  const target = targetOf(mounts[0] ?? { name: '', path: '/data' }, place);
  const hasHome = task.environment?.some(({ name }) => name === 'HOME');
  const { home = [], other = [] } = Object.groupBy(files.filter(isOutside), ({ path }) =>
    path.startsWith('~/') && !hasHome ? 'home' : 'other',
  );
  const flags = [
    ...(mounts.length > present ? mounts.flatMap((each) => ['--volume', formatMount(each)]) : []),
    ...(home.length > 0 ? ['--env', `HOME=${target}`] : []),
  ];
  const steps = [
    ...(other.length > 0 ? [`make the function write ${namesOf(other)} in ${target}`] : []),
    ...(home.length > 0 ? [`replace any /tmp in their paths with ${target} (~ is /tmp)`] : []),
    ...(flags.length > 0 ? [`run: ${shellLine(['fsched', 'update', task.name, ...flags])}`] : []),
  ];
  return steps.length === 0 ? null : `to keep future data, ${steps.join(', and ')}`;
}

/**
 * @param subject names the version that wrote the files
 * @param task the version whose settings the remedy changes
 */
export function warnOfFiles(
  subject: string,
  files: readonly EphemeralFile[],
  task: Task,
  volumes: Volumes,
): EphemeralWarning {
  const exists = files.some((each) => each.exists && each.writer !== 'command');
  const ofCommands = files.filter(({ writer }) => writer === 'command');
  const fates = [
    ...(ofCommands.length === files.length
      ? []
      : exists
        ? [
            'it is deleted when its instance stops, as at a deploy, and adding a volume does not carry it over',
          ]
        : ['it was deleted when its instance stopped']),
    ...(ofCommands.length > 0 ? ['what a release or exec command wrote is deleted when it ends'] : []),
  ];
  return {
    message: `${subject} wrote data outside a volume: ${[namesOf(files), ...fates].join('; ')}`,
    remedy: remedyFor(files, task, volumes),
    exists,
  };
}
