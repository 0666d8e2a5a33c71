/** Finds what a function depends on. The master and the build program both use this, so they always agree. */
import type { Runtime } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { BuildInputs, DependencyError } from '../manifests/inputs.ts';
import { type PythonDeclaration, readPythonDeclaration } from '../manifests/python/declaration.ts';
import { type JavaDeclaration, readJavaDeclaration } from './java/declaration.ts';
import { type NpmDeclaration, readNpmDeclaration } from './npm/declaration.ts';

export interface DependencyQuery {
  readonly runtime: Runtime;
  /** The handler or script file. */
  readonly entry: string;
}

export interface DetectedDependencies {
  /** A SHA-256 hash of the declaration, its lock files and its local packages. */
  readonly manifest: string;
  /** The file that declares the dependencies. */
  readonly source: string;
  /** The interpreter versions that the declaration allows, as a PEP 440 specifier. */
  readonly versions?: string | undefined;
  /** Warnings about each file that is not used and each package that is added. */
  readonly warnings: readonly string[];
  /**
   * Whether the only dependency is an undeclared AWS SDK. The function may work without the SDK, so a failed build
   * need not stop the deployment.
   */
  readonly isOnlySdk: boolean;
}

/** Finds a function's dependencies. Returns null if nothing has to be installed. */
export async function detectDependencies(
  files: BundleFiles,
  query: DependencyQuery,
): Promise<Outcome<DetectedDependencies | null, string>> {
  const inputs = new BuildInputs(files);
  try {
    const declaration = await readDeclaration(inputs, query);
    const [refusal] = inputs.refusals;
    if (refusal !== undefined) return fail(refusal);
    if (declaration === null) return succeed(null);
    const { source, isOnlySdk } = declaration;
    return succeed({
      manifest: await inputs.digest(declaration),
      source,
      versions: declaration.runtime === 'python' ? declaration.requiresPython : undefined,
      isOnlySdk,
      warnings: [...inputs.warnings],
    });
  } catch (error) {
    if (error instanceof DependencyError) return fail(inputs.refusals[0] ?? error.message);
    if (error instanceof RangeError) return fail('the dependency declaration is nested too deeply');
    throw error;
  }
}

export type Declaration = PythonDeclaration | NpmDeclaration | JavaDeclaration;

const READERS: Readonly<
  Record<Runtime, (inputs: BuildInputs, entry: string) => Promise<Declaration | null>>
> = {
  python: readPythonDeclaration,
  node: readNpmDeclaration,
  java: readJavaDeclaration,
};

/** Reads the function's dependency declaration. Throws `DependencyError` if it is invalid. */
export const readDeclaration = (
  inputs: BuildInputs,
  { runtime, entry }: DependencyQuery,
): Promise<Declaration | null> => READERS[runtime](inputs, entry);
