import { Argument, Command, Option } from 'commander';
import type { Environment } from '../../node/daemon/config/config.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import { printable } from '../../protocols/schema/text.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, durationMs, makeClient, withApiOptions } from '../api-command.ts';
import { expectedAt, type Suggestion } from '../completion/expected.ts';
import { joinPieces, SCRIPTS, SHELLS, type Shell } from '../completion/scripts.ts';
import { EXIT } from '../exit-codes.ts';
import { ownTenant } from '../lookup.ts';
import { withCommandName } from '../nouns.ts';

const MORE = `
To enable completion in new shells:
  bash  fsched completion bash > fsched, in the directory
        ~/.local/share/bash-completion/completions
  zsh   fsched completion zsh > _fsched, in a directory of $fpath
  fish  fsched completion fish > ~/.config/fish/completions/fsched.fish
Names of functions, runs and nodes come from the node at $FSCHED_API or --api.`;

/**
 * The default timeout for fetching suggestions. It is short, because the user is waiting at the prompt. --timeout
 * overrides it.
 */
const COMPLETION_TIMEOUT_MS = 700;
const MAX_RUNS = 50;

export function registerCompletion(
  program: Command,
  environment: Environment,
  make: (environment: Environment, first: string) => Promise<Command>,
): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .addHelpText('after', MORE)
    .addArgument(new Argument('<shell>', 'shell to generate the script for').choices(SHELLS))
    .addArgument(new Argument('[words...]').default([]))
    .addOption(new Option('--words', 'complete the last of these words instead').hideHelp())
    .action(async (shell: Shell, pieces: readonly string[], flags: { readonly words?: true }) => {
      if (flags.words !== true) return void process.stdout.write(SCRIPTS[shell]);
      const { words: typed, cut } = shell === 'bash' ? joinPieces(pieces) : { words: pieces, cut: 0 };
      // The last word is incomplete: `log` may become `login`.
      const words = [...withCommandName(typed.slice(0, -1)), ...typed.slice(-1)];
      const lines = await complete(await make(environment, words.length > 1 ? (words[0] ?? '') : ''), words);
      process.stdout.write(
        lines.map((line) => `${line.startsWith(':') ? line : line.slice(cut)}\n`).join(''),
      );
      // Exit without waiting for requests that have timed out.
      process.exit(EXIT.OK);
    });
}

async function complete(program: Command, words: readonly string[]): Promise<readonly string[]> {
  const { words: known, value, prefix } = expectedAt(program, words);
  const place = PLACES[value?.toLowerCase() ?? ''];
  if (place !== undefined) return [place];
  const named = value === null ? [] : await namesOf(value, words);
  return [...known, ...named]
    .map((each) => ({ ...each, value: prefix + each.value }))
    .filter((each) => each.value.startsWith(words.at(-1) ?? ''))
    .map((each) => `${each.value}\t${printable(each.about)}`);
}

const PLACES: Readonly<Record<string, string>> = { file: ':files', dir: ':dirs' };

const listTasks = async (client: ApiClient): Promise<readonly Suggestion[]> => {
  const tenant = await ownTenant(client);
  // The tenant header keeps other tenants' tasks from filling the page. Tasks of sub-tenants are still returned, so
  // they are filtered out below.
  const page = await client.get('/tasks', { headers: { 'fsched-tenant': tenant } });
  const tasks = page.tasks.filter((task) => tenantOf(task) === tenant);
  // All versions of a function share one name.
  return [...new Set(tasks.map(({ name }) => name))].map((name) => ({ value: name, about: 'function' }));
};

const listRuns = async (client: ApiClient): Promise<readonly Suggestion[]> => {
  const { runs } = await client.get('/runs', { query: { limit: MAX_RUNS } });
  return runs.map(({ run_id: id, function_name: name, state }) => ({ value: id, about: `${name} ${state}` }));
};

/** Completion sources, keyed by the name of the argument in the help text. */
const NAMES: Readonly<Record<string, (client: ApiClient) => Promise<readonly Suggestion[]>>> = {
  task: listTasks,
  function: listTasks,
  node: async (client) => {
    const { members } = await client.get('/cluster');
    return members.map(({ name, alive }) => ({ value: name, about: alive ? 'node' : 'node that is down' }));
  },
  run: listRuns,
  'function|run': async (client) => {
    const lists = [listTasks(client), listRuns(client)].map((list) => list.catch(() => []));
    return (await Promise.all(lists)).flat();
  },
};

/** Matches words that need no quoting in any shell. */
const PLAIN = /^[\w.@%+:,/-]+$/;

/** Extracts the API options from the words typed so far. */
function apiFlagsOf(words: readonly string[]): ApiFlags {
  const command = withApiOptions(new Command(), { patient: true }).exitOverride().helpOption(false);
  command.allowUnknownOption().allowExcessArguments().parse(words.slice(0, -1), { from: 'user' });
  return command.opts<ApiFlags>();
}

/**
 * Fetches suggestions from the cluster. Returns none on an error or timeout, because completion must not print errors.
 */
async function namesOf(value: string, words: readonly string[]): Promise<readonly Suggestion[]> {
  const list = NAMES[value];
  if (list === undefined) return [];
  try {
    const flags = apiFlagsOf(words);
    const patienceMs =
      flags.timeout === undefined ? COMPLETION_TIMEOUT_MS : durationMs('--timeout', flags.timeout);
    const late = new Promise<readonly Suggestion[]>((resolve) => setTimeout(resolve, patienceMs, []));
    const found = await Promise.race([list(makeClient(flags, () => undefined)), late]);
    return found.filter((each) => PLAIN.test(each.value));
  } catch {
    return [];
  }
}
