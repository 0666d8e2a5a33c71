/** Streams a task file from a multipart form to the task service, without buffering the whole file. */

import { once } from 'node:events';
import { PassThrough, type Readable } from 'node:stream';
import type { MultipartValue } from '@fastify/multipart';
import type { FastifyRequest } from 'fastify';
import type { TSchema } from 'typebox';
import { expected, explain, isValid } from '../../../protocols/schema/check.ts';
import { MAX_COMMAND_BYTES, MAX_NAME_BYTES } from '../../../protocols/schema/fields.ts';
import { SettingsFields, toSettings } from '../../../protocols/schema/function-config.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import { MAX_SECRETS_JSON_BYTES } from '../../../protocols/schema/secret.ts';
import { ArchivePath, MaxRunning, type Task, Warm } from '../../../protocols/schema/task.ts';
import { hasControlCharacters } from '../../../protocols/schema/text.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { ApiError, toApiError, unwrap } from '../../calls/http/errors.ts';
import { tenantAccessOf } from '../../calls/http/tenancy.ts';
import type { Upload, UploadFields } from '../../master/requests.ts';
import type { ApiServices } from '../service/services.ts';
import { uploadTooLarge } from './body-limits.ts';
import { trustOf } from './routes/caller.ts';
import { needsFields, toNeeds } from './schemas/fields.ts';
import { parseSecrets } from './schemas/secrets.ts';
import { parseVariables } from './schemas/variables.ts';

const FORM_FIELDS =
  'file name command entry environment secrets settings warm max_running memory_bytes cpus'.split(' ');

const DEFAULT_FIELDS: UploadFields = {
  name: null,
  command: null,
  secrets: [],
  entry: null,
  environment: [],
  warm: 0,
};

const NO_FILE =
  'no file specified: send the task as multipart form data in the field "file", for example curl -F file=@task.py';
const SEVERAL_FILES = 'send one file at a time: the form has more than one';

/** The task service refused the upload before the whole file was read. */
class Refused extends Error {}

export async function receiveUpload(
  request: FastifyRequest,
  master: ApiServices['master'],
  maxUploadBytes: number,
  hooks: Required<Pick<Upload, 'onWarning' | 'authorize'>>,
): Promise<Task> {
  if (!request.isMultipart()) throw new ApiError('BAD_REQUEST', NO_FILE);
  const { own: tenant } = tenantAccessOf(request);
  let fields = DEFAULT_FIELDS;
  let file: PassThrough | null = null;
  let creating: Promise<Answer<Task>> | null = null;
  try {
    for await (const part of request.parts(busboyOptions(maxUploadBytes))) {
      if (part.type === 'field') {
        if (!FORM_FIELDS.includes(part.fieldname))
          hooks.onWarning(`ignored unknown key ${JSON.stringify(part.fieldname.slice(0, 64))} in the form`);
        fields = withField(fields, part);
        continue;
      }
      if (file !== null) throw new ApiError('BAD_REQUEST', SEVERAL_FILES);
      if (part.fieldname !== 'file') throw new ApiError('BAD_REQUEST', NO_FILE);
      const fileName = checkFileName(part.filename);
      const content = new PassThrough();
      file = content;
      // The stream may fail while it has no reader.
      content.on('error', () => {});
      const upload: Upload = {
        fileName,
        tenant,
        ...trustOf(request),
        content,
        ...hooks,
        fields() {
          if (content.readableEnded) return fields;
          throw new Error('the fields of an upload are known only once its content has ended');
        },
      };
      creating = master.run(({ tasks }) => tasks.create(upload));
      const refused = creating.then(() => Promise.reject(new Refused()));
      await Promise.race([refused, pump(part.file, content, maxUploadBytes)]);
    }
    if (file === null || creating === null) throw new ApiError('BAD_REQUEST', NO_FILE);
    // End the file only after the whole form was read, because a later part may be invalid.
    file.end();
    return unwrap(await creating);
  } catch (error) {
    // If the task service destroyed the stream, copying the upload fails first, but the service's error is the cause.
    const abandoned = file?.destroyed === true && !(error instanceof ApiError);
    file?.destroy(new Error('the upload was interrupted'));
    if ((error instanceof Refused || abandoned) && creating !== null) return unwrap(await creating);
    // The task service also fails, because its stream was destroyed. Report the original error instead.
    creating?.catch(() => {});
    throw toFormError(error);
  }
}

const busboyOptions = (maxUploadBytes: number) => ({
  // Busboy strips paths from file names by default. Keep the paths, so that a file name with a path can be rejected.
  preservePath: true,
  throwFileSizeLimit: false,
  limits: {
    fileSize: maxUploadBytes,
    files: 2,
    fields: 16,
    parts: 20,
    fieldSize: MAX_SECRETS_JSON_BYTES,
    headerPairs: 32,
  },
});

/** Copies the uploaded file into the stream `content`, and leaves that stream open. */
async function pump(
  file: Readable & { readonly truncated: boolean },
  content: PassThrough,
  limit: number,
): Promise<void> {
  // This promise reports a failure even while the copy is waiting for the task service to read.
  const broken = new Promise<never>((_, reject) => {
    file.once('limit', () => reject(uploadTooLarge('file', limit)));
    file.once('error', reject);
  });
  broken.catch(() => {});
  const copy = async () => {
    for await (const chunk of file) {
      if (!content.write(chunk)) await Promise.race([once(content, 'drain'), broken]);
    }
  };
  await Promise.race([copy(), broken]);
  // A small form is parsed in one step, so `limit` may have been emitted before the listener was added.
  if (file.truncated) throw uploadTooLarge('file', limit);
}

/** Returns `fields` with one more field of the form. An unknown field changes nothing. */
function withField(fields: UploadFields, part: MultipartValue): UploadFields {
  const { fieldname: field, value, valueTruncated: truncated } = part;
  if (field === 'file') throw new ApiError('BAD_REQUEST', NO_FILE);
  if (field === 'name') return { ...fields, name: checkText(field, value, truncated, MAX_NAME_BYTES) };
  if (field === 'command')
    return { ...fields, command: checkText(field, value, truncated, MAX_COMMAND_BYTES) };
  if (field === 'entry') return { ...fields, entry: checkEntry(value) };
  if (field === 'environment')
    return { ...fields, environment: parseVariables(truncated ? '' : String(value)) };
  if (field === 'secrets') return { ...fields, secrets: parseSecrets(truncated ? '' : String(value)) };
  if (field === 'settings') return { ...fields, settings: toSettings(checkSettings(String(value))) };
  if (field === 'warm') return { ...fields, warm: checkNumber(field, value, Warm) };
  if (field === 'max_running') return { ...fields, maxRunning: checkNumber(field, value, MaxRunning) };
  if (field === 'memory_bytes' || field === 'cpus') {
    const need = toNeeds({ [field]: checkNumber(field, value, needsFields[field]) });
    return { ...fields, needs: { ...fields.needs, ...need } };
  }
  return fields;
}

function checkSettings(text: string): SettingsFields {
  const settings: unknown = orNull(() => JSON.parse(text.trim()));
  if (!isValid(SettingsFields, settings))
    throw new ApiError(
      'BAD_REQUEST',
      `the form field "settings" is invalid: ${explain(SettingsFields, settings)}`,
    );
  const known = Object.keys(SettingsFields.properties);
  if (Object.keys(settings).every((key) => known.includes(key))) return settings;
  throw new ApiError(
    'BAD_REQUEST',
    `the form field "settings" has an unknown key; the keys are ${known.join(', ')}`,
  );
}

function checkEntry(value: unknown): string {
  if (typeof value === 'string' && isValid(ArchivePath, value)) return value;
  const expected = 'the path of a file in the archive, such as src/main.py';
  throw new ApiError('BAD_REQUEST', `the form field "entry" must be ${expected}`);
}

function checkNumber(field: string, value: unknown, schema: TSchema): number {
  const pattern = field === 'cpus' ? /^\d{1,4}(\.\d{1,20})?$/ : /^\d{1,16}$/;
  if (pattern.test(String(value)) && isValid(schema, Number(value))) return Number(value);
  throw new ApiError('BAD_REQUEST', `the form field "${field}" must be ${expected(schema)}`);
}

function checkText(field: string, value: unknown, truncated: boolean, maxBytes: number): string {
  const fits = typeof value === 'string' && !truncated && Buffer.byteLength(value) <= maxBytes;
  if (fits && value.trim() !== '' && !hasControlCharacters(value)) return value;
  const expected = `text of 1 to ${maxBytes} bytes that is not blank and has no control characters`;
  throw new ApiError('BAD_REQUEST', `the form field "${field}" must be ${expected}`);
}

/** These are the only escapes in a file name that the HTML standard defines ("multipart/form-data encoding"). */
const unescaped = (name: string): string =>
  name.replaceAll('%22', '"').replaceAll(/%0D/gi, '\r').replaceAll(/%0A/gi, '\n');

function checkFileName(given: string | undefined): string {
  if (given === undefined || given === '') {
    throw new ApiError('BAD_REQUEST', 'the file has no name: give it one, for example filename="task.py"');
  }
  const name = unescaped(given);
  const path = name === '.' || name === '..' || /[/\\]/.test(name);
  if (path) throw new ApiError('BAD_REQUEST', 'the file name must be a plain name without a path');
  if (hasControlCharacters(name))
    throw new ApiError('BAD_REQUEST', 'the file name has control characters: rename the file');
  if (Buffer.byteLength(name) > MAX_NAME_BYTES) {
    throw new ApiError(
      'BAD_REQUEST',
      `the file name is longer than ${MAX_NAME_BYTES} bytes: rename the file`,
    );
  }
  return name;
}

function toFormError(error: unknown): unknown {
  if (error instanceof ApiError || !(error instanceof Error)) return error;
  const code = (error as Error & { code?: unknown }).code;
  if (code === 'FST_FILES_LIMIT') {
    return new ApiError('BAD_REQUEST', SEVERAL_FILES);
  }
  if (code === 'FST_PARTS_LIMIT' || code === 'FST_FIELDS_LIMIT') {
    return new ApiError(
      'BAD_REQUEST',
      `the form has too many fields; the allowed ones are "${FORM_FIELDS.join('", "')}"`,
    );
  }
  // Other busboy errors are syntax errors in the form. The task service's exceptions arrive through `creating`.
  const api = toApiError(error);
  // biome-ignore lint/plugin: The message is busboy's.
  if (api !== null || /multipart|boundary|terminated|header/i.test(error.message)) {
    return new ApiError('BAD_REQUEST', 'the multipart form is malformed or truncated; send it again');
  }
  return error;
}
