import { type Command, Option } from 'commander';
import type { Trigger, TriggerRequest } from '../../client/index.ts';
import { DEFAULT_PREFETCH } from '../../protocols/schema/trigger.ts';
import {
  type ApiFlags,
  flagOf,
  makeClient,
  maxSlowdownOption,
  raceOption,
  type SchedulingFlags,
  schedulingFieldsOf,
  wholeNumber,
  withApiOptions,
  withRecurringOptions,
  withStaleOption,
} from '../api-command.ts';
import { show } from '../output.ts';
import { type Column, formatPairs, formatTable, withTenantColumn, wrap } from '../table.ts';

const MORE = `
Each message body is the JSON event of one run. The result goes to the
message's reply_to queue. Messages with the same message_id share one run.
For a broker on loopback or a private network, start the nodes with
--allow-dial. Set AMQP_URL to keep the password off the command line.

Example:
  fsched trigger add orders process --amqp amqps://me:pw@broker --queue orders`;

export function registerTrigger(program: Command): void {
  const trigger = withStaleOption(withApiOptions(program.command('trigger')))
    .description('run functions from RabbitMQ queues: add, list, show, remove')
    .action((flags: ApiFlags) => list(flags));
  const adding = trigger
    .command('add <name> <function>')
    .description('run a function for each message in a queue')
    .addOption(
      new Option('--amqp <url>', 'amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST]')
        .env('AMQP_URL')
        .makeOptionMandatory(),
    )
    .requiredOption('--queue <queue>', 'the queue to consume; it must exist')
    .option('--prefetch <n>', `maximum messages in progress (default: ${DEFAULT_PREFETCH})`)
    .option('--dead-letter <queue>', 'queue for invalid and failed messages (default: QUEUE.dead-letter)')
    .addOption(
      new Option(
        '--reject',
        "reject invalid and failed messages to the queue's dead-letter exchange",
      ).conflicts('deadLetter'),
    )
    .addOption(maxSlowdownOption())
    .addOption(raceOption());
  withApiOptions(withRecurringOptions(adding))
    .addHelpText('after', MORE)
    .action((name: string, functionName: string, _own: unknown, command: Command) =>
      add(name, functionName, command.optsWithGlobals()),
    );
  withStaleOption(withApiOptions(trigger.command('list')))
    .description('list triggers and their connection state')
    .action((_own: unknown, command: Command) => list(command.optsWithGlobals()));
  withStaleOption(withApiOptions(trigger.command('show <name>')))
    .description("show a trigger's settings, status and latest failure")
    .action((name: string, _own: unknown, command: Command) => showOne(name, command.optsWithGlobals()));
  withApiOptions(trigger.command('remove <name>'))
    .description('stop consuming; messages in progress return to the queue')
    .action((name: string, _own: unknown, command: Command) => remove(name, command.optsWithGlobals()));
}

interface AddFlags extends ApiFlags, SchedulingFlags {
  readonly amqp: string;
  readonly queue: string;
  readonly prefetch?: string;
  readonly deadLetter?: string;
  readonly reject?: true;
  readonly maxSlowdown?: number;
  readonly race?: true;
}

async function add(name: string, functionName: string, flags: AddFlags): Promise<void> {
  const body: TriggerRequest = {
    ...schedulingFieldsOf(flags),
    name,
    function_name: functionName,
    url: flags.amqp,
    queue: flags.queue,
    dead_letter_queue: flags.reject ? null : flags.deadLetter,
    prefetch: flagOf('--prefetch', flags.prefetch, wholeNumber),
    max_slowdown: flags.maxSlowdown,
    race: flags.race,
  };
  show(flags, await makeClient(flags).post('/triggers', { body }), () => [
    `trigger ${name} runs ${functionName} for each message in ${flags.queue}`,
  ]);
}

const COLUMNS: readonly Column<Trigger>[] = [
  { title: 'TRIGGER', value: ({ name }) => name, cut: 'end' },
  { title: 'FUNCTION', value: (trigger) => trigger.function_name, cut: 'end' },
  { title: 'QUEUE', value: ({ queue }) => queue, cut: 'end' },
  { title: 'STATE', value: ({ status }) => status?.state ?? 'unknown' },
  { title: 'ACTIVE', value: ({ status }) => String(status?.in_progress ?? ''), align: 'right' },
  { title: 'DONE', value: ({ status }) => String(status?.succeeded ?? ''), align: 'right' },
  { title: 'FAILED', value: ({ status }) => String(status?.dead_lettered ?? ''), align: 'right' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/triggers'), ({ triggers }) =>
    triggers.length === 0
      ? ['no triggers; add one: fsched trigger add NAME FUNCTION --amqp URL --queue Q']
      : [
          ...formatTable(triggers, withTenantColumn(triggers, COLUMNS)),
          ...triggers.flatMap(({ name, status }) =>
            status?.error ? wrap(`${name} is ${status.state}: ${status.error}`) : [],
          ),
        ],
  );
}

async function showOne(name: string, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/triggers/{name}', { path: { name } }), describe);
}

function describe({ status, ...trigger }: Trigger): readonly string[] {
  const values = {
    trigger: trigger.name,
    function: trigger.function_name,
    broker: trigger.url,
    queue: trigger.queue,
    'dead letters': trigger.dead_letter_queue ?? "the queue's dead-letter exchange",
    prefetch: trigger.prefetch,
    'time limit': trigger.time_limit_seconds && `${trigger.time_limit_seconds} s`,
    'max slowdown': trigger.max_slowdown,
    'run options': trigger.options && JSON.stringify(trigger.options),
    state: status?.state ?? 'unknown',
    error: status?.error,
    messages:
      status &&
      `${status.in_progress} in progress, ${status.succeeded} succeeded, ${status.dead_lettered} dead-lettered`,
    'last failure': status?.last_failure,
    created: `${trigger.created_at} by ${trigger.created_by}`,
  };
  return formatPairs(
    Object.entries(values).flatMap(([label, value]) => (value ? [[label, String(value)] as const] : [])),
  );
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).delete('/triggers/{name}', { path: { name } }), () => [
    `trigger ${name} was removed`,
  ]);
}
