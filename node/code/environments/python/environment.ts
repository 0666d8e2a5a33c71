/**
 * Builds the environment of a Python function from its declared packages and the AWS SDK that fsched provides. As on
 * Lambda, the SDK is resolved separately, so it never changes the versions of the function's packages. If both include
 * a package, the function's copy takes precedence.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DependencyError, isTable, listOf, type Table } from '../../manifests/inputs.ts';
import type { PythonDeclaration } from '../../manifests/python/declaration.ts';
import { normalizeName } from '../../manifests/python/specifiers.ts';
import { scratchOf } from '../job.ts';
import { type Installer, type Workspace, warn } from '../workspace.ts';
import { PythonInstaller } from './install.ts';
import { finishSitePackages, NODE_PACKAGES_FILE } from './site-packages.ts';

/**
 * A function that declares no dependencies can import the node's own packages. This line of Python keeps those
 * packages visible when fsched provides the AWS SDK.
 */
const NODE_PACKAGES = 'import site; any(map(site.addsitedir, site.getsitepackages()))\n';

export function pythonInstaller(declaration: PythonDeclaration, workspace: Workspace): Installer {
  const { sdk, ofLayers = [], isOnlySdk, uv, ...rest } = declaration;
  const target = join(workspace.environment, 'site-packages');
  const side = join(scratchOf(workspace.job.workDirectory), 'sdk');
  const own = isOnlySdk ? null : new PythonInstaller(declaration, workspace, target);
  const sdkInstaller = (lock: Table): Installer => {
    // Each boto3 release needs the botocore release with the same version number.
    const constraints = listOf(lock.versions)
      .flatMap((pin) => /^botocore==(1\.(?:3[3-9]|[4-9]\d|\d{3}).*)/.exec(String(pin))?.[1] ?? [])
      .map((version) => `boto3<=${version}`);
    const variants = { '': { packages: [sdk ?? ''], constraints, options: [], sources: {} } };
    return new PythonInstaller({ ...rest, variants, isOnlySdk: true }, workspace, side);
  };
  return {
    resolve(): Table {
      const lock = own?.resolve() ?? {};
      if (sdk === undefined || listOf(lock.versions).some((pin) => String(pin).startsWith(`${sdk}==`)))
        return lock;
      try {
        return { ...lock, sdk: sdkInstaller(lock).resolve() };
      } catch (error) {
        if (isOnlySdk || !(error instanceof DependencyError)) throw error;
        warn(`${sdk} could not be provided (${error.message}): declare it, or deploy again with --upgrade`);
        return lock;
      }
    },
    install(lock: Table): void {
      own?.install(lock);
      if (sdk !== undefined && isTable(lock.sdk)) {
        sdkInstaller(lock).install(lock.sdk);
        moveMissing(side, target, ofLayers);
      }
      if (isOnlySdk) writeFileSync(join(target, NODE_PACKAGES_FILE), NODE_PACKAGES);
      finishSitePackages(target, workspace);
    },
  };
}

function moveMissing(from: string, to: string, ofLayers: readonly string[]): void {
  mkdirSync(to, { recursive: true });
  const distributionOf = (name: string) =>
    name.endsWith('.dist-info') && normalizeName(name.split('-')[0] ?? '');
  const installed = new Set([...readdirSync(to), ...ofLayers].map(distributionOf).filter(Boolean));
  for (const name of readdirSync(from))
    if (!existsSync(join(to, name)) && !ofLayers.includes(name) && !installed.has(distributionOf(name)))
      renameSync(join(from, name), join(to, name));
}
