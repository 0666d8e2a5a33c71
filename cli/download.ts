/** Downloads the output files of a run. A file gets its name only after its checksum has been verified. */
import { createHash, randomUUID } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { OutputFile } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { formatBytes } from './format.ts';
import { note, showProgress } from './output.ts';
import { runPath } from './run-files.ts';

export async function downloadFiles(
  client: ApiClient,
  runId: string,
  files: readonly OutputFile[],
  directory: string,
): Promise<void> {
  for (const file of files) {
    const target = join(directory, runPath('the name of an output file', file.name));
    const partial = join(dirname(target), `.fsched-${randomUUID()}.part`);
    const done = showProgress(() => `downloading ${file.name} (${formatBytes(file.size)})`);
    try {
      await mkdir(dirname(target), { recursive: true });
      await pipeline(verifiedContent(client, runId, file), createWriteStream(partial, { flags: 'wx' }));
      await rename(partial, target);
    } catch (cause) {
      await rm(partial, { force: true }).catch(() => undefined);
      throw CliError.because(
        EXIT.FAILED,
        `${target} was not saved (retry with "fsched files get ${runId}")`,
        cause,
      );
    } finally {
      done();
    }
    note(`saved ${target} (${formatBytes(file.size)})`);
  }
}

async function* verifiedContent(
  client: ApiClient,
  runId: string,
  { name, sha256 }: OutputFile,
): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  for await (const chunk of await client.open('get', '/runs/{run_id}/files/{name}', {
    path: { run_id: runId, name },
  })) {
    hash.update(chunk);
    yield chunk;
  }
  if (hash.digest('hex') !== sha256) throw new Error('checksum mismatch');
}
