/** Input and output files of runs. The log holds their hashes and sizes; the blob store holds their content. */
import Type from 'typebox';
import { FunctionName, listOf, moment, name, nullable, RunId, Sha256, type Value, whole } from './fields.ts';
import { TenantName } from './tenant.ts';
import { PLAIN_PATH } from './text.ts';

/** The most output files that one run may produce, and the most input files that it may list. */
export const MAX_RUN_FILES = 1024;
/** The most input files copied into one run's directory, after directories from parent runs are expanded to files. */
export const MAX_STAGED_FILES = 8192;

export const BlobRef = Type.Object({ sha256: Sha256, size: whole({ description: 'Size in bytes.' }) });
export type BlobRef = Value<typeof BlobRef>;

export const RunPath = Type.String({
  maxLength: 512,
  pattern: PLAIN_PATH,
  description: 'Path relative to the working directory of the run.',
  'x-expected': 'a relative path without "." or "..", such as out/thumbnail.png',
  examples: ['thumbnail.png'],
});

export const RunFile = Type.Object({ name: RunPath, ...BlobRef.properties });
export type RunFile = Value<typeof RunFile>;

/** A file or directory that a parent run produces. `output: null` selects all of its outputs. */
export const ParentOutput = Type.Object({ name: RunPath, runId: RunId, output: nullable(RunPath) });

export const RunInput = Type.Union([RunFile, ParentOutput]);
export type RunInput = Value<typeof RunInput>;

export const OutputPaths = listOf(RunPath, 64, {
  description: 'Files or directories to collect from the working directory after the run.',
});

/** An upload that runs of this tenant may use as an input. */
export const StoredFile = Type.Object({
  tenant: TenantName,
  ...BlobRef.properties,
  uploadedAtMs: moment(),
  /** Marks the result of a build step whose deployment has not succeeded yet. `key` is a hash of the step's inputs. */
  product: Type.Optional(Type.Object({ functionName: FunctionName, stage: name(32), key: Sha256 })),
});
export type StoredFile = Value<typeof StoredFile>;

export const UPLOAD_RETENTION_MS = 86_400_000;
