/** Package conventions that the module loader and the dependency build share. */

/** The environment's directory for the installed copy of a workspace. Paths inside it match those in the bundle. */
export const WORKSPACE_MIRROR = 'node_modules/.workspace';

/** Returns the package that an import names, or undefined for a relative, absolute or `#` import. */
export const packageNameOf = (specifier: string): string | undefined =>
  /^(@[^/]+\/)?[^./#][^/]*/.exec(specifier)?.[0];
