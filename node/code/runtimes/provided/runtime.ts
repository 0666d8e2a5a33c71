/**
 * The runtime for clients of Lambda's Runtime API, such as a `bootstrap`. A bridge process serves that API to them.
 */
import { existsSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { LAYERS_DIRECTORY } from '../../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { isLegacy, lambdaVariables, libraryPath, protocolArguments } from '../command.ts';
import { PROGRAM_DIRECTORY } from '../programs.ts';
import type { HandlerOptions, HandlerRuntime, SandboxCommand } from '../types.ts';

const BRIDGE = join(PROGRAM_DIRECTORY, `lambda-bridge-${process.arch}`);

/** @param client the argument vector of the Runtime API client, whose first word is an absolute path */
export function bridgeCommand(
  options: HandlerOptions,
  client: readonly string[],
): Outcome<SandboxCommand, string> {
  const { handler, interpreter, environmentDirectory, isNetworkShared } = options;
  const { memoryBytes } = options.function;
  if (!existsSync(BRIDGE))
    return fail(
      `this node cannot serve Lambda's Runtime API because ${BRIDGE} is missing; install a release package, or build fsched with a C compiler`,
    );
  const script = interpreter?.language.scriptCommand(interpreter.installed, options);
  const searchPath =
    interpreter === null || environmentDirectory === null
      ? null
      : [
          ...(script?.variables.PATH === undefined ? [] : [script.variables.PATH]),
          join(environmentDirectory, interpreter.language.packageCommands),
          dirname(interpreter.installed.executable),
        ];
  const network = isNetworkShared ? 'shared' : 'private';
  return succeed({
    words: [BRIDGE, ...protocolArguments(options), network, ...client],
    variables: {
      ...script?.variables,
      ...(searchPath !== null && { PATH: searchPath.join(delimiter) }),
      ...lambdaVariables(options),
      // Unlike other handlers, a bootstrap has this variable at every revision.
      LD_LIBRARY_PATH: libraryPath(options),
      _HANDLER: handler.name,
      // Tell Go's garbage collector the memory limit, because it does not read the cgroup's limit.
      ...(memoryBytes !== null &&
        !isLegacy(options) && { GOMEMLIMIT: String(Math.floor(0.9 * memoryBytes)) }),
    },
    readOnly: script?.readOnly ?? [PROGRAM_DIRECTORY],
  });
}

export const provided: HandlerRuntime = {
  command: './bootstrap',
  handlerCommand(options) {
    const { codeDirectory, layers, handler } = options;
    const isInLayer = layers !== undefined && dirname(handler.file) === LAYERS_DIRECTORY;
    return bridgeCommand(options, [
      join(isInLayer ? layers.directory : codeDirectory, basename(handler.file)),
    ]);
  },
};
