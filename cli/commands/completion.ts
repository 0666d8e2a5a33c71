import { Argument, Command, Option } from 'commander';
import type { Environment } from '../../node/config/config.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import { printable } from '../../protocols/schema/text.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, durationMs, makeClient, withApiOptions } from '../api-command.ts';
import { expectedAt, type Suggestion } from '../completion/expected.ts';
import { joinPieces, SCRIPTS, SHELLS, type Shell } from '../completion/scripts.ts';
import { EXIT } from '../exit-codes.ts';
import { ownTenant } from '../lookup.ts';
import type { makeProgram } from '../program.ts';

const MORE = `
To enable completion in new shells:
  bash  fsched completion bash > fsched, in the directory
        ~/.local/share/bash-completion/completions
  zsh   fsched completion zsh > _fsched, in a directory of $fpath
  fish  fsched completion fish > ~/.config/fish/completions/fsched.fish
Names of functions, runs and nodes come from the node at $FSCHED_API or --api.`;

/** Somebody waits with a finger on the key; who gives --timeout waits longer. */
const PATIENCE_MS = 700;
const MOST_RUNS = 50;

export function registerCompletion(
  program: Command,
  environment: Environment,
  make: typeof makeProgram,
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
      const { words, cut } = shell === 'bash' ? joinPieces(pieces) : { words: pieces, cut: 0 };
      const lines = await complete(await make(environment, words.length > 1 ? words[0] : ''), words);
      process.stdout.write(
        lines.map((line) => `${line.startsWith(':') ? line : line.slice(cut)}\n`).join(''),
      );
      // An answer that comes too late is waited for by nobody.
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
  // The header keeps other tenants from filling the page; sub-tenants are still listed.
  const page = await client.get('/tasks', { headers: { 'fsched-tenant': tenant } });
  const tasks = page.tasks.filter((task) => tenantOf(task) === tenant);
  // Versions of one function have one name.
  return [...new Set(tasks.map(({ name }) => name))].map((name) => ({ value: name, about: 'function' }));
};

/** By the name of a value, as it stands in the help. */
const NAMES: Readonly<Record<string, (client: ApiClient) => Promise<readonly Suggestion[]>>> = {
  task: listTasks,
  function: listTasks,
  node: async (client) => {
    const { members } = await client.get('/cluster');
    return members.map(({ name, alive }) => ({ value: name, about: alive ? 'node' : 'node that is down' }));
  },
  run: async (client) => {
    const { runs } = await client.get('/runs', { query: { limit: MOST_RUNS } });
    return runs.map(({ run_id: id, function_name: name, state }) => ({
      value: id,
      about: `${name} ${state}`,
    }));
  },
};

/** Words that no shell would take apart, or take for a command. */
const PLAIN = /^[\w.@%+:,/-]+$/;

/** What the words so far say of the node that is asked. */
function apiFlagsOf(words: readonly string[]): ApiFlags {
  const command = withApiOptions(new Command(), { patient: true }).exitOverride().helpOption(false);
  command.allowUnknownOption().allowExcessArguments().parse(words.slice(0, -1), { from: 'user' });
  return command.opts<ApiFlags>();
}

/** None where no node answers, or none in time: a shell that completes says nothing of it. */
async function namesOf(value: string, words: readonly string[]): Promise<readonly Suggestion[]> {
  const list = NAMES[value];
  if (list === undefined) return [];
  try {
    const flags = apiFlagsOf(words);
    const patienceMs = flags.timeout === undefined ? PATIENCE_MS : durationMs('--timeout', flags.timeout);
    const late = new Promise<readonly Suggestion[]>((resolve) => setTimeout(resolve, patienceMs, []));
    const found = await Promise.race([list(makeClient(flags, () => undefined)), late]);
    return found.filter((each) => PLAIN.test(each.value));
  } catch {
    return [];
  }
}
