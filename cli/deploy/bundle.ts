/** Turns the path that `deploy` was given into an uploaded file. */

import { stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import type { DeployRequest } from '../../client/index.ts';
import type { FunctionConfig } from '../../protocols/schema/function-config.ts';
import type { ApiClient } from '../api-client.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatBytes, plural } from '../format.ts';
import { showProgress } from '../output.ts';
import { checkReadable, uploadFile } from '../upload.ts';
import type { Report } from './await-deployment.ts';
import type { LeftOut } from './left-out.ts';
import { scratchDirectory } from './scratch.ts';

interface UploadedCode extends LeftOut {
  readonly file: Pick<DeployRequest, 'sha256' | 'file_name'>;
}

/**
 * Uploads `path` itself, or a temporary archive without the excluded files.
 * @param settings with `isKept`, the previous version adds its own
 */
export async function uploadCode(
  client: ApiClient,
  path: string,
  settings: FunctionConfig & Pick<DeployRequest, 'secret_environment'> & { readonly isKept?: boolean },
  report: Report,
  alsoExcludes: (path: string) => boolean,
): Promise<UploadedCode> {
  const upload = async (file: string) => ({
    sha256: (await uploadFile(client, file)).sha256,
    file_name: basename(file),
  });
  using scratch = scratchDirectory();
  if (!(await stat(path).catch(() => null))?.isDirectory()) {
    await checkReadable(path);
    const { filterArchive } = await import('./source-archive.ts');
    const { file, warnings } = await filterArchive(path, scratch.path).finally(
      showProgress(() => `checking ${path}`),
    );
    return { file: await upload(file), warnings, explain: () => [] };
  }
  const { packDirectory } = await import('../../node/code/bundle/pack.ts');
  const { checkEnclosingWorkspace } = await import('../../node/code/environments/enclosing-workspace.ts');
  const enclosing = checkEnclosingWorkspace(path);
  if (!enclosing.ok) throw new CliError(EXIT.USAGE, enclosing.error);
  if (enclosing.value !== null) report(`warning: ${enclosing.value}`);
  const archive = join(scratch.path, `${basename(resolve(path))}.tar.gz`);
  const packed = await packDirectory(path, archive, undefined, alsoExcludes).finally(
    showProgress(() => `packing ${path}`),
  );
  if (!packed.ok) throw new CliError(EXIT.USAGE, packed.error);
  report(`packed ${plural(packed.value.files, 'file')} (${formatBytes(packed.value.bytes)})`);
  const { findLeftOut } = await import('./left-out.ts');
  const { unfetchedWarnings } = await import('./unfetched.ts');
  const { warnings, explain } = await findLeftOut(path, packed.value, settings);
  const { paths, ignored } = packed.value;
  const isDeployed = (directory: string): boolean =>
    !alsoExcludes(directory) && !ignored.some((each) => `${directory}/`.startsWith(`${each}/`));
  const { sampleWarnings } = await import('./sample-variables.ts');
  const given = Object.keys({ ...settings.environment, ...settings.secret_environment });
  const unset = settings.isKept ? [] : await sampleWarnings(path, packed.value, given);
  return {
    file: await upload(archive),
    warnings: [...warnings, ...unfetchedWarnings(path, paths, isDeployed), ...unset],
    explain,
  };
}
