/** Maps a node's startup failure to a one-line message and a specific exit code. */

import { formatHostPort } from '../node/base/net/addresses.ts';
import type { NodeConfig } from '../node/daemon/config/config.ts';
import { withVolumesOf } from '../node/worker/volumes/stored-volumes.ts';
import { CliError, EXIT, type ExitCode } from './exit-codes.ts';

interface Clue {
  readonly code: string;
  readonly path: string | null;
}

export function explainStartFailure(error: unknown, config: NodeConfig): CliError {
  const clues = [...gather(error)];
  const find = (...codes: readonly string[]) => clues.find((clue) => codes.includes(clue.code));
  const explain = (exitCode: ExitCode, message: string) => new CliError(exitCode, message, { cause: error });

  if (find('HTTPS_LISTEN_FAILED')) {
    const subject = '--https needs ports 443 and 80';
    if (find('EADDRINUSE'))
      return explain(
        EXIT.ADDRESS_IN_USE,
        `${subject}, and one is in use: stop the web server that has it, or choose another address with --https-listen`,
      );
    if (find('EACCES', 'EPERM'))
      return explain(EXIT.NO_PERMISSION, `${subject}: run the node as root, or with CAP_NET_BIND_SERVICE`);
    if (find('EADDRNOTAVAIL', 'ENOTFOUND'))
      return explain(
        EXIT.START_FAILED,
        `this machine has no address ${config.httpsListen}: choose a local one with --https-listen`,
      );
  }
  // These codes distinguish the REST and function URL listeners from the mesh listener.
  const urls = find('URL_LISTEN_FAILED') && config.functionUrls;
  const isRest = find('LISTEN_FAILED', 'URL_LISTEN_FAILED') !== undefined;
  const [flag, address] = isRest
    ? [urls ? '--function-urls' : '--rest', formatHostPort(urls ?? config.rest)]
    : ['--listen', config.listen.join(' or ')];
  if (find('EADDRINUSE')) {
    const advice = `choose another port with ${flag} (0: any free port)`;
    return explain(
      EXIT.ADDRESS_IN_USE,
      `the address ${address} is in use, perhaps by another node: ${advice}`,
    );
  }
  if (find('LEVEL_LOCKED', 'LOCKED', 'DATA_DIR_LOCKED')) {
    const advice = 'stop that node, or choose another directory with --data-dir';
    return explain(
      EXIT.DATA_DIR_IN_USE,
      `the data directory ${config.dataDir} is in use by another node: ${advice}`,
    );
  }
  if (find('EADDRNOTAVAIL', 'ENOTFOUND')) {
    const advice = `choose a local address with ${flag}`;
    return explain(EXIT.START_FAILED, `this machine has no address ${address}: ${advice}`);
  }
  // A component of the path cannot be created (as in /proc) or lies below a regular file.
  const absent = find('ENOENT', 'ENOTDIR')?.path ?? null;
  if (absent !== null && `${config.dataDir}/`.startsWith(`${absent}/`)) {
    const advice = 'choose another with --data-dir';
    return explain(EXIT.START_FAILED, `cannot create the directory ${config.dataDir}: ${advice}`);
  }
  const permission = find('EACCES', 'EPERM', 'EROFS');
  if (permission === undefined) {
    const { message } = CliError.because(EXIT.START_FAILED, 'the node cannot start', error);
    return explain(EXIT.START_FAILED, withVolumesOf(config.dataDir, message));
  }
  if (isRest || find('LISTEN')) {
    const advice = `choose a port above 1023 with ${flag}`;
    return explain(EXIT.NO_PERMISSION, `no permission to listen on ${address}: ${advice}`);
  }
  const advice = 'grant this user read and write access, or choose another directory with --data-dir';
  return explain(EXIT.NO_PERMISSION, `no permission for ${permission.path ?? config.dataDir}: ${advice}`);
}

/** Yields the codes of an error, of its causes and of the parts of an AggregateError. */
function* gather(error: unknown, depth = 0): Generator<Clue> {
  if (!(error instanceof Error) || depth > 8) return;
  const { code, path, message } = error as NodeJS.ErrnoException;
  yield { code: code ?? '', path: path ?? null };
  // Some libraries keep only the message of a system error.
  // biome-ignore lint/plugin: The message is a library's.
  const named = /\b(E[A-Z]{4,}|LEVEL_LOCKED)\b/.exec(message)?.[1];
  if (named !== undefined) yield { code: named, path: null };
  // biome-ignore lint/plugin: The message is the system's.
  if (/permission denied|read-only file system/i.test(message)) yield { code: 'EACCES', path: null };
  yield* gather(error.cause, depth + 1);
  if (error instanceof AggregateError) for (const part of error.errors) yield* gather(part, depth + 1);
}
