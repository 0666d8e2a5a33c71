/**
 * The backup format: the replicated state as of one log entry, and the blobs that it refers to. A backup is a byte
 * stream that is never held in memory as a whole.
 *
 *     fsched backup 1     a text line with the format version
 *     Head                identifies the cluster and the time of the backup
 *     Part, its bytes     repeated: the snapshot chunks (`state/snapshot.ts`), then the blobs
 *     Part                the end marker, with a checksum of everything before it
 *
 * The head and the parts are CBOR with a two-byte length prefix. A truncated backup has no end marker and is rejected.
 *
 * Releases 0.2.0 to 0.7.1 wrote the snapshot chunks in file parts that are marked `isSnapshot`, and the term as
 * `outlinedTerm`. Their `tables` parts and their `term` are placeholders.
 */

import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import Type, { type TSchema } from 'typebox';
import { runCount } from '../../../protocols/schema/archive.ts';
import { FeatureLevel, SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import {
  ClusterId,
  moment,
  name,
  nullable,
  Sha256,
  Term,
  type Value,
  variant,
  whole,
} from '../../../protocols/schema/fields.ts';
import { NodeOptions } from '../../../protocols/schema/restoration.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { labelOf } from '../../../protocols/schema/volume-advice.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import { WireError } from '../../../protocols/wire/error.ts';
import { StateStore } from '../state/state-store.ts';
import { type MissingImages, missingImages } from './missing-images.ts';

/** The format version, a single digit. A format change takes the next number and must still read the earlier ones. */
const FORMAT = 1;
const FIRST_LINE = /^fsched backup (\d)\n$/;
const FIRST_LINE_BYTES = 16;
const LENGTH_BYTES = 2;
/** This limit is far larger than any snapshot chunk that members may send each other. */
const MAX_CHUNK_BYTES = 64 * 1024 ** 2;

const Head = Type.Object({
  clusterId: nullable(ClusterId),
  /** The fsched version that wrote the backup. */
  version: name(64),
  /** The cluster's feature level. Absent in backups of release b2ef38a6 and earlier. */
  featureLevel: Type.Optional(FeatureLevel),
  /** The index of the last log entry that the backup includes. */
  index: whole({ minimum: 1 }),
  term: Term,
  takenAtMs: moment(),
  /** The bucket that the blobs were read from. Absent for the embedded store. */
  blobStore: Type.Optional(name(512)),
  /** Absent in backups of 0.6.0 and earlier. */
  nodeOptions: Type.Optional(NodeOptions),
  outlinedTerm: Type.Optional(Term),
});
export type BackupHead = Omit<Value<typeof Head>, 'outlinedTerm'>;

const Part = Type.Union([
  variant('tables', { size: whole({ maximum: MAX_CHUNK_BYTES }) }),
  variant('file', { sha256: Sha256, size: whole(), isSnapshot: Type.Optional(Type.Literal(true)) }),
  variant('end', { check: whole({ maximum: 0xffff_ffff }) }),
]);

export interface BackupFile {
  readonly sha256: string;
  readonly size: number;
  readonly content: AsyncIterable<Uint8Array>;
}

export interface VerifiedBackup {
  readonly head: BackupHead;
  /** The snapshot of the replicated state. */
  readonly chunks: readonly Uint8Array[];
  /** The SHA-256 of each blob in the backup. */
  readonly files: ReadonlySet<string>;
  readonly fileBytes: number;
}

export interface Backup extends VerifiedBackup {
  readonly stateStore: StateStore;
}

/** The description of a backup that is shown to users. */
export interface BackupSummary extends BackupHead, MissingImages {
  readonly tasks: number;
  readonly runs: number;
  /** The number and size of the blobs: code, environments, images, inputs, outputs, archives and models. */
  readonly files: number;
  readonly fileBytes: number;
  /** The number of blobs that the state refers to but the backup lacks, not counting archived runs. */
  readonly missingFiles: number;
  /** The number of archived runs whose archive segment was not found on any member. Absent if there are none. */
  readonly missingRuns?: number;
  /** Names of tasks whose file was not found on any member. */
  readonly withoutFile: readonly string[];
  /** Names of the objects with secrets, which are sealed under a key that isn't in the backup. */
  readonly withSecrets: readonly string[];
}

/** A backup is invalid or cannot be used. The message includes a remedy. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

const damaged = (why: string, cause?: unknown): BackupError =>
  new BackupError(`the backup is damaged or truncated (${why}): use another one`, { cause });

/** Generates the bytes of a backup lazily. */
export async function* writeBackup(
  head: BackupHead,
  snapshot: AsyncIterable<Uint8Array>,
  files: AsyncIterable<BackupFile>,
): AsyncGenerator<Uint8Array> {
  let check = 0;
  for await (const bytes of contentOf(head, snapshot, files)) {
    check = crc32(bytes, check);
    yield bytes;
  }
  yield frame(Part, { type: 'end', check });
}

async function* contentOf(
  head: BackupHead,
  snapshot: AsyncIterable<Uint8Array>,
  files: AsyncIterable<BackupFile>,
): AsyncGenerator<Uint8Array> {
  yield Buffer.from(`fsched backup ${FORMAT}\n`);
  yield frame(Head, head);
  for await (const chunk of snapshot) {
    yield frame(Part, { type: 'tables', size: chunk.length });
    yield chunk;
  }
  for await (const { sha256, size, content } of files) {
    yield frame(Part, { type: 'file', sha256, size });
    yield* content;
  }
}

/**
 * Verifies a backup and decodes its replicated state.
 * @throws the same errors as `verifyBackup`
 */
export async function readBackup(...args: Parameters<typeof verifyBackup>): Promise<Backup> {
  return withStateStore(await verifyBackup(...args));
}

/** Whether the backup's state may have records and fields that this version does not know. */
export const isFromLaterVersion = ({ featureLevel = 0 }: BackupHead): boolean =>
  featureLevel > SUPPORTED_LEVEL;

/**
 * Reads a whole backup, and verifies the overall checksum and the hash of every blob.
 * @param takeFile must consume the content. The caller must discard what it stored if this function throws.
 * @throws BackupError, or the error of the source or of `takeFile`
 */
export async function verifyBackup(
  source: AsyncIterable<Uint8Array>,
  takeFile: (sha256: string, content: AsyncIterable<Uint8Array>) => Promise<void> = discard,
): Promise<VerifiedBackup> {
  await using bytes = new ByteSource(source);
  await readFirstLine(bytes);
  const { outlinedTerm, ...stated } = await readFrame(bytes, Head);
  const head = { ...stated, term: outlinedTerm ?? stated.term };
  let fileBytes = 0;
  const chunks: Uint8Array[] = [];
  const files = new Set<string>();
  for (;;) {
    const { check } = bytes;
    const next = await readFrame(bytes, Part);
    if (next.type === 'tables') {
      const chunk = await bytes.exactly(next.size);
      if (outlinedTerm === undefined) chunks.push(chunk);
    } else if (next.type === 'file' && next.isSnapshot) {
      if (next.size > MAX_CHUNK_BYTES) throw damaged('a snapshot chunk is too large');
      chunks.push(await bytes.exactly(next.size));
    } else if (next.type === 'file') {
      const hash = createHash('sha256');
      await takeFile(next.sha256, hashed(bytes.pieces(next.size), hash));
      if (hash.digest('hex') !== next.sha256) throw damaged(`checksum mismatch for file ${next.sha256}`);
      files.add(next.sha256);
      fileBytes += next.size;
    } else {
      if (next.check !== check) throw damaged('its checksum is wrong');
      if (!(await bytes.isAtEnd())) throw damaged('it has trailing data');
      return { head, chunks, files, fileBytes };
    }
  }
}

export function summaryOf({ head, stateStore, files, fileBytes }: Backup): BackupSummary {
  const tasks = stateStore.tasks();
  const missingRuns = sumOf(stateStore.archive.segments, (each) =>
    files.has(each.sha256) ? 0 : runCount(each),
  );
  return {
    ...head,
    ...(missingRuns > 0 && { missingRuns }),
    tasks: tasks.length,
    files: files.size,
    fileBytes,
    missingFiles: new Set(stateStore.blobs().map(({ sha256 }) => sha256)).difference(files).size,
    runs: [...stateStore.runs()].length + stateStore.archive.runCount,
    withoutFile: tasks.filter(({ sha256 }) => !files.has(sha256)).map((task) => task.name),
    ...missingImages(tasks, files),
    withSecrets: [
      ...new Set(
        [...stateStore.sealedRecords()].flatMap(({ record, sealing }) =>
          sealing.label ? labelOf({ tenant: tenantOf(record), name: sealing.label(record) }) : [],
        ),
      ),
    ],
  };
}

async function discard(_sha256: string, content: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const _ of content);
}

async function* hashed(
  content: AsyncIterable<Uint8Array>,
  hash: ReturnType<typeof createHash>,
): AsyncGenerator<Uint8Array> {
  for await (const piece of content) {
    hash.update(piece);
    yield piece;
  }
}

async function readFirstLine(bytes: ByteSource): Promise<void> {
  const line = (await bytes.exactly(FIRST_LINE_BYTES).catch(throwNotABackup)).toString('latin1');
  const format = FIRST_LINE.exec(line)?.[1] ?? throwNotABackup();
  if (Number(format) !== FORMAT)
    throw new BackupError('the backup was made by a later fsched version: restore it with that version');
}

function throwNotABackup(cause?: unknown): never {
  // Rethrow errors of the source itself, such as an unreadable file.
  if (cause !== undefined && !(cause instanceof BackupError)) throw cause;
  throw new BackupError('the file is not a backup: give a file that "fsched backup" has written');
}

function frame<S extends TSchema>(schema: S, value: Value<S>): Uint8Array {
  const body = encode(schema, value);
  const bytes = Buffer.alloc(LENGTH_BYTES + body.length);
  bytes.writeUInt16BE(body.length);
  bytes.set(body, LENGTH_BYTES);
  return bytes;
}

async function readFrame<S extends TSchema>(bytes: ByteSource, schema: S): Promise<Value<S>> {
  const length = (await bytes.exactly(LENGTH_BYTES)).readUInt16BE();
  const body = await bytes.exactly(length);
  try {
    return decode(schema, body);
  } catch (cause) {
    throw cause instanceof WireError ? damaged(cause.message, cause) : cause;
  }
}

/** Decodes the snapshot. Its bytes are already verified, so a decoding error means a version mismatch. */
export function withStateStore(backup: VerifiedBackup): Backup {
  const { version, featureLevel } = backup.head;
  if (isFromLaterVersion(backup.head))
    throw new BackupError(
      `the backup needs feature level ${featureLevel}, but this fsched supports ${SUPPORTED_LEVEL}: restore it with a later version`,
    );
  const stateStore = new StateStore();
  const restoration = stateStore.restore();
  try {
    for (const chunk of backup.chunks) restoration.take(chunk);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    const message = `the backup was made by fsched ${version}, and this version can't read it (${reason}): restore it with that version`;
    throw new BackupError(message, { cause });
  }
  restoration.finish();
  return { ...backup, stateStore };
}

/** Reads exact byte counts from a stream with arbitrary chunk boundaries. */
class ByteSource implements AsyncDisposable {
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();
  /** CRC-32 of all bytes consumed so far. */
  check = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#source.next();
      if (next.done === true) return true;
      this.#rest = next.value;
    }
    return false;
  }

  async *pieces(count: number): AsyncGenerator<Uint8Array> {
    for (let left = count; left > 0;) {
      if (await this.isAtEnd()) throw damaged('unexpected end of file');
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      this.check = crc32(piece, this.check);
      left -= piece.length;
      yield piece;
    }
  }

  async exactly(count: number): Promise<Buffer> {
    const pieces: Uint8Array[] = [];
    for await (const piece of this.pieces(count)) pieces.push(piece);
    return Buffer.concat(pieces);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#source.return?.();
  }
}
