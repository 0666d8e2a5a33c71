/** Reads the process types and the release command from a Procfile, as Heroku does. Pure. */

import { isValid } from '../../../protocols/schema/check.ts';
import { Command, MAX_COMMAND_BYTES } from '../../../protocols/schema/fields.ts';
import { siteDirectoryOf } from '../../../protocols/schema/function.ts';
import { type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { MAX_PROCESS_TYPES } from '../../../protocols/schema/process-types.ts';
import { decodeText } from '../../code/bundle/text.ts';
import type { Remark } from '../../code/plans/remark.ts';
import type { Derived } from './deploy-types.ts';

export interface Configured {
  readonly config: FunctionConfig;
  readonly remarks: readonly Remark[];
  readonly derived: readonly Derived[];
  /** A worker type without a scale, if the Procfile has no web process. */
  readonly unstartedWorker?: string;
}

export const MAX_PROCFILE_BYTES = 64 * 1024;
const START_KEYS = ['handler', 'entry', 'command', 'args', 'serve', 'fetch'] as const;
const PROCESS = /^[ \t]*([\w-]{1,64})[ \t]*:[ \t]*(\S.*)$/;
const COMMENT_OR_BLANK = /^\s*(?:#|$)/;
const MAX_NAMED = 5;

function parse(bytes: Uint8Array): { readonly processes: Map<string, string>; readonly ignored: number[] } {
  const processes = new Map<string, string>();
  const ignored: number[] = [];
  for (const [index, line] of decodeText(bytes).split(/\r?\n/).entries()) {
    const [, type, command = ''] = PROCESS.exec(line) ?? [];
    if (type !== undefined) processes.set(type, command.trim().replaceAll('\t', ' '));
    else if (!COMMENT_OR_BLANK.test(line)) ignored.push(index + 1);
  }
  return { processes, ignored };
}

export const unusedProcfile = (config: FunctionConfig, reason: string): Configured => ({
  config,
  derived: [],
  remarks: [
    {
      code: 'release',
      text: `${PROCFILE} is not used, because ${reason}: for a web server, add --serve and any --release`,
    },
  ],
});

/** For settings that say what to run. Only a given server with a scale takes the Procfile's workers. */
export function besideProcfile(config: FunctionConfig, bytes: Uint8Array): Configured {
  if (siteDirectoryOf(config) !== undefined)
    return {
      config,
      remarks: [{ text: `${PROCFILE} is not used, because "static" only serves files` }],
      derived: [],
    };
  const { processes } = parse(bytes);
  const given = START_KEYS.find((key) => config[key] !== undefined);
  const text = `"release" in ${PROCFILE} is not run, because "${given}" replaces that file: add --release`;
  return {
    config:
      (config.serve ?? config.fetch) !== undefined && config.scale !== undefined
        ? withWorkers(config, processes)
        : config,
    remarks: config.release === undefined && processes.has('release') ? [{ code: 'release', text }] : [],
    derived: [],
  };
}

/** Adds the Procfile's commands to settings that do not say what to run. */
export function withProcfile(config: FunctionConfig, bytes: Uint8Array): Outcome<Configured, string> {
  const { processes, ignored } = parse(bytes);
  const release = config.release === undefined ? processes.get('release') : undefined;
  if (bytes.length > MAX_PROCFILE_BYTES) return fail(`${PROCFILE} exceeds ${MAX_PROCFILE_BYTES / 1024} KiB`);
  const serve = processes.get('web');
  if ([serve, release].some((command) => command !== undefined && !isValid(Command, command)))
    return fail(`a command in ${PROCFILE} has a control character or more than ${MAX_COMMAND_BYTES} bytes`);
  const hasWorkers = (config.scale ?? serve) !== undefined;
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
    remarks: [
      ...ignored
        .slice(0, MAX_NAMED)
        .map((line) => `line ${line} of ${PROCFILE} is ignored: write it as TYPE: COMMAND`),
      ...unstarted.map((type) => `"${type}" in ${PROCFILE} is not started: add --scale ${type}=1`),
    ].map((text) => ({ text })),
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
