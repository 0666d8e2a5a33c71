/** The runtime for web servers. A bridge process starts the server, finds its port and posts events to it. */

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { FetchPlan } from '../../../../protocols/schema/fetch.ts';
import { DEFAULT_GRACE_MS, type Handler } from '../../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { LATEST_REVISION, revisionHas } from '../../../../protocols/schema/runtime-revision.ts';
import { NODE_HEADER_LIMIT, protocolArguments } from '../command.ts';
import { LAUNCHER, PROGRAM_DIRECTORY, programPath } from '../programs.ts';
import type { Code, HandlerOptions, HandlerRuntime, Interpreter, SandboxCommand } from '../types.ts';

const BRIDGE = join(PROGRAM_DIRECTORY, `server-bridge-${process.arch}`);
/** The default PORT without network access. Must match PRIVATE_PORT in port.c. */
export const PRIVATE_PORT = 8080;
/** The default PORT with network access. It hides the node's port of that number, so it is not a common one. */
export const PRIVATE_PORT_ON_NODE = 20_000;
/** V8 would size the young generation for the machine, and not for the function's memory limit. */
const SMALL_HEAP = '--max-semi-space-size=4';

const hasConventions = ({ revision = LATEST_REVISION }: Pick<Code, 'revision'>): boolean =>
  revisionHas(revision, 'platformConventions');

export const serverVariables = ({
  name,
  version,
  memoryBytes,
}: HandlerOptions['function']): SandboxCommand['variables'] => ({
  // Many servers take their address from HOST, and would otherwise listen on all addresses of the node.
  HOST: '127.0.0.1',
  // Knative's and Cloud Run's names for the function and its version.
  K_SERVICE: name,
  K_CONFIGURATION: name,
  K_REVISION: `${name}-${version}`,
  // Tell Go's garbage collector the memory limit, because it does not read the cgroup's limit.
  ...(memoryBytes !== null && { GOMEMLIMIT: String(Math.floor(0.9 * memoryBytes)) }),
  // Disable gunicorn's timeout. Otherwise gunicorn would treat a frozen process as hung, and kill it during the
  // next call.
  GUNICORN_CMD_ARGS: '--timeout 0',
  NODE_OPTIONS: NODE_HEADER_LIMIT,
});

/** @param server the server's argument vector; the first word is looked up in the PATH of the process */
export function serverCommand(
  options: HandlerOptions,
  server: readonly string[],
): Outcome<SandboxCommand, string> {
  const { handler, isNetworkShared, privatePort, graceMs = DEFAULT_GRACE_MS } = options;
  const { processType, healthPath } = options;
  if (!existsSync(BRIDGE))
    return fail(
      `this node cannot run web servers because ${BRIDGE} is missing; install a release package, or build fsched with a C compiler`,
    );
  const network = privatePort !== undefined ? 'supervised' : isNetworkShared ? 'shared' : 'private';
  return succeed({
    words: [
      BRIDGE,
      ...protocolArguments(options),
      ...[network, handler.port ?? 0, privatePort ?? 0, graceMs].map(String),
      handler.eventPath ?? '/',
      processType === undefined ? (healthPath ?? 'listening') : 'worker',
      ...server,
    ],
    variables: { ...serverVariables(options.function), FSCHED_PROCESS_TYPE: processType ?? 'web' },
    readOnly: [PROGRAM_DIRECTORY],
  });
}

/** What a shell command needs to find the function's interpreter and the commands of its installed packages. */
export function shellEnvironment(
  interpreter: Interpreter | null,
  code: Code,
  memoryBytes: number | null,
): Omit<SandboxCommand, 'words'> {
  if (interpreter === null) return { variables: {}, readOnly: [PROGRAM_DIRECTORY] };
  const { language, installed } = interpreter;
  const script = language.scriptCommand(installed, code);
  const packages = [code.codeDirectory, code.environmentDirectory ?? []].flat();
  const commands = packages.map((directory) => join(directory, language.packageCommands));
  return {
    variables: {
      ...script.variables,
      ...language.serverVariables?.(memoryBytes),
      PATH: [...new Set([...(script.variables.PATH?.split(delimiter) ?? []), ...commands])].join(delimiter),
    },
    // Point these program names at the selected interpreter, because in the interpreter's own directory they may name
    // a different version. A virtual environment has them already.
    ...(code.virtualEnvironment === undefined && {
      aliases: Object.fromEntries(language.programNames.map((name) => [name, installed.executable])),
    }),
    readOnly: script.readOnly,
  };
}

/** The environment of a server's commands, and the words that go before them. */
export function serverShell(
  interpreter: Interpreter | null,
  code: Code,
  memoryBytes: number | null,
): Omit<SandboxCommand, 'words'> & { readonly prefix: readonly string[] } {
  const shell = shellEnvironment(interpreter, code, memoryBytes);
  if (!hasConventions(code)) return { ...shell, prefix: [] };
  const PATH = [shell.variables.PATH ?? [], join(code.codeDirectory, 'bin')].flat().join(delimiter);
  const isNode = interpreter?.installed.runtime === 'node';
  return {
    ...shell,
    ...(isNode && { aliases: { ...shell.aliases, pnpm: LAUNCHER, yarn: LAUNCHER } }),
    variables: { ...shell.variables, ...(isNode && { NODE_ENV: 'production' }), PATH },
    prefix: ['/bin/sh', LAUNCHER],
  };
}

/** Starts no shell and no loader, so nothing in a static site is executed. */
function siteCommand(
  options: HandlerOptions,
  { directory, fallback }: NonNullable<Handler['site']>,
): Outcome<SandboxCommand, string> {
  const site = [join(options.codeDirectory, directory), fallback ?? []].flat();
  const node = process.execPath;
  const bridge = serverCommand(options, [node, SMALL_HEAP, programPath('site-program.cjs'), ...site]);
  return bridge.ok ? succeed({ ...bridge.value, readOnly: [PROGRAM_DIRECTORY, node] }) : bridge;
}

/** What ../fetch/fetch-program.ts gets. */
export interface FetchSetup extends Required<Pick<HandlerOptions, 'timeLimitMs' | 'variables'>> {
  readonly plan: FetchPlan;
}

/** Starts no shell, because the program signals its parent, the bridge. */
function fetchCommand(options: HandlerOptions, plan: FetchPlan): Outcome<SandboxCommand, string> {
  const { interpreter, timeLimitMs = 0, variables = [] } = options;
  if (interpreter === null) return fail('Fetch handlers need Node');
  const { prefix: _, ...shell } = serverShell(interpreter, options, options.function.memoryBytes);
  const bridge = serverCommand(options, [interpreter.installed.executable, programPath('fetch-program.cjs')]);
  if (!bridge.ok) return bridge;
  const FSCHED_FETCH = JSON.stringify({ plan, timeLimitMs, variables } satisfies FetchSetup);
  return succeed({
    ...bridge.value,
    ...shell,
    variables: { ...bridge.value.variables, ...shell.variables, FSCHED_FETCH },
  });
}

function shellCommand(options: HandlerOptions): Outcome<SandboxCommand, string> {
  const { handler, interpreter } = options;
  if (handler.site !== undefined) return siteCommand(options, handler.site);
  if (handler.fetch !== undefined && options.processType === undefined)
    return fetchCommand(options, handler.fetch);
  if (handler.command === undefined) return fail('the web server has no command; deploy it with --serve');
  const { prefix, ...shell } = serverShell(interpreter, options, options.function.memoryBytes);
  const bridge = serverCommand(options, [...prefix, '/bin/sh', '-c', handler.command]);
  if (!bridge.ok) return bridge;
  return succeed({ ...bridge.value, ...shell, variables: { ...bridge.value.variables, ...shell.variables } });
}

export const http: HandlerRuntime = { command: 'serve', handlerCommand: shellCommand };
