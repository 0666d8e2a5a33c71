/** Works out what a build command needs. The file to start may not exist yet, so nothing here depends on it. */

import { siteDirectoryOf } from '../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LANGUAGE_IDS, parseRuntimeName, type Runtime } from '../../../protocols/schema/runtime-version.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { detectDependencies } from '../../code/environments/detect.ts';
import { detectServer } from '../../code/runtimes/http/detect.ts';
import { functionNameOf } from '../inputs/submission.ts';
import { findFetch } from './find-start.ts';
import { type Inspection, type InspectOptions, inspectBundle } from './inspect-bundle.ts';
import { checkSettings } from './read-config.ts';
import { chooseRuntime } from './runtime-choice.ts';

/**
 * Returns the future version without a handler, and the interpreter that the build gets. `declared` has only Python
 * dependencies, because the build itself installs Node packages, including those for development.
 */
export async function inspectSource(
  files: BundleFiles,
  fileName: string,
  config: FunctionConfig,
  options: InspectOptions,
): Promise<Outcome<Inspection & { readonly runtime: Runtime }, string>> {
  // Refuse contradictory settings now, and not after minutes of building.
  const server = await (config.fetch === undefined
    ? detectServer(files, config)
    : findFetch(files, config, config.fetch, true));
  if (!server.ok) return server;
  const parts = checkSettings(config, null);
  if (!parts.ok) return parts;
  const given = LANGUAGE_IDS.find((id) => config.runtime && id === parseRuntimeName(config.runtime).runtime);
  const named = given ?? (config.fetch === undefined ? undefined : 'node');
  const early = await inspectBundle(files, fileName, config, { ...options, ignoresConfigFile: true });
  // A static site has no dependencies, but its generator may.
  const found = early.ok && siteDirectoryOf(config) === undefined ? early.value : null;
  const entry = found?.fields.entry ?? server.value?.handler?.file ?? fileName;
  const python = await findPythonDependencies(files, entry, found, named);
  if (!python.ok) return python;
  const declared = python.value?.isOnlySdk ? null : python.value;
  const isPython =
    declared !== null ||
    [found?.handler?.runtime, found?.handler?.language, found?.runtimeChoice?.requirement.runtime].includes(
      'python',
    );
  const runtime = named ?? (isPython ? 'python' : 'node');
  // The rules for a Node handler depend on the file to start.
  const program = { entry: runtime === 'node' ? '' : entry, language: runtime, handler: null, declared };
  const choice = await chooseRuntime(files, program, named && config.runtime);
  if (!choice.ok) return choice;
  const fields = {
    name: config.name ?? functionNameOf(fileName),
    command: config.build ?? null,
    entry,
    ...parts.value,
  };
  // The requirement makes the node prepare a virtual environment, also for a project without dependencies.
  const runtimeChoice = choice.value ?? { requirement: { runtime, versions: '' }, rules: [] };
  return succeed({ fields, handler: null, runtimeChoice, declared, runtime });
}

async function findPythonDependencies(
  files: BundleFiles,
  entry: string,
  found: Inspection | null,
  named: Runtime | undefined,
): Promise<Outcome<Inspection['declared'], string>> {
  if (found !== null) return succeed(found.declared?.runtime === 'python' ? found.declared : null);
  if ((named ?? 'python') !== 'python') return succeed(null);
  const declared = await detectDependencies(files, { runtime: 'python', entry });
  return declared.ok ? succeed(declared.value && { runtime: 'python', ...declared.value }) : declared;
}
