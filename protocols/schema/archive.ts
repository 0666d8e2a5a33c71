/** The run archive. Finished runs of one tenant are stored together in immutable blobs, called segments. */
import Type from 'typebox';
import { bytes, listOf, moment, nullable, RunId, Sha256, TaskId, type Value, whole } from './fields.ts';
import { BlobRef } from './files.ts';
import { RunState } from './run.ts';
import { TenantName } from './tenant.ts';

export const MAX_SEGMENT_RUNS = 500;
export const HASH_BYTES = 4;
/** The default of --keep-runs. About as many expired ids are remembered for each tenant. */
export const DEFAULT_KEPT_RUNS = 1_000_000;

/** Sorted 32-bit hashes; see `node/state/hash-list.ts`. */
export const HashList = bytes(MAX_SEGMENT_RUNS * HASH_BYTES);

export const Segment = Type.Object({
  ...BlobRef.properties,
  tenant: TenantName,
  /** One hash for each run. */
  ids: HashList,
  /** One hash for each idempotency key. */
  keys: HashList,
  /** The runs that appear in listings, so that totals and filters need no disk access. */
  listed: listOf(Type.Object({ taskId: TaskId, state: RunState, count: whole() }), MAX_SEGMENT_RUNS),
  minSerial: whole(),
  maxSerial: whole(),
  minCreatedAtMs: moment(),
  minFinishedAtMs: moment(),
  maxFinishedAtMs: moment(),
  /** The records alone, uncompressed. */
  memoryBytes: whole(),
  /** What counts for retention: records, logs and return values. */
  retainedBytes: whole(),
  /** What counts for the storage quota: distinct output files. */
  fileBytes: whole(),
  /** Whether any of its runs refers to another blob. */
  hasBlobs: Type.Boolean(),
});
/** What every node keeps in memory about a segment. */
export type Segment = Value<typeof Segment>;

export const runCount = ({ ids }: Pick<Segment, 'ids'>): number => ids.length / HASH_BYTES;

export const ArchiveChange = Type.Object({
  tenant: TenantName,
  /** Finished runs that leave the run table. */
  runIds: listOf(RunId, MAX_SEGMENT_RUNS),
  /** The sum of their revisions, which reveals a record that changed after the master read it. */
  revisions: whole(),
  /** Those of them that stay in memory as pinned copies, because unfinished runs depend on them. */
  pin: listOf(RunId, MAX_SEGMENT_RUNS),
  remove: nullable(Sha256),
  /** Already stored at a quorum. It takes the position of the removed segment. */
  add: nullable(Segment),
  /** The runs that this change deletes. */
  expired: HashList,
});
/** One atomic step: archiving runs, rewriting a segment or expiring runs. */
export type ArchiveChange = Value<typeof ArchiveChange>;
