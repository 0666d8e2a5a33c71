/** Input and output files as JSON. */
import Type, { type Static } from 'typebox';
import { listOf, RunId, Sha256 } from '../../../../protocols/schema/fields.ts';
import {
  BlobRef,
  MAX_RUN_FILES,
  OutputPaths,
  RunFile,
  RunPath,
  type StoredFile,
  UPLOAD_RETENTION_MS,
} from '../../../../protocols/schema/files.ts';
import type { CallRequest } from '../../../master/inputs/function-call.ts';
import { jsonProperties, timestamp } from '../json.ts';
import { documented, named, Timestamp, text } from './fields.ts';

const Input = Type.Union(
  [
    Type.Object({ name: RunPath, sha256: Sha256 }, { additionalProperties: false }),
    Type.Object(
      {
        name: RunPath,
        run_id: RunId,
        output: Type.Optional({
          ...RunPath,
          description: 'An output file or directory. Default: all outputs, as a directory.',
        }),
      },
      { additionalProperties: false },
    ),
  ],
  { 'x-expected': '{"name", "sha256"} or {"name", "run_id", "output"}, where the name is a relative path' },
);

export const FileFields = Type.Object({
  inputs: Type.Optional(
    listOf(Input, MAX_RUN_FILES, {
      description:
        'Files to stage in the working directory: uploads from POST /files, or outputs of a run that has finished or is listed in `after`.',
    }),
  ),
  outputs: Type.Optional(OutputPaths),
});

export const toFiles = ({
  inputs = [],
  outputs = [],
}: Static<typeof FileFields>): Pick<CallRequest, 'inputs' | 'outputs'> => ({
  ...(inputs.length > 0 && {
    inputs: inputs.map((input) =>
      'sha256' in input ? input : { name: input.name, runId: input.run_id, output: input.output ?? null },
    ),
  }),
  ...(outputs.length > 0 && { outputs }),
});

const UploadedFile = named('UploadedFile', {
  ...jsonProperties(BlobRef.properties),
  tenant: Type.String(),
  expires_at: { ...Timestamp, description: 'New runs can use the file until then.' },
});

const example: Static<typeof UploadedFile> = {
  sha256: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08',
  size: 4,
  tenant: 'default',
  expires_at: '2025-02-01T12:00:00.000Z',
};

export const FileAnswer = {
  ...UploadedFile,
  description: 'The file is on disk at a quorum.',
  examples: [example],
};
export const FileList = documented('UploadedFileList', {
  description: 'Uploaded files, oldest first.',
  properties: { files: Type.Array(UploadedFile) },
  examples: [{ files: [example] }],
});

export const presentUpload = ({
  uploadedAtMs,
  product: _,
  ...file
}: StoredFile): Static<typeof UploadedFile> => ({
  ...file,
  expires_at: timestamp(uploadedAtMs + UPLOAD_RETENTION_MS),
});

export const FileContent = Type.String({
  format: 'binary',
  description: 'The content of the file.',
  examples: ['test'],
});
export const FileParams = Type.Object({ sha256: Sha256 });
export const OutputFileParams = Type.Object({ run_id: RunId, name: RunPath });

export const OutputFile = named('OutputFile', {
  ...jsonProperties(RunFile.properties),
  url: text('Path to download the file from.'),
});

export const presentOutputFile = (runId: string, file: RunFile): Static<typeof OutputFile> => ({
  ...file,
  url: `/runs/${encodeURIComponent(runId)}/files/${encodeURIComponent(file.name)}`,
});
