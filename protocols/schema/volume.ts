/** A volume is a directory of one tenant on one node, which outlives the instances and versions that mount it. */
import Type from 'typebox';
import {
  amount,
  bytes,
  id,
  listOf,
  moment,
  NodeId,
  name,
  nullable,
  oneOf,
  sentence,
  type Value,
  variant,
  whole,
} from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { TenantName } from './tenant.ts';

export const MAX_MOUNTS = 8;
/** Sub-tenants count together. */
export const MAX_VOLUMES_PER_TENANT = 100;
export const VOLUME_BYTES = { least: 16 * 2 ** 20, usual: 2 ** 30, most: 8 * 2 ** 40 };
/** A volume holds one file or directory for each this many bytes of its size. */
export const BYTES_PER_FILE = 8192;
export const ARCHIVE_CHUNK_BYTES = 512 * 1024;
/** A volume gets a warning from this share of its bytes or files. */
export const NEARLY_FULL = 0.9;
export const MAX_CHECKED_VOLUMES = 200;
export const MAX_PROBLEM_LENGTH = 400;

const NAME = '[a-z0-9][a-z0-9_-]{0,62}';
const SIZE = '([1-9][0-9]{0,6})([MGTmgt])(?:i?[Bb]|i)?';
const MOUNT = `^(${NAME}):([^:\\x00-\\x1f\\x7f]{1,255})(?::(${SIZE}))?$`;
const UNITS = ['M', 'G', 'T'];
const EXPECTED = 'NAME:PATH or NAME:PATH:SIZE, such as shop-data:/data:5G, with a NAME in lower case';

export const VolumeName = Type.String({
  pattern: `^${NAME}$`,
  description: 'The name of a volume.',
  'x-expected': 'up to 63 lower-case letters, digits, "-" and "_"',
});
export const VolumeBytes = whole({
  minimum: VOLUME_BYTES.least,
  maximum: VOLUME_BYTES.most,
  description: 'The size limit in bytes.',
});
export const VolumeId = id('volume');

/** Why the last backup has no complete copy of a volume's function. Needs the feature `partialBackups`. */
export const Unsaved = Type.Object({
  cause: sentence({ maxLength: MAX_PROBLEM_LENGTH }),
  /** When the function's last complete copy was finished. */
  savedAtMs: nullable(moment()),
  /** Set if the copy is still being made, which is no problem before this time. */
  overdueAtMs: Type.Optional(moment()),
});
export type Unsaved = Value<typeof Unsaved>;

export const Volume = Type.Object({
  /** Names the storage on the node. An import gives the volume a new id. */
  id: VolumeId,
  tenant: TenantName,
  name: VolumeName,
  node: NodeId,
  /** The node's name, for the time after its removal. */
  nodeName: name(255),
  sizeBytes: VolumeBytes,
  createdAtMs: moment(),
  /** Users see only `ready`. The other rows exist so that a node never has to guess what it may delete. */
  state: oneOf(['creating', 'ready', 'deleted']),
  /** The newest `VolumeReport.mark`. */
  mark: Type.Optional(moment()),
  unsaved: Type.Optional(Unsaved),
});
export type Volume = Value<typeof Volume>;

/** The new row of a volume. */
export const VolumeChange = Type.Object({
  volume: Volume,
  replaces: Type.Optional(VolumeId),
  /** Forgets the row that this deletes, so that its files stay on the node. */
  keepsFiles: Type.Optional(Type.Literal(true)),
});
export type VolumeChange = Value<typeof VolumeChange>;

const VolumeMount = Type.Object({
  name: VolumeName,
  /** Absolute, or relative to the code directory. */
  path: name(255),
  sizeBytes: Type.Optional(Type.Number({ minimum: 0 })),
});
export type VolumeMount = Value<typeof VolumeMount>;
export const StoredMounts = listOf(VolumeMount, MAX_MOUNTS);
export const WrittenMounts = listOf(Type.String({ pattern: MOUNT, 'x-expected': EXPECTED }), MAX_MOUNTS, {
  description:
    'Directories that outlive instances and deploys, as NAME:PATH[:SIZE]. Default: those of the previous version. An empty list detaches them.',
  examples: [['shop-data:/data:5G']],
});

export const checkMounts = (texts: readonly string[]): Outcome<readonly string[], string> =>
  texts.every((text) => new RegExp(MOUNT).test(text)) ? succeed(texts) : fail(`expected ${EXPECTED}`);

/** Precondition: the text fits `WrittenMounts`. */
export function parseMount(text: string): VolumeMount {
  const [, name = '', given = '', , count, unit = ''] = new RegExp(MOUNT).exec(text) ?? [];
  const parts = given.split('/').filter((part) => part !== '' && part !== '.');
  const path = `${given.startsWith('/') ? '/' : ''}${parts.join('/')}` || '.';
  const sizeBytes = Number(count) * 1024 ** (2 + UNITS.indexOf(unit.toUpperCase()));
  return { name, path, ...(count !== undefined && { sizeBytes }) };
}

export function formatMount({ name, path, sizeBytes }: VolumeMount): string {
  if (sizeBytes === undefined) return `${name}:${path}`;
  const power = UNITS.findLastIndex((_, at) => sizeBytes % 1024 ** (2 + at) === 0);
  return `${name}:${path}:${sizeBytes / 1024 ** (2 + power)}${UNITS[power]}`;
}

/**
 * What the master asks of a volume's node. Requests with the same `job` and `volume` share one archive. A slow one is
 * answered with `volume-busy`, and must then be repeated, because a node abandons a job that nobody asks for.
 */
export const VolumeRequest = Type.Object({
  job: id('job'),
  volume: Volume,
  step: Type.Union([
    variant('create', {}),
    variant('grow', {}),
    variant('remove', {}),
    variant('usage', {}),
    variant('pack', {}),
    /**
     * Like `pack`, but the function keeps running. The `others` get archives of the same moment. A node of 0.6.0
     * ignores them, and its result lacks `otherArchiveBytes`.
     */
    variant('snapshot', { others: Type.Optional(listOf(Volume, MAX_VOLUMES_PER_TENANT)) }),
    variant('read', { offset: whole() }),
    variant('write', { offset: whole(), chunk: bytes(ARCHIVE_CHUNK_BYTES) }),
    variant('unpack', {}),
    variant('close', {}),
  ]),
});
export type VolumeRequest = Value<typeof VolumeRequest>;

const VolumeUsage = Type.Object({
  usedBytes: whole(),
  isFull: Type.Boolean(),
  /** Whether a file system of its own enforces the size. Otherwise the node polls. */
  isExact: Type.Boolean(),
});
export type VolumeUsage = Value<typeof VolumeUsage>;

export const VolumeResult = Type.Object({
  usage: Type.Optional(VolumeUsage),
  archiveBytes: Type.Optional(whole()),
  /** In the order of the snapshot's `others`. */
  otherArchiveBytes: Type.Optional(listOf(whole(), MAX_VOLUMES_PER_TENANT)),
  frozenMs: Type.Optional(whole()),
  chunk: Type.Optional(bytes(ARCHIVE_CHUNK_BYTES)),
});
export type VolumeResult = Value<typeof VolumeResult>;

/** What a node found when it last checked a volume. */
export const VolumeReport = Type.Object({
  id: VolumeId,
  /**
   * The time at which the node last found the files changed, or 0. It is stored beside the files, and only rises. The
   * node raises it only after comparing it with the cluster's, so an old copy of the disk never catches up.
   */
  mark: moment(),
  /** Whether the cluster had a higher mark. */
  wentBack: Type.Boolean(),
  /** The share of its bytes or of its files that is used, whichever is higher. */
  usedShare: Type.Optional(amount()),
  /** How its files are missing or damaged. */
  problem: Type.Optional(sentence({ maxLength: MAX_PROBLEM_LENGTH })),
});
export type VolumeReport = Value<typeof VolumeReport>;

export const VolumeCheck = Type.Object({
  volumes: listOf(Volume, MAX_CHECKED_VOLUMES),
  /** Whether files that went back in time count as the newest from now on. */
  accepts: Type.Boolean(),
});
export type VolumeCheck = Value<typeof VolumeCheck>;
