/** Turns the value of `--image` into the fields of a deployment. */

import { createReadStream, createWriteStream, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import type { DeployRequest } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { showProgress } from '../output.ts';
import { checkReadable, uploadFile } from '../upload.ts';
import { scratchDirectory } from './scratch.ts';

const DECOMPRESSORS = { '1f8b': createGunzip, '28b5': createZstdDecompress };

/** Whether `--image` names an archive file. Any other value is a registry reference, even if such a file exists. */
export const isImageFile = (image: string): boolean =>
  /^\.{0,2}\/|\.(?:tar|tar\.gz|tgz|tar\.zst)$/.test(image);

/**
 * Uploads an image archive uncompressed, because nodes read single layers from it. A registry reference needs no
 * upload.
 */
export async function uploadImage(
  client: ApiClient,
  image: string,
): Promise<Pick<DeployRequest, 'image' | 'sha256' | 'file_name'>> {
  if (!isImageFile(image)) return { image };
  if (statSync(image, { throwIfNoEntry: false })?.isDirectory())
    throw new CliError(
      EXIT.USAGE,
      `${image} is a directory; give an image archive, or build it with "fsched deploy ${image} --dockerfile Dockerfile"`,
    );
  await checkReadable(image);
  const fileName = basename(image).replace(/\.(?:tgz|tar\.gz|tar\.zst)$/, '.tar');
  const upload = async (file: string) => ({
    image: `./${fileName}`,
    sha256: (await uploadFile(client, file)).sha256,
    file_name: fileName,
  });
  const magic = (await buffer(createReadStream(image, { end: 1 }))).toString('hex');
  if (!Object.hasOwn(DECOMPRESSORS, magic)) return upload(image);
  using scratch = scratchDirectory();
  const plain = join(scratch.path, fileName);
  await pipeline(
    createReadStream(image),
    DECOMPRESSORS[magic as keyof typeof DECOMPRESSORS](),
    createWriteStream(plain),
  )
    .catch((cause: unknown) => {
      throw CliError.because(EXIT.USAGE, `${image} cannot be decompressed`, cause);
    })
    .finally(showProgress(() => `decompressing ${image}`));
  return await upload(plain);
}
