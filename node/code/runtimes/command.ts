/** The arguments and variables that all runtimes share. */
import { totalmem } from 'node:os';
import { delimiter, join } from 'node:path';
import { MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LATEST_REVISION, revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import { PROGRAM_DIRECTORY } from './programs.ts';
import { CALLS_DESCRIPTOR, RESPONSES_DESCRIPTOR } from './protocol.ts';
import type { Code, HandlerOptions, InstalledRuntime, SandboxCommand } from './types.ts';

/** Whether the function has runtime revision 1, from before handlers followed Lambda's conventions. */
export const isLegacy = ({ revision = LATEST_REVISION }: Pick<Code, 'revision'>): boolean =>
  !revisionHas(revision, 'lambdaConventions');

/**
 * Builds the command for an interpreter that can read fsched's programs and knows where the code and its dependencies
 * are.
 */
export function interpreterCommand(
  { executable, readOnly = [] }: InstalledRuntime,
  code: Code,
  flags: readonly string[],
  variables: Readonly<Record<string, string>>,
): SandboxCommand {
  const { codeDirectory, environmentDirectory, layers } = code;
  return {
    words: [executable, ...flags],
    variables: {
      FSCHED_CODE_DIR: codeDirectory,
      ...(environmentDirectory !== null && { FSCHED_DEPENDENCIES_DIR: environmentDirectory }),
      ...(layers !== undefined && { FSCHED_LAYERS_DIR: layers.directory }),
      ...(isLegacy(code) && { FSCHED_LEGACY_RUNTIME: '1' }),
      ...variables,
    },
    readOnly: [PROGRAM_DIRECTORY, ...readOnly, executable],
  };
}

/**
 * Builds the command for a handler's interpreter. `shim` lists interpreter options, then the fsched program that loads
 * the handler.
 */
export function shimCommand(
  options: HandlerOptions,
  shim: readonly string[],
  shimVariables: Readonly<Record<string, string>> = {},
): Outcome<SandboxCommand, string> {
  const { handler, interpreter } = options;
  if (interpreter === null) return fail(`a ${handler.runtime} handler needs an interpreter`);
  const { words, variables, readOnly } = interpreter.language.scriptCommand(interpreter.installed, options);
  return succeed({
    words: [...words, ...shim, ...protocolArguments(options)],
    variables: {
      ...variables,
      ...shimVariables,
      FSCHED_HANDLER_FILE: handler.file,
      FSCHED_HANDLER_NAME: handler.name,
      _HANDLER: `${handler.file.replace(/\.\w+$/, '')}.${handler.name}`,
      ...lambdaVariables(options),
    },
    readOnly,
  });
}

/**
 * Returns the arguments that every runtime takes: CALLS (a file descriptor), RESPONSES (a file descriptor or an
 * absolute path) and MAX_VALUE_BYTES.
 */
export function protocolArguments({ responsePath }: Pick<HandlerOptions, 'responsePath'>): string[] {
  const channel = responsePath === null ? [CALLS_DESCRIPTOR, RESPONSES_DESCRIPTOR] : [0, responsePath];
  return [...channel, MAX_VALUE_BYTES].map(String);
}

export const libraryPath = ({ codeDirectory }: Pick<Code, 'codeDirectory'>): string =>
  [codeDirectory, join(codeDirectory, 'lib')].join(delimiter);

export function lambdaVariables(
  options: Pick<HandlerOptions, 'function' | 'codeDirectory' | 'revision'>,
): Record<string, string> {
  const { name, version, memoryBytes } = options.function;
  return {
    FSCHED_FUNCTION_ARN: `arn:aws:lambda:local:000000000000:function:${name}`,
    LAMBDA_TASK_ROOT: options.codeDirectory,
    LAMBDA_RUNTIME_DIR: PROGRAM_DIRECTORY,
    ...(!isLegacy(options) && { LD_LIBRARY_PATH: libraryPath(options), TZ: ':UTC' }),
    AWS_LAMBDA_FUNCTION_NAME: name,
    AWS_LAMBDA_FUNCTION_VERSION: String(version),
    AWS_LAMBDA_FUNCTION_MEMORY_SIZE: String(Math.ceil((memoryBytes ?? totalmem()) / 1024 ** 2)),
    AWS_LAMBDA_INITIALIZATION_TYPE: 'on-demand',
    AWS_LAMBDA_LOG_GROUP_NAME: `/aws/lambda/${name}`,
    AWS_LAMBDA_LOG_STREAM_NAME: `${name}/${version}`,
  };
}

/** A client's headers may already fill Node's default of 16 KiB, and the node adds an authorizer's claims or context. */
export const NODE_HEADER_LIMIT = '--max-http-header-size=131072';
