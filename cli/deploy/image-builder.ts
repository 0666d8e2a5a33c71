/** Builds a Dockerfile into an image archive with the user's docker, podman or buildah. */

import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { CliError, EXIT } from '../exit-codes.ts';
import { showProgress } from '../output.ts';

const PROBE_MS = 10_000;
/** The tools get a relative path, because buildah ends a path at its first colon. */
const ARCHIVE = 'image.tar';

/** In order of preference. Docker's format supports SHELL, and an OCI archive has compressed layers. */
const BUILDERS = {
  docker: { build: ['build'], save: (tag: string) => ['save', '--output', ARCHIVE, tag] },
  podman: {
    build: ['build', '--format', 'docker'],
    save: (tag: string) => ['save', '--quiet', '--format', 'oci-archive', '--output', ARCHIVE, tag],
  },
  buildah: {
    build: ['bud', '--format', 'docker', '--layers'],
    save: (tag: string) => ['push', '--quiet', tag, `oci-archive:${ARCHIVE}`],
  },
};
export type Builder = keyof typeof BUILDERS;

class BuildFailure extends CliError {
  /** Tells `--watch` that an edit may help. */
  readonly code = 'BUILD_FAILED';
}

/** Resolves with null if the tool works. `info` fails for a client whose engine is not running. */
const problemOf = (builder: Builder): Promise<string | null> =>
  new Promise((done) => {
    execFile(builder, ['info'], { timeout: PROBE_MS, killSignal: 'SIGKILL' }, (error, _stdout, stderr) => {
      if (error === null) return done(null);
      if (error.code === 'ENOENT') return done('not installed');
      if (error.killed) return done(`no response within ${PROBE_MS / 1000} s`);
      done(stderr.trim().split('\n', 1)[0] || `"${builder} info" failed (${error.code ?? error.signal})`);
    });
  });

/** Unlike `findBuilder`, this starts no program, so the builder's engine may not be running. */
export const hasBuilder = (searchPath = ''): boolean =>
  searchPath
    .split(delimiter)
    .some((directory) => Object.keys(BUILDERS).some((builder) => existsSync(join(directory, builder))));

export async function findBuilder(): Promise<Builder> {
  const problems: string[] = [];
  for (const builder of Object.keys(BUILDERS) as Builder[]) {
    const problem = await problemOf(builder).finally(showProgress(() => `checking ${builder}`));
    if (problem === null) return builder;
    problems.push(`${builder}: ${problem}`);
  }
  const remedy =
    'a Dockerfile needs docker, podman or buildah: install one, such as with "apt install buildah", or start its engine';
  throw new CliError(EXIT.USAGE, [remedy, ...problems].join('\n'));
}

/** buildah and podman read the value of `--file` as a line of CSV. */
const fileArgument = (builder: Builder, path: string): string =>
  builder !== 'docker' && /[",\n]/.test(path) ? `"${path.replaceAll('"', '""')}"` : path;

/** The tools run in another directory, and buildah cannot save an image if TMPDIR has a colon. */
function toolEnvironment(): NodeJS.ProcessEnv {
  const { TMPDIR, ...others } = process.env;
  return TMPDIR && !resolve(TMPDIR).includes(':') ? { ...others, TMPDIR: resolve(TMPDIR) } : others;
}

/** All output goes to standard error, because standard output is for the result of the deploy. */
async function run(builder: Builder, args: readonly string[], cwd?: string): Promise<void> {
  const child = spawn(builder, args, { cwd, env: toolEnvironment(), stdio: ['ignore', 2, 2] });
  const stop = (): void => void child.kill();
  process.once('exit', stop);
  const [status, signal] = await once(child, 'exit').finally(() => process.off('exit', stop));
  if (status === 0) return;
  const end = signal ?? `exit status ${status}`;
  throw new BuildFailure(EXIT.FAILED, `"${builder} ${args[0]}" ended with ${end}, so nothing was deployed`);
}

interface Build {
  readonly builder: Builder;
  readonly source: string;
  /** The directory that the builder reads: `source`, or a filtered copy. */
  readonly context: string;
  readonly dockerfile: string;
  /** Such as linux/amd64. @default the builder's own */
  readonly platform: string | undefined;
  /** Whether to run every step again. */
  readonly upgrade: boolean | undefined;
}

/** Returns the path of the archive, which is in `directory`. */
export async function buildImage(
  { builder, source, context, dockerfile, platform, upgrade }: Build,
  directory: string,
): Promise<string> {
  const { build, save } = BUILDERS[builder];
  const inputs = [
    ...(platform ? ['--platform', platform] : []),
    '--file',
    fileArgument(builder, resolve(dockerfile)),
  ];
  // Each build takes the tag from the previous one, whose image the tool can then prune.
  const tag = `localhost/fsched-deploy:${createHash('sha256')
    .update([...inputs, resolve(source)].join('\0'))
    .digest('hex')
    .slice(0, 12)}`;
  await run(builder, [
    ...build,
    ...(upgrade ? ['--no-cache'] : []),
    '--tag',
    tag,
    ...inputs,
    resolve(context),
  ]);
  await run(builder, save(tag), directory).finally(showProgress(() => 'saving the image'));
  return join(directory, ARCHIVE);
}
