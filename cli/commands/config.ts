import type { Command } from 'commander';
import { type Environment, readHost } from '../../node/daemon/config/config.ts';
import { LIVE_OPTIONS } from '../../node/daemon/config/live.ts';
import { type ConfigError, examineConfig, unknownVariables } from '../../node/daemon/config/load.ts';
import { EXIT } from '../exit-codes.ts';
import { note, show } from '../output.ts';

const MORE = `
Reports every error that "fsched start --config FILE" would reject, including
those in environment variables, and exits with 2 if there are any.
"fsched doctor" also checks the machine.

On SIGHUP a running node reloads its file and applies these options:
${inLines(LIVE_OPTIONS)}
Other changes take effect after a restart.`;

/** Wraps a list of words to the width of the help text. */
function inLines(words: readonly string[]): string {
  const lines = [''];
  for (const word of words) {
    if (`${lines.at(-1)} ${word}`.length > 76) lines.push('');
    lines.push(`${lines.pop()} ${word}`);
  }
  return lines.map((line) => ` ${line}`).join('\n');
}

export function registerConfig(program: Command, environment: Environment): void {
  const config = program.command('config').description("check a node's configuration");
  config
    .command('check')
    .description('validate a configuration without starting a node')
    .addHelpText('after', MORE)
    .option('--config <FILE>', 'JSON file with options of "fsched start" (default: $FSCHED_CONFIG)')
    .option('--json', 'print JSON')
    .action((flags: Flags) => check(flags, environment));
}

interface Flags {
  readonly config?: string;
  readonly json?: never;
}

async function check({ config, json }: Flags, environment: Environment): Promise<void> {
  const flags = config === undefined ? {} : { config };
  const sources = { flags, environment, workingDirectory: process.cwd(), host: readHost() };
  const { faults, warnings } = await examineConfig(sources);
  // Unknown FSCHED_ variables do not stop a node from starting, so they are not errors here either.
  for (const { variable, meant } of unknownVariables(environment))
    note(`unknown option ${variable}; did you mean ${meant}?`);
  for (const warning of warnings) note(`warning: ${warning}`);
  const answer = {
    ok: faults.length === 0,
    faults: faults.map(({ code, keys, message }) => ({ code, keys, message })),
    ...(warnings.length > 0 && { warnings }),
  };
  show({ json }, answer, () =>
    faults.length === 0 && warnings.length > 0
      ? ['the configuration is valid, with warnings']
      : describe(faults),
  );
  process.exitCode = answer.ok ? EXIT.OK : EXIT.USAGE;
}

const describe = (faults: readonly ConfigError[]): readonly string[] =>
  faults.length === 0 ? ['the configuration is valid'] : faults.map(({ message }) => message);
