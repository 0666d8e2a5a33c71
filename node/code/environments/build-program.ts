/**
 * Runs one build step in a sandbox. `resolve` writes the lock; `install` reads it and writes the environment; `build`
 * runs the function's build command and writes its code.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ENVIRONMENT_FILE, LOCK_FILE } from '../../../protocols/schema/function.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';
import { openBundleFiles } from '../bundle/files.ts';
import { writeTar } from '../bundle/write-tar.ts';
import { BuildInputs, DependencyError, parseTable, tableAt } from '../manifests/inputs.ts';
import { runBuildCommand } from './command/build.ts';
import { type Declaration, readDeclaration } from './detect.ts';
import { javaInstaller } from './java/install.ts';
import { type BuildJob, type InstallerSettings, SETTINGS_VARIABLE } from './job.ts';
import { nodeInstaller } from './npm/install.ts';
import { withRelay } from './proxy/relay.ts';
import { pythonInstaller } from './python/environment.ts';
import { type Installer, Workspace } from './workspace.ts';

const LOCK_FORMAT = 1;

function installerOf(declaration: Declaration, workspace: Workspace): Installer {
  switch (declaration.runtime) {
    case 'python':
      return pythonInstaller(declaration, workspace);
    case 'node':
      return nodeInstaller(declaration, workspace);
    case 'java':
      return javaInstaller(declaration, workspace);
  }
}

async function build(job: BuildJob, settings: InstallerSettings): Promise<void> {
  if (settings.command !== undefined) return runBuildCommand(job, settings, settings.command);
  const { runtime, stage } = job.step;
  const inputs = new BuildInputs(await openBundleFiles(job.codeDirectory));
  const declaration = await readDeclaration(inputs, { runtime, entry: job.entry });
  if (declaration === null) throw new DependencyError(`${job.entry} declares none`);
  const tool = declaration.runtime === 'node' ? declaration.manager : job.installer;
  console.error(
    `${stage === 'resolve' ? 'Resolving' : 'Installing'} ${declaration.source} with ${tool.name}`,
  );
  const workspace = new Workspace(job, settings, declaration.directory);
  workspace.stage(inputs);
  const installer = installerOf(declaration, workspace);
  const lockFile = join(job.workDirectory, LOCK_FILE);
  if (stage === 'resolve') {
    // The hash of the lock file identifies the dependency environment. The `manifest` digest makes that hash cover
    // options and local packages too.
    const lock = {
      format: LOCK_FORMAT,
      runtime,
      manifest: await inputs.digest(declaration),
      resolved: installer.resolve(),
    };
    writeFileSync(lockFile, `${JSON.stringify(lock, null, 2)}\n`);
    return;
  }
  const lock = parseTable(LOCK_FILE, readFileSync(lockFile, 'utf8'), JSON.parse);
  if (lock.format !== LOCK_FORMAT)
    throw new DependencyError(
      `${LOCK_FILE} has format ${lock.format}, but this node reads format ${LOCK_FORMAT}: upgrade the node`,
    );
  installer.install(tableAt(lock, 'resolved'));
  const { files, bytes } = await writeTar(workspace.environment, join(job.workDirectory, ENVIRONMENT_FILE), {
    gzipLevel: 1,
    // Exclude node_gyp_bins, where node-gyp leaves a link to this machine's Python interpreter.
    excludes: (path) => path.endsWith('/node_gyp_bins'),
  });
  console.error(`Packed ${plural(files, 'file')}, ${formatBytes(bytes)}`);
}

const job: BuildJob = JSON.parse(process.argv[2] ?? '');
const settings: InstallerSettings = JSON.parse(process.env[SETTINGS_VARIABLE] ?? '');
delete process.env[SETTINGS_VARIABLE];
try {
  await (job.relay === null ? build(job, settings) : withRelay(job.relay, () => build(job, settings)));
} catch (error) {
  console.error(
    `cannot ${job.step.stage} the ${settings.command ? 'code' : 'dependencies'}: ${(error as Error).message}`,
  );
  if (job.advice !== undefined) console.error(job.advice);
  process.exitCode = 1;
}
