/** Finds imports of the AWS SDK, which Lambda provides and functions therefore often do not declare. */
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import type { BundleFiles } from '../bundle/types.ts';

const MAX_FILES = 2000;
const MAX_TOTAL_BYTES = 16 * 1024 ** 2;
const MAX_PACKAGES = 64;
const NOT_DEPLOYED =
  /(?:^|\/)(?:\.[^/]+|node_modules|site-packages|tests?|__\w+__|cdk\.out)\/|(?:^|\/)(?:test_[^/]*|conftest\.py)$|(?:_test|\.test|\.spec|\.d)\.\w+$/;

/**
 * Matches Python imports that need the AWS SDK. Powertools counts too: it imports boto3 without declaring the
 * dependency.
 */
const PYTHON_IMPORT =
  /^[ \t]{0,80}(?:lazy[ \t]+)?(?:from[ \t]+|import[ \t]+(?:[\w. ]{1,80},[ \t]?){0,20})(boto3|botocore|aws_lambda_powertools)\b/gm;
const NODE_IMPORT = /\b(?:from|import|require)\s{0,4}\(?\s{0,40}["'](@aws-sdk\/[a-z0-9-]{1,80})["'/]/g;
/** Matches optional native packages that are not real imports. A bundled SDK only mentions them in error messages. */
const NOT_PROVIDED = /crt$|signature-v4a$/;

/** These match the path of a file in a layer's package. The group is the package's file or directory name. */
const IN_LAYER = {
  python: /^python\/(?:lib\/python3[.\d]+\/site-packages\/)?([^/]+)/,
  node: /^nodejs\/(?:node\d+\/)?node_modules\/((?:@[^/]+\/)?[^/]+)\//,
};

/** The packages of the function's layers. As on Lambda, they take precedence over the provided SDK. */
export function layerPackages({ paths }: BundleFiles, runtime: keyof typeof IN_LAYER): string[] {
  const names = paths
    .filter((path) => path.startsWith(`${LAYERS_DIRECTORY}/`))
    .flatMap((path) => IN_LAYER[runtime].exec(path.slice(LAYERS_DIRECTORY.length + 1))?.[1] ?? []);
  return [...new Set(names)];
}

/** A layer's Python packages count, because they are often shared code that relies on Lambda's SDK. */
const isLayerSource = (path: string): boolean =>
  path.startsWith(`${LAYERS_DIRECTORY}/`) &&
  !NOT_DEPLOYED.test(path.slice(LAYERS_DIRECTORY.length).replace('/site-packages/', '/'));

/** Yields the source files that contain one of `words`, those nearest to `entry` first, up to a total size limit. */
async function* sourcesWith(files: BundleFiles, entry: string, extension: RegExp, words: readonly string[]) {
  const directory = entry.slice(0, entry.lastIndexOf('/') + 1);
  const own = files.paths.filter((path) => extension.test(path) && !NOT_DEPLOYED.test(path));
  const ofLayers = files.paths.filter((path) => extension.test(path) && isLayerSource(path));
  const ordered = new Set([entry, ...own.filter((path) => path.startsWith(directory)), ...own, ...ofLayers]);
  let remaining = MAX_TOTAL_BYTES;
  for (const path of [...ordered].slice(0, MAX_FILES)) {
    const bytes = Buffer.from((await files.read(path, remaining)) ?? []);
    if (words.some((word) => bytes.includes(word))) yield { path, text: bytes.toString('latin1') };
    remaining -= bytes.length;
    if (remaining <= 0) return;
  }
}

/**
 * Finds the first file that needs boto3 or botocore, and which of the two packages is needed. boto3 includes botocore.
 */
export async function findPythonSdk(
  files: BundleFiles,
  entry: string,
): Promise<{ name: 'boto3' | 'botocore'; file: string } | null> {
  let file: string | undefined;
  for await (const { path, text } of sourcesWith(files, entry, /\.py$/, ['boto', 'aws_lambda_powertools']))
    for (const [, module] of text.matchAll(PYTHON_IMPORT)) {
      if (module !== 'botocore') return { name: 'boto3', file: path };
      file ??= path;
    }
  return file === undefined ? null : { name: 'botocore', file };
}

/** Maps each imported `@aws-sdk` package to the first file that imports it. */
export async function findNodeSdk(
  files: BundleFiles,
  entry: string,
  isOwn: (path: string) => boolean,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const own = { ...files, paths: files.paths.filter(isOwn) };
  for await (const { path, text } of sourcesWith(own, entry, /\.[cm]?[jt]sx?$/, ['@aws-sdk/']))
    for (const { 1: name = '', index } of text.matchAll(NODE_IMPORT)) {
      if (found.has(name) || found.size >= MAX_PACKAGES || NOT_PROVIDED.test(name)) continue;
      const before = text.slice(Math.max(0, index - 400), index);
      const isComment = /^\s*(?:\/\/|\/?\*)/.test(before.slice(before.lastIndexOf('\n') + 1));
      const isType = /\b(?:import|export) type [^'";=]*$/.test(before);
      if (!isComment && !isType) found.set(name, path);
    }
  for (const name of layerPackages(files, 'node')) found.delete(name);
  return found;
}

export const sdkNotice = (names: readonly string[], file: string, source: string): string =>
  `the build provides ${names.join(', ')}, as Lambda does, because ${file} uses the AWS SDK; to choose the version, declare it in ${source}`;
