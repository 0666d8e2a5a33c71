/** Syntax checks that do not run the code. */

const COMMONJS_PARAMETERS = ['exports', 'require', 'module', '__filename', '__dirname'];

/**
 * The key for the path of the last loaded file. It is a registered symbol, because the loader and the handler program
 * are separate bundles.
 */
const LAST_LOADED = Symbol.for('fsched.lastLoaded');

export function isCommonJs(source: string): boolean {
  try {
    process.getBuiltinModule('node:vm').compileFunction(source, COMMONJS_PARAMETERS);
    return true;
  } catch {
    return false;
  }
}

export function recordLoad(path: string): void {
  Reflect.set(process, LAST_LOADED, path);
}

/**
 * Adds the source position to a syntax error. For an ES module, Node itself reports the position only if the error
 * ends the process.
 */
export function locateSyntaxError(error: unknown): unknown {
  const path: string | undefined = Reflect.get(process, LAST_LOADED);
  if (!(error instanceof SyntaxError) || path === undefined || error.stack?.includes(path)) return error;
  const { stderr } = process
    .getBuiltinModule('node:child_process')
    .spawnSync(process.execPath, ['--input-type=module', '--check'], {
      input: process.getBuiltinModule('node:fs').readFileSync(path),
    });
  const [position = '', rest] = String(stderr).split(String(error));
  if (rest !== undefined) error.stack = position.replace('[stdin]', () => path) + error.stack;
  return error;
}
