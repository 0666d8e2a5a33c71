/** Says what a restore has brought back, what it lacks, and what comes next. Pure. */
import { shellQuoted } from '../node/base/lib/shell-quote.ts';
import type { PlannedVolume, Restored } from '../node/cluster/recovery/restore.ts';
import { labelOf } from '../protocols/schema/volume-advice.ts';
import { describeFiles, describeGaps } from './commands/backup.ts';
import { describeCluster } from './commands/recover.ts';
import { formatBytes, formatIso, formatMoment, plural } from './format.ts';
import type { StoppedNode } from './local-node.ts';
import { type AppliedOptions, flagsOf } from './restored-options.ts';

export interface Circumstances extends StoppedNode {
  readonly isRehearsal: boolean;
  readonly applied: AppliedOptions;
}

const exactly = (atMs: number): string => formatIso(atMs).replace(/\.\d+/, '');

const nameOf = (volume: PlannedVolume): string =>
  `${labelOf(volume)}${volume.functionName === undefined ? '' : ` (function ${volume.functionName})`}`;

function describeVolume(planned: PlannedVolume): string {
  const { sizeBytes, savedAtMs, isOlder, problem } = planned;
  const volume = nameOf(planned);
  if (savedAtMs === null) return `no files  of the volume ${volume}: see "fsched volume import --help"`;
  if (problem !== undefined) return `volume    ${volume} CANNOT BE READ: ${problem}`;
  const age = isOlder ? `, from an EARLIER or incomplete copy of ${exactly(savedAtMs)}` : '';
  return `volume    ${volume} (${formatBytes(sizeBytes)}) is imported when the node starts${age}`;
}

function describeOptions({ nodeOptions }: Restored, { serviceFile, applied }: Circumstances): string[] {
  const { added, kept } = applied;
  const original = flagsOf(nodeOptions).join(' ');
  return [
    ...(original === '' ? [] : [`options   the original had ${original}`]),
    ...(added.length === 0 ? [] : [`options   added to ${serviceFile}: ${added.join(', ')}`]),
    ...(kept.length === 0 ? [] : [`options   already in ${serviceFile}, and unchanged: ${kept.join(', ')}`]),
  ];
}

export function describeRestore(restored: Restored, how: Circumstances): string[] {
  const { takenAtMs, tasks, runs, newClusterId, nodeOptions, setAside, passedOverAtMs = [] } = restored;
  const [newest] = passedOverAtMs;
  const start = how.serviceFile
    ? 'systemctl start fsched'
    : ['fsched start --data-dir', shellQuoted(how.dataDir), ...flagsOf(nodeOptions)].join(' ');
  return [
    `taken     ${formatMoment(formatIso(takenAtMs))}`,
    ...(newest === undefined
      ? []
      : [
          `PASSED OVER ${plural(passedOverAtMs.length, 'later backup')} that failed; --at ${exactly(newest)} selects the newest`,
        ]),
    `contains  ${plural(tasks, 'task')} and ${plural(runs, 'run')}`,
    describeFiles(restored),
    ...(restored.blobStore
      ? ["store     this node's disk: start with --blob-store to move the files to a bucket"]
      : []),
    ...describeGaps(restored),
    ...restored.volumes.map(describeVolume),
    ...describeOptions(restored, how),
    `directory ${how.dataDir}`,
    ...(setAside === undefined ? [] : [`moved     the unused node that was there to ${setAside}`]),
    ...describeCluster(newClusterId, start, how.isRehearsal),
  ];
}

/** Lists why a restore from a repository is not whole. A backup file has no volumes, so it cannot lack them. */
export function lacksOf({ isComplete, hidesLater, earlierAtMs, withoutFile, volumes }: Restored): string[] {
  if (isComplete === undefined) return [];
  const naming = (matches: (volume: PlannedVolume) => boolean, say: (names: string) => string): string[] =>
    volumes.some(matches) ? [say(volumes.filter(matches).map(nameOf).join(', '))] : [];
  const unreadable = naming(
    ({ problem }) => problem !== undefined,
    (names) => `the backup of these volumes cannot be read: ${names} (keep any other copy of them)`,
  );
  const lacks = [
    ...unreadable,
    ...naming(
      ({ savedAtMs }) => savedAtMs === null,
      (names) => `no backup has the files of these volumes: ${names}`,
    ),
    ...naming(
      ({ savedAtMs, isOlder }) => savedAtMs !== null && isOlder,
      (names) =>
        `these volumes are older than the rest: ${names}, so their functions stay stopped until "fsched volume accept" or an import of newer files`,
    ),
    ...(withoutFile.length === 0
      ? []
      : [`the code of these functions is missing: ${withoutFile.join(', ')}`]),
  ];
  const unfit = 'this backup failed when it was made, so a volume may not fit the code of its function';
  const own = lacks.length === 0 && !isComplete ? [unfit] : lacks;
  // A volume that is older or missing is no better in the backup before, which would age all others.
  const mayHelp = unreadable.length > 0 || withoutFile.length > 0 || !isComplete;
  const retry = (atMs: number): string =>
    `the backup before may be whole: move the data directory away, and restore with --at ${exactly(atMs)}`;
  return [
    ...own,
    ...(mayHelp && earlierAtMs ? [retry(earlierAtMs)] : []),
    ...(hidesLater ? ['a later backup is damaged, so this one may not be the newest'] : []),
  ];
}
