/** The Python runtime. It finds Python 3.8 and newer in PATH, and among the versions that uv and pyenv manage. */
import { delimiter, join } from 'node:path';
import { LATEST_REVISION, revisionHas } from '../../../../protocols/schema/runtime-revision.ts';
import { interpreterCommand, shimCommand } from '../command.ts';
import {
  executablesAmong,
  lastLineOf,
  listVersions,
  managerDirectory,
  pathDirectories,
} from '../discovery.ts';
import { PROGRAM_DIRECTORY, programPath } from '../programs.ts';
import type { Code, Language, SearchPlaces } from '../types.ts';
import { outlinePython } from './outline.ts';
import { versionRules } from './version-rules.ts';
import { FALLBACK_DIRECTORY } from './virtual-environment.ts';

const PACKAGE_COMMANDS = 'site-packages/bin';
const SUPPORTED = String.raw`3\.(?:[89]|[1-9]\d)`;

async function candidates(places: SearchPlaces): Promise<readonly string[]> {
  const directories = pathDirectories(places);
  const uvData = managerDirectory(places, 'XDG_DATA_HOME', '.local/share');
  const uv = places.environment.UV_PYTHON_INSTALL_DIR || (uvData && join(uvData, 'uv/python'));
  const pyenv = managerDirectory(places, 'PYENV_ROOT', '.pyenv');
  // A version manager installs a slow shim for every Python version, and only the shim of its selected version works.
  const versioned = directories
    .filter((directory) => !directory.endsWith('/shims'))
    .map((directory) => listVersions(directory, new RegExp(`^python${SUPPORTED}$`)));
  const prefixes = await Promise.all([
    listVersions(uv, new RegExp(String.raw`^cpython-${SUPPORTED}\.\d+-`)),
    listVersions(pyenv && join(pyenv, 'versions'), new RegExp(String.raw`^${SUPPORTED}\.\d+$`)),
  ]);
  return executablesAmong([
    ...directories.map((directory) => join(directory, 'python3')),
    ...(await Promise.all(versioned)).flat(),
    ...prefixes.flat().map((prefix) => join(prefix, 'bin/python3')),
  ]);
}

/** The variables with which the function's processes find its dependencies. */
function activation({
  environmentDirectory,
  virtualEnvironment,
  revision = LATEST_REVISION,
}: Code): Record<string, string> {
  // Before runtime revision 3, Python finds sitecustomize.py in this directory, and that script adds the dependencies.
  if (virtualEnvironment === undefined)
    return environmentDirectory === null ? {} : { PYTHONPATH: PROGRAM_DIRECTORY };
  const commands = environmentDirectory === null ? [] : [join(environmentDirectory, PACKAGE_COMMANDS)];
  return {
    VIRTUAL_ENV: virtualEnvironment,
    PATH: [join(virtualEnvironment, 'bin'), ...commands].join(delimiter),
    ...(revisionHas(revision, 'pythonFallbacks') && {
      PYTHONPATH: join(virtualEnvironment, FALLBACK_DIRECTORY),
    }),
  };
}

export const python: Language = {
  title: 'Python',
  installAdvice: (version) => `run "uv python install ${version}" as the daemon's user`,
  versionRules,
  command: 'python3',
  programNames: ['python3', 'python'],
  packageCommands: PACKAGE_COMMANDS,
  source: { extensions: ['.py'], outline: outlinePython },
  // -S keeps .pth files from running.
  compiler: ['-BES', programPath('fsched_compiler.py')],
  candidates,

  async probe(path, { searchPath }) {
    const line = await lastLineOf(path, ['-I', programPath('fsched_probe.py')], searchPath);
    const [executable, platform, version, uncompiledLibrary, ...readOnly] = line?.split('\0') ?? [];
    if (executable === undefined || platform === undefined || version === undefined) return null;
    return {
      runtime: 'python',
      executable,
      platform,
      version,
      readOnly,
      ...(uncompiledLibrary && { uncompiledLibrary }),
    };
  },

  scriptCommand(installed, code) {
    const { words, ...command } = interpreterCommand(installed, code, ['-s'], {
      PYTHONDONTWRITEBYTECODE: '1',
      ...activation(code),
    });
    const [executable, ...flags] = words;
    const { virtualEnvironment } = code;
    return {
      ...command,
      words: [virtualEnvironment ? join(virtualEnvironment, 'bin/python3') : executable, ...flags],
    };
  },

  serverVariables: () => ({ PYTHONUNBUFFERED: '1', PYTHONNOUSERSITE: '1' }),

  // -u disables buffering, so a killed process loses no logs. -S skips the node's site-packages and their .pth files,
  // which a virtual environment does by itself.
  handlerCommand: (options) =>
    shimCommand(options, [
      options.environmentDirectory === null || options.virtualEnvironment !== undefined ? '-u' : '-uS',
      programPath('fsched_handler.py'),
    ]),
};
