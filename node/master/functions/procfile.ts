/** Reads the process types and the release command from a Procfile, as Heroku does. Pure. */

import { isValid } from '../../../protocols/schema/check.ts';
import { Command, MAX_COMMAND_BYTES } from '../../../protocols/schema/fields.ts';
import { type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { MAX_PROCESS_TYPES } from '../../../protocols/schema/process-types.ts';
import { revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import { decodeText } from '../../code/bundle/text.ts';
import type { Derived } from './deploy-types.ts';

export interface Configured {
  readonly config: FunctionConfig;
  readonly warnings: readonly string[];
  readonly derived: readonly Derived[];
  /** A worker type without a scale, if the Procfile has no web process. */
  readonly unstartedWorker?: string;
}

/** The bootstrap or the handler that is detected in the code. */
export interface OwnStart {
  readonly handler: string;
  /** Whether it is a default export that serves HTTP requests, and so only looks like a handler. */
  readonly isWebApplication: boolean;
}

export const MAX_PROCFILE_BYTES = 64 * 1024;
const START_KEYS = ['handler', 'entry', 'command', 'args', 'serve'] as const;
const PROCESS = /^[ \t]*([\w-]{1,64})[ \t]*:[ \t]*(\S.*)$/;
const COMMENT_OR_BLANK = /^\s*(?:#|$)/;
const MAX_NAMED = 5;
const AS_SERVER = `the default export is a web application, so ${PROCFILE} starts it: to call it as a handler instead`;

/** With one of these settings the Procfile wins over a detected handler. Before a build, detection is incomplete. */
const SERVER_KEYS = ['build', 'port', 'event_path', 'health_path', 'scale'] as const;

/**
 * Adds the Procfile's commands, unless the settings or the code say what to run. Runtime revision 2 ignored the file, so
 * it must neither change nor refuse a bundle that worked there.
 */
export function withProcfile(
  config: FunctionConfig,
  bytes: Uint8Array,
  { own, revision }: { readonly own: OwnStart | null; readonly revision: number },
): Outcome<Configured, string> {
  const processes = new Map<string, string>();
  const ignored: number[] = [];
  for (const [index, line] of decodeText(bytes).split(/\r?\n/).entries()) {
    const [, type, command = ''] = PROCESS.exec(line) ?? [];
    if (type !== undefined) processes.set(type, command.trim().replaceAll('\t', ' '));
    else if (!COMMENT_OR_BLANK.test(line)) ignored.push(index + 1);
  }
  const given = START_KEYS.find((key) => config[key] !== undefined);
  const release = config.release === undefined ? processes.get('release') : undefined;
  if (given !== undefined) {
    const warning = `"release" in ${PROCFILE} is not run, because "${given}" replaces that file: add --release`;
    const workers = given === 'serve' && config.scale !== undefined ? withWorkers(config, processes) : config;
    return succeed({ config: workers, warnings: release === undefined ? [] : [warning], derived: [] });
  }
  const unused = (reason: string) =>
    succeed({
      config,
      derived: [],
      warnings: [
        `${PROCFILE} is not used, because ${reason}: for a web server, add --serve and any --release`,
      ],
    });
  if (!revisionHas(revision, 'procfile'))
    return unused(
      `this version has runtime revision ${revision}, and that file needs --runtime-revision 3 or later`,
    );
  const rival = SERVER_KEYS.every((key) => config[key] === undefined) ? own : null;
  if (rival?.isWebApplication === false) return unused(`the code has the handler ${rival.handler}`);
  if (bytes.length > MAX_PROCFILE_BYTES) return fail(`${PROCFILE} exceeds ${MAX_PROCFILE_BYTES / 1024} KiB`);
  const serve = processes.get('web');
  if ([serve, release].some((command) => command !== undefined && !isValid(Command, command)))
    return fail(`a command in ${PROCFILE} has a control character or more than ${MAX_COMMAND_BYTES} bytes`);
  const hasWorkers =
    config.scale !== undefined || (serve !== undefined && revisionHas(revision, 'platformConventions'));
  const unstarted = [...processes.keys()]
    .filter((type) => isWorker(type) && !Object.hasOwn(config.scale ?? {}, type))
    .slice(0, MAX_NAMED);
  const commands = { ...(serve !== undefined && { serve }), ...(release !== undefined && { release }) };
  return succeed({
    config: { ...(hasWorkers ? withWorkers(config, processes) : config), ...commands },
    ...(serve === undefined && unstarted[0] !== undefined && { unstartedWorker: unstarted[0] }),
    derived: (['serve', 'release'] as const).flatMap((setting) => {
      const value = commands[setting];
      return value === undefined ? [] : { setting, value, source: PROCFILE };
    }),
    warnings: [
      ...(rival && serve !== undefined ? [`${AS_SERVER}, add --handler ${rival.handler}`] : []),
      ...ignored
        .slice(0, MAX_NAMED)
        .map((line) => `line ${line} of ${PROCFILE} is ignored: write it as TYPE: COMMAND`),
      ...unstarted.map((type) => `"${type}" in ${PROCFILE} is not started: add --scale ${type}=1`),
    ],
  });
}

const isWorker = (type: string): boolean => type !== 'web' && type !== 'release';

/** A line that cannot be stored is left out, and so is refused only if it is scaled. */
function withWorkers(config: FunctionConfig, processes: ReadonlyMap<string, string>): FunctionConfig {
  const workers = [...processes].filter(([type, command]) => isWorker(type) && isValid(Command, command));
  if (workers.length === 0) return config;
  const room = MAX_PROCESS_TYPES - Object.keys(config.processes ?? {}).length;
  return { ...config, processes: { ...Object.fromEntries(workers.slice(0, room)), ...config.processes } };
}
