/** Finds the installers of a node, and turns a build step into a sandbox command. */

import { access, constants, open, realpath } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import type { Runtime } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { DependencyError } from '../manifests/inputs.ts';
import { programPath } from '../runtimes/programs.ts';
import type { InstalledRuntime, InstalledRuntimes, SandboxCommand } from '../runtimes/types.ts';
import { addToolchainSettings, findCompiler, missingToolchain } from './command/toolchains.ts';
import { addMavenSettings } from './java/settings.ts';
import { type BuildJob, type BuildRequest, homeOf, SETTINGS_VARIABLE } from './job.ts';
import { addNpmSettings } from './npm/settings.ts';
import type { BuildRoutes } from './proxy/dialer.ts';
import { addPipSettings, addUvSettings } from './python/settings.ts';
import { OperatorSettings } from './settings.ts';

export interface BuilderOptions {
  readonly searchPath: string;
  /** The environment of the daemon. Only registry, proxy and CA settings reach a build. */
  readonly env: NodeJS.ProcessEnv;
  readonly runtimes: InstalledRuntimes;
}

export interface Builder {
  /**
   * Builds the sandbox command for a build step, rereading the operator's configuration files each time. Never log the
   * command's variables, because they may hold credentials.
   */
  command(request: BuildRequest): Outcome<SandboxCommand & { readonly routes: BuildRoutes }, string>;
}

interface Tools {
  readonly uv: string | null;
  readonly maven: string | null;
  /** The path of npm-cli.js. */
  readonly npm: string | null;
  /** The installation prefix of the function's Node, if it has the headers for native addons. */
  readonly nodePrefix: string | null;
}

type Configure = (
  runtime: InstalledRuntime,
  tools: Tools,
  settings: OperatorSettings,
) => BuildJob['installer'];
const CONFIGURE: Readonly<Record<Runtime, Configure>> = {
  python: configurePython,
  node: configureNpm,
  java: configureMaven,
};

export async function openBuilder({ searchPath, env, runtimes }: BuilderOptions): Promise<Builder> {
  const tools = await findTools(searchPath, runtimes.node?.executable ?? process.execPath);
  const compiler = await findCompiler(searchPath, env.HOME);
  return {
    command({ step, entry, codeDirectory, workDirectory, isProxied = false, command, withheldFrom }) {
      const runtime = runtimes[step.runtime];
      if (runtime === undefined)
        return fail(`this node has no ${step.runtime} runtime: install it and restart the node`);
      if (runtime.platform !== step.platform)
        return fail(`the build is for ${step.platform}, but this node has ${runtime.platform}`);
      try {
        const settings = new OperatorSettings(
          env,
          homeOf(workDirectory),
          isProxied,
          withheldFrom === undefined,
        );
        const missing = command && missingToolchain(command.text, searchPath);
        if (missing)
          return fail(
            `the build command needs ${missing}, which is not on the PATH of this node: install it`,
          );
        const installers = command
          ? configureAll(runtimes, tools, settings)
          : { installer: CONFIGURE[step.runtime](runtime, tools, settings) };
        const { variables, files } = settings.forBuild();
        const job: BuildJob = {
          step,
          entry,
          codeDirectory,
          workDirectory,
          searchPath,
          ...installers,
          interpreter: runtime.executable,
          relay: isProxied ? programPath('relay-program.mjs') : null,
          ...(settings.hasWithheld && {
            advice: `this build did not get the node's registry credentials: if it needs them, use the project's own, or have the nodes started with --share-with ${withheldFrom}`,
          }),
        };
        const program = programPath('build-program.mjs');
        const needed = [
          process.execPath,
          program,
          compiler,
          job.relay ?? [],
          runtimes.node?.readOnly ?? [],
          runtime.readOnly ?? [],
          runtime.executable,
          command?.shell.readOnly ?? [],
        ].flat();
        return succeed({
          words: [process.execPath, program, JSON.stringify(job)],
          variables: {
            [SETTINGS_VARIABLE]: JSON.stringify({ variables, files, command }),
          },
          readOnly: [...new Set([...needed, ...settings.readOnly])],
          routes: { registries: [...settings.registries], upstream: settings.upstream },
        });
      } catch (error) {
        if (error instanceof DependencyError) return fail(error.message);
        throw error;
      }
    },
  };
}

/** Passes on the settings of every installed tool, because a build command may start any of them. */
function configureAll(
  { python, node = { executable: process.execPath, platform: '' } }: InstalledRuntimes,
  tools: Tools,
  settings: OperatorSettings,
): Pick<BuildJob, 'installer' | 'pythonInstaller'> {
  addToolchainSettings(settings);
  if (tools.maven !== null) addMavenSettings(settings, tools.maven);
  const pythonInstaller = python && configurePython(python, tools, settings);
  settings.readOnly.add(node.executable);
  const installer =
    tools.npm === null ? ({ name: 'npm', words: ['npm'] } as const) : configureNpm(node, tools, settings);
  return { installer, pythonInstaller };
}

function configurePython(
  { executable }: InstalledRuntime,
  { uv }: Tools,
  settings: OperatorSettings,
): BuildJob['installer'] {
  addPipSettings(settings, executable);
  if (uv === null) return { name: 'pip', words: [executable, '-I', '-m', 'pip'] };
  addUvSettings(settings);
  settings.readOnly.add(uv);
  return { name: 'uv', words: [uv] };
}

function configureNpm(
  { executable }: InstalledRuntime,
  { npm, nodePrefix }: Tools,
  settings: OperatorSettings,
): BuildJob['installer'] {
  if (npm === null)
    throw new DependencyError(
      'npm is not on the PATH of this node: install it, or deploy the function with its node_modules',
    );
  const directory = join(npm, '../..');
  addNpmSettings(settings, directory);
  settings.readOnly.add(directory);
  if (nodePrefix !== null) {
    // Point node-gyp at the local headers. Otherwise it tries to download them, and a registry mirror does not have
    // them.
    settings.variables.npm_package_config_node_gyp_nodedir = nodePrefix;
    settings.readOnly.add(join(nodePrefix, 'include/node'));
  }
  return { name: 'npm', words: [executable, npm] };
}

function configureMaven(
  _: InstalledRuntime,
  { maven }: Tools,
  settings: OperatorSettings,
): BuildJob['installer'] {
  if (maven === null)
    throw new DependencyError(
      "Maven is not on the PATH of this node, and it fetches AWS's Java runtime client: install it",
    );
  addMavenSettings(settings, maven);
  return { name: 'maven', words: [maven] };
}

/** Locates the build tools. Version manager shims are skipped, because they need the daemon's home directory. */
async function findTools(searchPath: string, node: string): Promise<Tools> {
  const directories = searchPath.split(':').filter(isAbsolute);
  const [maven, uv, npm, header] = await Promise.all([
    findFirst(
      directories.map((directory) => join(directory, 'mvn')),
      async (path) => path.endsWith('/bin/mvn'),
    ),
    findFirst(
      directories.map((directory) => join(directory, 'uv')),
      isUv,
    ),
    findFirst(
      [...directories, dirname(node)].map((directory) => join(directory, 'npm')),
      async (path) => path.endsWith('/bin/npm-cli.js'),
    ),
    realpath(join(node, '../../include/node/node.h')).catch(() => null),
  ]);
  return { maven, uv, npm, nodePrefix: header && join(header, '../../..') };
}

async function findFirst(
  candidates: readonly string[],
  accepts: (path: string) => Promise<boolean>,
): Promise<string | null> {
  for (const candidate of candidates) {
    const path = await realpath(candidate).catch(() => null);
    if (path !== null && (await accepts(path).catch(() => false))) return path;
  }
  return null;
}

async function isUv(path: string): Promise<boolean> {
  await access(path, constants.X_OK);
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(4));
  return path.endsWith('/uv') && buffer.toString('latin1') === '\x7fELF';
}
