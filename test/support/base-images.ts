/**
 * Stand-ins for the official images `node:20-slim` and `python:3.10-slim`, so that ordinary Dockerfiles build without a
 * container registry. Each is a minimal Debian with one of this machine's interpreters in `/usr/local`. The interpreter
 * must be able to run on that Debian's libraries.
 */
import { execFile, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, globSync, readFileSync } from 'node:fs';
import { cp, mkdtempDisposable } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { writeFiles } from './builders/directories.ts';
import { debianRoot, NO_MMDEBSTRAP } from './debian-root.ts';

const run = promisify(execFile);
const CERTIFICATES = 'usr/local/etc/registry-ca.pem';

interface BaseImage {
  readonly tag: string;
  /** Where the interpreter is installed on this machine, or undefined if it is not. */
  readonly prefix: string | undefined;
  /** The paths that are copied from the prefix. */
  readonly paths: readonly string[];
  /** Matches the paths below those that are not copied. */
  readonly leftOut?: RegExp;
  readonly packages: readonly string[];
  /** The installer's configuration, with the registry and the certificates that the environment names. */
  readonly settings: Record<string, string>;
  /** The Dockerfile's instructions after the files are in place. */
  readonly instructions: string;
}

/** Returns the first output of any program of this name on PATH or in the other directories. */
function firstOutput(
  name: string,
  args: readonly string[],
  others: readonly string[] = [],
): string | undefined {
  for (const directory of [...(process.env.PATH ?? '').split(delimiter), ...others]) {
    const { status, stdout } = spawnSync(join(directory, name), args, { encoding: 'utf8' });
    if (status === 0 && stdout.trim() !== '') return stdout.trim();
  }
  return undefined;
}

const lines = (...all: readonly (string | undefined)[]): string => `${all.filter(Boolean).join('\n')}\n`;

const certificates = (path: string | undefined): Record<string, string> =>
  path ? { [CERTIFICATES]: readFileSync(path, 'utf8') } : {};

export function nodeImage(): BaseImage {
  const script = `const prefix = path.resolve(process.execPath, '../..');
    if (process.version.startsWith('v20.') && fs.existsSync(prefix + '/lib/node_modules/npm')) console.log(prefix);`;
  const registry = process.env.npm_config_registry || process.env.NPM_CONFIG_REGISTRY;
  const authority = process.env.NODE_EXTRA_CA_CERTS || process.env.SSL_CERT_FILE;
  return {
    tag: 'node:20-slim',
    prefix: firstOutput('node', ['--eval', script]),
    paths: ['bin/node', 'lib/node_modules/npm'],
    packages: [],
    settings: {
      ...certificates(authority),
      'usr/local/etc/npmrc': lines(
        registry && `registry=${registry}`,
        authority && `cafile=/${CERTIFICATES}`,
      ),
      'usr/local/bin/docker-entrypoint.sh': lines(
        '#!/bin/sh',
        '[ -x "$(command -v -- "$1")" ] || set -- node "$@"',
        'exec "$@"',
      ),
    },
    instructions: `RUN useradd --uid 1000 --user-group --create-home --shell /bin/bash node \\
  && cd /usr/local/bin && chmod +x docker-entrypoint.sh \\
  && for name in npm npx; do ln -s ../lib/node_modules/npm/bin/$name-cli.js $name; done && npm --version
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["node"]`,
  };
}

export function pythonImage(): BaseImage {
  // A distribution's Python is passed over, because it is patched for /usr and may refuse pip.
  const script = 'import sys, ensurepip\nif sys.base_prefix != "/usr": print(sys.base_prefix)';
  const pyenv = process.env.PYENV_ROOT || join(homedir(), '.pyenv');
  const index = process.env.PIP_INDEX_URL;
  const authority = process.env.PIP_CERT || process.env.SSL_CERT_FILE;
  return {
    tag: 'python:3.10-slim',
    prefix: firstOutput('python3.10', ['-c', script], globSync(join(pyenv, 'versions/3.10.*/bin'))),
    paths: ['bin/python3.10', 'include/python3.10', 'lib/python3.10', 'lib/libpython3.10.so.1.0'],
    leftOut: /\/(?:__pycache__|EXTERNALLY-MANAGED|site-packages|test|[^/]+\.a)$/,
    packages: ['ca-certificates', 'netbase', 'libexpat1', 'libreadline8', 'libsqlite3-0'],
    settings: {
      ...certificates(authority),
      'etc/pip.conf': lines(
        '[global]',
        index && `index-url = ${index}`,
        authority && `cert = /${CERTIFICATES}`,
      ),
    },
    instructions: `ENV LANG=C.UTF-8
RUN ldconfig && cd /usr/local/bin && ln -s python3.10 python3 && ln -s python3 python \\
  && python -m ensurepip --default-pip && python -c 'import ctypes, sqlite3, ssl'
CMD ["python3"]`,
  };
}

/** Returns the reason to skip tests that need this image, or false if it can be made. */
export function whyNoImage({ tag, prefix }: BaseImage): string | false {
  if (NO_MMDEBSTRAP) return NO_MMDEBSTRAP;
  if (spawnSync('buildah', ['--version']).status !== 0) return 'it needs buildah';
  return prefix === undefined && `this machine has no interpreter for ${tag}`;
}

/** A buildah storage in a scratch directory. The user's own images are neither read nor changed. */
export class ImageStorage {
  /** With these variables, the CLI builds with buildah and in this storage. */
  readonly variables: NodeJS.ProcessEnv;
  readonly #directory: string;

  constructor(directory: string) {
    const at = (name: string) => join(directory, name);
    // The CLI prefers docker and podman, unless they fail.
    const failing = { 'bin/docker': '#!/bin/sh\nexit 1', 'bin/podman': '#!/bin/sh\nexit 1' };
    writeFiles(directory, {
      ...failing,
      'storage.conf': `[storage]\ndriver = "vfs"\ngraphroot = "${at('images')}"\nrunroot = "${at('run')}"\n`,
    });
    for (const tool of Object.keys(failing)) chmodSync(at(tool), 0o755);
    this.#directory = directory;
    this.variables = {
      PATH: `${at('bin')}${delimiter}${process.env.PATH}`,
      CONTAINERS_STORAGE_CONF: at('storage.conf'),
      // RUN then needs no OCI runtime, and uses the machine's network.
      BUILDAH_ISOLATION: 'chroot',
    };
  }

  /** Builds and tags the image. Call it only if `whyNoImage` returns false. */
  async add({
    tag,
    prefix = '',
    paths,
    leftOut,
    packages,
    settings,
    instructions,
  }: BaseImage): Promise<void> {
    await using context = await mkdtempDisposable(join(this.#directory, 'context-'));
    const files = join(context.path, 'files');
    await cp(await debianRoot(...packages), join(context.path, 'root.tar'));
    const filter = (source: string) => !leftOut?.test(relative(prefix, source));
    for (const path of paths.filter((each) => existsSync(join(prefix, each))))
      await cp(join(prefix, path), join(files, 'usr/local', path), {
        recursive: true,
        dereference: true,
        filter,
      });
    writeFiles(files, settings);
    writeFiles(context.path, {
      Dockerfile: lines(
        'FROM scratch',
        'ADD root.tar /',
        'COPY files /',
        'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
        instructions,
      ),
    });
    const env = { ...process.env, ...this.variables };
    await run('buildah', ['bud', '--format', 'docker', '--tag', tag, context.path], { env });
  }
}
