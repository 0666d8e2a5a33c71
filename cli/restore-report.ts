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

function describeVolume({ tenant, name, sizeBytes, savedAtMs, isOlder, problem }: PlannedVolume): string {
  const volume = labelOf({ tenant, name });
  if (savedAtMs === null) return `no files  of the volume ${volume}: see "fsched volume import --help"`;
  if (problem !== undefined) return `volume    ${volume} CANNOT BE READ: ${problem}`;
  const age = isOlder ? `, from the EARLIER backup of ${exactly(savedAtMs)}` : '';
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
    volumes.some(matches) ? [say(volumes.filter(matches).map(labelOf).join(', '))] : [];
  const lacks = [
    ...naming(
      ({ problem }) => problem !== undefined,
      (names) => `the backup of these volumes cannot be read: ${names} (keep any other copy of them)`,
    ),
    ...naming(
      ({ savedAtMs }) => savedAtMs === null,
      (names) => `no backup has the files of these volumes: ${names}`,
    ),
    ...naming(
      ({ savedAtMs, isOlder }) => savedAtMs !== null && isOlder,
      (names) => `these volumes are older than the rest: ${names}`,
    ),
    ...(withoutFile.length === 0
      ? []
      : [`the code of these functions is missing: ${withoutFile.join(', ')}`]),
  ];
  const unfit = 'this backup failed when it was made, so a volume may not fit the code of its function';
  const own = lacks.length === 0 && !isComplete ? [unfit] : lacks;
  // A single volume from another backup would not fit the function's other volumes.
  const retry = (atMs: number): string =>
    `the backup before may be whole: move the data directory away, and restore with --at ${exactly(atMs)}`;
  return [
    ...own,
    ...(own.length > 0 && earlierAtMs ? [retry(earlierAtMs)] : []),
    ...(hidesLater ? ['a later backup is damaged, so this one may not be the newest'] : []),
  ];
}
