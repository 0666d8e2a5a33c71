/** The command line of `fsched` as a tree of commands, from which its help, completion and manual pages are made. */
import { Command } from 'commander';
import type { Environment } from '../node/config/config.ts';
import { VERSION } from '../node/lib/version.ts';
import { printableLines } from '../protocols/schema/text.ts';
import { EXIT_HELP } from './exit-codes.ts';

/** Adds a command to the program; `make` is for those that are about the program itself. */
type Register = (program: Command, environment: Environment, make: typeof makeProgram) => void;

/** In the order of the help. Each is loaded when it is asked for: a daemon needs no tables, and a table no daemon. */
const COMMANDS: Readonly<Record<string, () => Promise<Register>>> = {
  start: async () => (await import('./commands/start.ts')).registerStart,
  status: async () => (await import('./commands/status.ts')).registerStatus,
  top: async () => (await import('./commands/top.ts')).registerTop,
  peers: async () => (await import('./commands/peers.ts')).registerPeers,
  members: async () => (await import('./commands/members.ts')).registerMembers,
  drain: async () => (await import('./commands/drain.ts')).registerDrain,
  undrain: async () => (await import('./commands/drain.ts')).registerUndrain,
  'log-level': async () => (await import('./commands/log-level.ts')).registerLogLevel,
  workers: async () => (await import('./commands/workers.ts')).registerWorkers,
  capacity: async () => (await import('./commands/capacity.ts')).registerCapacity,
  deploy: async () => (await import('./commands/deploy.ts')).registerDeploy,
  invoke: async () => (await import('./commands/invoke.ts')).registerInvoke,
  stats: async () => (await import('./commands/stats.ts')).registerStats,
  files: async () => (await import('./commands/files.ts')).registerFiles,
  task: async () => (await import('./commands/task.ts')).registerTask,
  benchmark: async () => (await import('./commands/benchmark.ts')).registerBenchmark,
  run: async () => (await import('./commands/run.ts')).registerRun,
  submit: async () => (await import('./commands/submit.ts')).registerSubmit,
  array: async () => (await import('./commands/array.ts')).registerArray,
  schedule: async () => (await import('./commands/schedule.ts')).registerSchedule,
  trigger: async () => (await import('./commands/trigger.ts')).registerTrigger,
  webhook: async () => (await import('./commands/webhook.ts')).registerWebhook,
  runs: async () => (await import('./commands/runs.ts')).registerRuns,
  'what-if': async () => (await import('./commands/what-if.ts')).registerWhatIf,
  logs: async () => (await import('./commands/logs.ts')).registerLogs,
  watch: async () => (await import('./commands/watch.ts')).registerWatch,
  events: async () => (await import('./commands/events.ts')).registerEvents,
  cancel: async () => (await import('./commands/cancel.ts')).registerCancel,
  model: async () => (await import('./commands/model.ts')).registerModel,
  tenants: async () => (await import('./commands/tenants.ts')).registerTenants,
  token: async () => (await import('./commands/token.ts')).registerToken,
  'join-command': async () => (await import('./commands/join-command.ts')).registerJoinCommand,
  audit: async () => (await import('./commands/audit.ts')).registerAudit,
  profile: async () => (await import('./commands/profile.ts')).registerProfile,
  inspect: async () => (await import('./commands/inspect.ts')).registerInspect,
  config: async () => (await import('./commands/config.ts')).registerConfig,
  doctor: async () => (await import('./commands/doctor.ts')).registerDoctor,
  selftest: async () => (await import('./commands/selftest.ts')).registerSelftest,
  'support-bundle': async () => (await import('./commands/support-bundle.ts')).registerSupportBundle,
  backup: async () => (await import('./commands/backup.ts')).registerBackup,
  restore: async () => (await import('./commands/restore.ts')).registerRestore,
  recover: async () => (await import('./commands/recover.ts')).registerRecover,
  demo: async () => (await import('./commands/demo.ts')).registerDemo,
  completion: async () => (await import('./commands/completion.ts')).registerCompletion,
};

/** @param first word of the command line: of a command that it names no other is loaded */
export async function makeProgram(environment: Environment, first = ''): Promise<Command> {
  const program = new Command('fsched')
    .description('Peer-to-peer Function-as-a-Service scheduler that partitions the last-level cache.')
    .version(VERSION)
    .configureHelp({ helpWidth: 80, subcommandTerm: describeUsage })
    .addHelpText('after', `\n${EXIT_HELP}`)
    .configureOutput({ writeErr: (text) => void process.stderr.write(printableLines(text)) })
    .showSuggestionAfterError()
    .showHelpAfterError('(fsched --help lists the commands, fsched COMMAND --help explains one)')
    .exitOverride();
  const named = Object.hasOwn(COMMANDS, first) ? COMMANDS[first] : undefined;
  const isVersion = first === '--version' || first === '-V';
  const wanted = named !== undefined ? [named] : isVersion ? [] : Object.values(COMMANDS);
  for (const load of wanted) (await load())(program, environment, makeProgram);
  return program;
}

/** Without the `[options]` that every command has, which would leave no room for what it does. */
function describeUsage(command: Command): string {
  const values = command.registeredArguments.map((value) =>
    value.required ? `<${value.name()}>` : `[${value.name()}]`,
  );
  return [command.name(), ...values].join(' ');
}
