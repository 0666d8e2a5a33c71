/**
 * Checks the tsconfig.json of TypeScript code, and finds the packages that the tsconfig.json extends. Those packages
 * are needed at run time.
 */
import { dirname, join } from 'node:path';
import { ancestorsOf, type BuildInputs } from '../../manifests/inputs.ts';
import { packageNameOf } from '../../runtimes/javascript/packages.ts';
import { configFilesAt, parseTsconfig } from '../../runtimes/javascript/tsconfig.ts';

export const isTypeScript = (path: string): boolean => /(?<!\.d)\.(?:[cm]?ts|tsx)$/.test(path);

/**
 * Follows the `extends` chain of the tsconfig.json for `file`. In the result, `packages` maps each extended package to
 * the file that extends it, and `files` lists the bundle's files in the chain.
 */
export async function readTsconfigBases(inputs: BuildInputs, file: string) {
  const packages = new Map<string, string>();
  const nearest = await firstOf(
    inputs,
    ancestorsOf(file).map((directory) => join(directory, 'tsconfig.json')),
  );
  const files = new Set(nearest === undefined ? [] : [nearest]);
  for (const path of files) {
    const text = (await inputs.text(path)) ?? '';
    let references: string[] = [];
    try {
      const { bases, delegates } = parseTsconfig(text);
      references = [...bases, ...delegates.slice(0, 1).map((project) => `./${project}`)];
    } catch (error) {
      inputs.refuse(`cannot parse ${path}: ${(error as Error).message.split('\n')[0]}`);
    }
    for (const reference of references) {
      inputs.count(path);
      // Some projects give the path to a package instead of its name.
      const name = packageNameOf(reference.replace(/^[./]*node_modules\//, ''));
      const base =
        name === undefined && (await firstOf(inputs, configFilesAt(join(dirname(path), reference))));
      if (name !== undefined) packages.set(name, path);
      else if (base) files.add(base);
      else
        inputs.refuse(
          `${path} extends "${reference}", which is not in the bundle: deploy a directory that has both, and name the handler with --handler`,
        );
    }
  }
  return { packages, files };
}

async function firstOf(inputs: BuildInputs, paths: readonly string[]): Promise<string | undefined> {
  return (await inputs.existing('.', paths))[0];
}
