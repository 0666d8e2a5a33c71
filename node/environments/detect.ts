/** Finds what a function depends on. The master and the build program both use this, so they always agree. */
import type { Runtime } from '../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { BuildInputs, DependencyError } from './inputs.ts';
import { type NpmDeclaration, readNpmDeclaration } from './npm/declaration.ts';
import { type PythonDeclaration, readPythonDeclaration } from './python/declaration.ts';

export interface DependencyQuery {
  readonly runtime: Runtime;
  /** The handler or script file. */
  readonly entry: string;
}

/**
 * Returns null if nothing has to be installed. `manifest` is a SHA-256 hash of the declaration, its lock files and its
 * local packages. `source` is the file that declares them.
 */
export async function detectDependencies(
  files: BundleFiles,
  query: DependencyQuery,
): Promise<Outcome<{ manifest: string; source: string } | null, string>> {
  const inputs = new BuildInputs(files);
  try {
    const declaration = await readDeclaration(inputs, query);
    return succeed(declaration && { manifest: await inputs.digest(declaration), source: declaration.source });
  } catch (error) {
    if (error instanceof DependencyError) return fail(error.message);
    if (error instanceof RangeError) return fail('the dependency declaration is nested too deeply');
    throw error;
  }
}

/** @throws DependencyError */
export function readDeclaration(
  inputs: BuildInputs,
  { runtime, entry }: DependencyQuery,
): Promise<PythonDeclaration | NpmDeclaration | null> {
  return runtime === 'python' ? readPythonDeclaration(inputs, entry) : readNpmDeclaration(inputs, entry);
}
