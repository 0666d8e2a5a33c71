/** The Node runtime. The default interpreter is one of fsched's own, and others come from PATH, nvm and fnm. */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { LATEST_REVISION, revisionHas } from '../../../../protocols/schema/runtime-revision.ts';
import { excludesVersion } from '../../../base/lib/version-range.ts';
import { isSystemPath } from '../../../base/os/installation.ts';
import { interpreterCommand, isLegacy, NODE_HEADER_LIMIT, shimCommand } from '../command.ts';
import {
  executablesAmong,
  lastLineOf,
  listVersions,
  machinePlatform,
  managerDirectory,
  pathDirectories,
} from '../discovery.ts';
import { programPath } from '../programs.ts';
import type { Language, SearchPlaces } from '../types.ts';
import { outlineNode } from './outline.ts';

const RELEASE = /^v(\d+)\.\d+\.\d+$/;
/** The Node versions that have process.getBuiltinModule, which fsched's programs use. */
const SUPPORTED = '>=20.16,!=21.*,!=22.0.*,!=22.1.*,!=22.2.*';

async function candidates(places: SearchPlaces): Promise<readonly string[]> {
  const nvm = managerDirectory(places, 'NVM_DIR', '.nvm');
  const fnm = managerDirectory(places, 'FNM_DIR', '.local/share/fnm');
  const [ofNvm, ofFnm] = await Promise.all([
    listVersions(nvm && join(nvm, 'versions/node'), RELEASE),
    listVersions(fnm && join(fnm, 'node-versions'), RELEASE),
  ]);
  const others = await executablesAmong([
    ...pathDirectories(places)
      .filter((directory) => !directory.endsWith('/shims'))
      .map((directory) => join(directory, 'node')),
    ...ofNvm.map((prefix) => join(prefix, 'bin/node')),
    ...ofFnm.map((prefix) => join(prefix, 'installation/bin/node')),
  ]);
  return [process.execPath, ...others];
}

/** The memory that a Node process needs besides its heap. */
const OVERHEAD_MIB = 32;

/**
 * V8 sizes its heap for the machine, and would not collect garbage before the process is killed at its limit. The heap
 * limits go first in NODE_OPTIONS, so that the function's own options override them.
 */
function heapVariables(memoryBytes: number | null): Record<string, string> {
  if (memoryBytes === null) return {};
  const limit = Math.floor(memoryBytes / 1024 ** 2);
  // The young generation takes up to three semi-spaces.
  const semiSpace = Math.min(64, Math.max(1, Math.floor(limit / 64)));
  const oldSpace = Math.max(16, limit - 3 * semiSpace - OVERHEAD_MIB);
  return { NODE_OPTIONS: `--max-semi-space-size=${semiSpace} --max-old-space-size=${oldSpace}` };
}

export const javascript: Language = {
  title: 'Node',
  installAdvice: (version) =>
    `run "nvm install ${version}" as the daemon's user, or put it on the daemon's PATH`,
  // Compiling TypeScript needs module.registerHooks, which the default Node always has.
  versionRules: async (_files, entry, hasSetting) =>
    succeed(
      hasSetting && /\.[cm]?tsx?$/.test(entry)
        ? [{ versions: '>=22.15', source: `TypeScript in ${entry}` }]
        : [],
    ),
  command: 'node',
  programNames: ['node'],
  packageCommands: 'node_modules/.bin',
  source: { extensions: ['.js', '.mjs', '.cjs', '.ts', '.mts', '.cts'], outline: outlineNode },
  compiler: ['--expose-internals', '--experimental-import-meta-resolve', programPath('compiler-program.cjs')],
  candidates,

  async probe(path, { searchPath }) {
    const isOwn = path === process.execPath;
    const release = isOwn ? process.version : await lastLineOf(path, ['--version'], searchPath);
    const [, version, major] = /^v((\d+)\.\d+\.\d+)/.exec(release ?? '') ?? [];
    if (version === undefined || excludesVersion(SUPPORTED, version)) return null;
    const executable = isOwn ? path : await realpath(path).catch(() => path);
    // A distribution may link Node against libraries in its own prefix.
    const readOnly = isOwn
      ? []
      : [join(executable, '../../lib')].filter((each) => !isSystemPath(each) && existsSync(each));
    return {
      runtime: 'node',
      executable,
      version,
      platform: `node-${major}-${await machinePlatform()}`,
      readOnly,
    };
  },

  // Worker threads and forked processes inherit --require.
  scriptCommand(installed, code) {
    const { codeDirectory, environmentDirectory, layers, revision = LATEST_REVISION } = code;
    const packages = [
      ...(environmentDirectory === null ? [] : [join(environmentDirectory, 'node_modules')]),
      ...(layers?.packages ?? []),
      // A layer is outside the code, so it would not find the function's vendored packages.
      ...(layers && revisionHas(revision, 'layerFallbacks') ? [join(codeDirectory, 'node_modules')] : []),
    ];
    return interpreterCommand(installed, code, ['--require', programPath('loader-program.cjs')], {
      ...(packages.length > 0 && { NODE_PATH: packages.join(delimiter) }),
    });
  },

  serverVariables: (memoryBytes) => ({
    NODE_OPTIONS: [
      NODE_HEADER_LIMIT,
      `--require ${JSON.stringify(programPath('loader-program.cjs'))}`,
      ...Object.values(heapVariables(memoryBytes)),
    ].join(' '),
  }),

  handlerCommand: (options) =>
    shimCommand(
      options,
      [programPath('handler-program.cjs')],
      isLegacy(options) ? {} : heapVariables(options.function.memoryBytes),
    ),
};
