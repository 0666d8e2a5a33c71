/** The command tree of `fsched`, from which its help, completion and manual pages are generated. */
import { Command } from 'commander';
import { VERSION } from '../node/base/lib/version.ts';
import type { Environment } from '../node/daemon/config/config.ts';
import { printableLines } from '../protocols/schema/text.ts';
import type { ApiFlags } from './api-command.ts';
import { EXIT_HELP } from './exit-codes.ts';

/** Adds a command to the program. `make` is for commands that inspect the whole command tree. */
type Register = (program: Command, environment: Environment, make: typeof makeProgram) => void;

/** Commands by help heading, in help order. Each is loaded on demand, to keep start-up fast. */
const GROUPS: Readonly<Record<string, Readonly<Record<string, () => Promise<Register>>>>> = {
  Functions: {
    deploy: async () => (await import('./commands/deploy.ts')).registerDeploy,
    update: async () => (await import('./commands/update.ts')).registerUpdate,
    rollback: async () => (await import('./commands/update.ts')).registerRollback,
    function: async () => (await import('./commands/function.ts')).registerFunction,
    invoke: async () => (await import('./commands/invoke.ts')).registerInvoke,
    exec: async () => (await import('./commands/exec.ts')).registerExec,
    project: async () => (await import('./commands/project.ts')).registerProject,
    stage: async () => (await import('./commands/stage.ts')).registerStage,
    secret: async () => (await import('./commands/secret.ts')).registerSecret,
    alias: async () => (await import('./commands/alias.ts')).registerAlias,
    stats: async () => (await import('./commands/stats.ts')).registerStats,
    instances: async () => (await import('./commands/instances.ts')).registerInstances,
    logs: async () => (await import('./commands/logs.ts')).registerLogs,
    task: async () => (await import('./commands/task.ts')).registerTask,
  },
  Runs: {
    submit: async () => (await import('./commands/submit.ts')).registerSubmit,
    run: async () => (await import('./commands/run.ts')).registerRun,
    runs: async () => (await import('./commands/runs.ts')).registerRuns,
    watch: async () => (await import('./commands/watch.ts')).registerWatch,
    cancel: async () => (await import('./commands/cancel.ts')).registerCancel,
    'failed-events': async () => (await import('./commands/failed-events.ts')).registerFailedEvents,
    array: async () => (await import('./commands/array.ts')).registerArray,
    files: async () => (await import('./commands/files.ts')).registerFiles,
  },
  'Triggers and notifications': {
    routes: async () => (await import('./commands/routes.ts')).registerRoutes,
    volume: async () => (await import('./commands/volume.ts')).registerVolume,
    domains: async () => (await import('./commands/domains.ts')).registerDomains,
    schedule: async () => (await import('./commands/schedule.ts')).registerSchedule,
    trigger: async () => (await import('./commands/trigger.ts')).registerTrigger,
    webhook: async () => (await import('./commands/webhook.ts')).registerWebhook,
    events: async () => (await import('./commands/events.ts')).registerEvents,
  },
  'Cache profiling': {
    benchmark: async () => (await import('./commands/benchmark.ts')).registerBenchmark,
    profile: async () => (await import('./commands/profile.ts')).registerProfile,
    model: async () => (await import('./commands/model.ts')).registerModel,
    capacity: async () => (await import('./commands/capacity.ts')).registerCapacity,
    'what-if': async () => (await import('./commands/what-if.ts')).registerWhatIf,
    selftest: async () => (await import('./commands/selftest.ts')).registerSelftest,
  },
  Cluster: {
    start: async () => (await import('./commands/start.ts')).registerStart,
    status: async () => (await import('./commands/status.ts')).registerStatus,
    node: async () => (await import('./commands/node.ts')).registerNode,
    peers: async () => (await import('./commands/node.ts')).registerPeers,
    top: async () => (await import('./commands/top.ts')).registerTop,
    'join-command': async () => (await import('./commands/join-command.ts')).registerJoinCommand,
    'blob-store': async () => (await import('./commands/blob-store.ts')).registerBlobStore,
    drain: async () => (await import('./commands/drain.ts')).registerDrain,
    undrain: async () => (await import('./commands/drain.ts')).registerUndrain,
  },
  'Access control': {
    login: async () => (await import('./commands/login.ts')).registerLogin,
    logout: async () => (await import('./commands/login.ts')).registerLogout,
    token: async () => (await import('./commands/token.ts')).registerToken,
    tenants: async () => (await import('./commands/tenants.ts')).registerTenants,
    registry: async () => (await import('./commands/registry.ts')).registerRegistry,
    audit: async () => (await import('./commands/audit.ts')).registerAudit,
  },
  Diagnostics: {
    doctor: async () => (await import('./commands/doctor.ts')).registerDoctor,
    cleanup: async () => (await import('./commands/cleanup.ts')).registerCleanup,
    config: async () => (await import('./commands/config.ts')).registerConfig,
    inspect: async () => (await import('./commands/inspect.ts')).registerInspect,
    'log-level': async () => (await import('./commands/log-level.ts')).registerLogLevel,
    'support-bundle': async () => (await import('./commands/support-bundle.ts')).registerSupportBundle,
  },
  'Backup and recovery': {
    backups: async () => (await import('./commands/backups.ts')).registerBackups,
    backup: async () => (await import('./commands/backup.ts')).registerBackup,
    restore: async () => (await import('./commands/restore.ts')).registerRestore,
    recover: async () => (await import('./commands/recover.ts')).registerRecover,
    promote: async () => (await import('./commands/promote.ts')).registerPromote,
  },
  Other: {
    demo: async () => (await import('./commands/demo.ts')).registerDemo,
    completion: async () => (await import('./commands/completion.ts')).registerCompletion,
  },
};

const COMMANDS = Object.entries(GROUPS).flatMap(([group, commands]) =>
  Object.entries(commands).map(([name, load]) => ({ group, name, load })),
);

/** The commands that `fsched --help` lists, in the order in which a new user needs them. */
const COMMON = ['start', 'deploy', 'invoke', 'function', 'logs', 'update', 'rollback', 'status'];

const EXAMPLES = `
Examples:
  fsched start                              start a single-node cluster
  fsched deploy ./hello.py                  deploy a function, or a new version
  fsched invoke hello '{"name": "world"}'   call it and print the result
  fsched function list                      list functions with health and URL
  fsched function show hello                show its versions and settings
  fsched logs hello                         show its recent logs
  fsched rollback hello                     return to the previous version
  fsched function delete hello              delete it with all its versions`;

const MORE = `
"fsched help --all" lists all commands: those for runs, schedules, triggers,
domains, nodes, tokens, cache profiling and backups, and the exit codes.
"fsched COMMAND --help" explains one command.`;

/**
 * Builds the command tree. To keep start-up fast, it loads only the commands that the arguments need.
 * @param words the arguments; without any, the tree is complete
 */
export async function makeProgram(environment: Environment, ...words: readonly string[]): Promise<Command> {
  const [first] = words;
  const isBrief = asksForBriefHelp(words);
  const program = new Command('fsched')
    .description('Peer-to-peer Function-as-a-Service scheduler that partitions the last-level cache.')
    .version(VERSION)
    .configureHelp({ helpWidth: 80, subcommandTerm: describeUsage })
    .addHelpText('after', `${EXAMPLES}\n${isBrief ? MORE : `\n${EXIT_HELP}`}`)
    .configureOutput({ writeErr: (text) => void process.stderr.write(printableLines(text)) })
    .showSuggestionAfterError()
    .showHelpAfterError('(fsched --help lists common commands, fsched COMMAND --help explains one)')
    .hook('preAction', (_, action) => selectStage(action))
    .exitOverride();
  const named = (isBrief ? COMMON : [first]).flatMap((name) => COMMANDS.filter((each) => each.name === name));
  const isVersion = first === '--version' || first === '-V';
  for (const { group, load } of named.length > 0 || isVersion ? named : COMMANDS)
    (await load())(
      program.commandsGroup(isBrief ? 'Common commands:' : `${group}:`),
      environment,
      makeProgram,
    );
  addSynonyms(program);
  // Commander's own help command reads only one name.
  const showHelp = () => words.slice(1).reduce(subcommandOf, program).help();
  if (first === 'help' && isName(words[1]))
    program.command('help <names...>').allowUnknownOption().action(showHelp);
  // The help command is declared last, so that it appears under the last heading instead of under a new one.
  return program.helpCommand('help [command]', 'show the help of a command; --all lists all commands');
}

/** `deploy` does this itself, because in the files of other tools a stage only selects names and settings. */
async function selectStage(action: Command): Promise<void> {
  const flags = action.optsWithGlobals<ApiFlags>();
  if (flags.stage === undefined || action.name() === 'deploy') return;
  const { refuseEmptyTenant } = await import('./api-command.ts');
  const { withStage } = await import('./stages.ts');
  for (const each of [action, action.parent ?? action]) refuseEmptyTenant(each);
  const { tenant, selected } = await withStage(flags);
  for (const each of [action, action.parent])
    each?.setOptionValue('tenant', tenant).setOptionValue('selected', selected);
}

function asksForBriefHelp([first, ...rest]: readonly string[]): boolean {
  if (first === '--help' || first === '-h') return !rest.includes('--all');
  return first === 'help' && rest.length === 0;
}

/** Commander would suggest `recover` for `remove`, and take a mistyped subcommand for an argument of its parent. */
export function refuseLikelySlips(program: Command, [first = '', second, third]: readonly string[]): void {
  if (['list', 'show', 'delete', 'remove'].includes(first))
    program.error(`error: unknown command '${first}'; for functions, use "fsched function ${first}"`);
  const parent = program.commands.find((each) => each.name() === first);
  if (parent?.registeredArguments.length === 0) subcommandOf(parent, second === 'help' ? third : second);
}

const isName = (word = ''): boolean => /^\w/.test(word);

/** Returns `parent` itself if the word cannot name a subcommand. Reports a usage error for an unknown name. */
function subcommandOf(parent: Command, word = ''): Command {
  const found = parent.commands.find((each) => each.name() === word || each.aliases().includes(word));
  if (found || !isName(word) || parent.commands.length === 0) return found ?? parent;
  const names = parent.commands.map((each) => each.name()).join(', ');
  const advice = parent.parent ? `"fsched ${parent.name()}" has ${names}` : '"fsched help --all" lists them';
  return parent.error(`error: unknown command '${word}'; ${advice}`);
}

/** Makes `delete` and `remove` work wherever one of them does. */
function addSynonyms(command: Command): void {
  if (command.name() === 'delete') command.alias('remove');
  if (command.name() === 'remove') command.alias('delete');
  command.commands.forEach(addSynonyms);
}

/**
 * Formats a command's usage. `[options]` applies to every command, so it is omitted to leave space for the
 * description.
 */
function describeUsage(command: Command): string {
  const values = command.registeredArguments.map((value) =>
    value.required ? `<${value.name()}>` : `[${value.name()}]`,
  );
  return [command.name(), ...values].join(' ');
}
