import { type Command, Option } from 'commander';
import type { Trigger, TriggerRequest } from '../../client/index.ts';
import { type TriggerRow, triggerRows } from '../../node/api/ui/shared/trigger-rows.ts';
import type { SourceFields } from '../../protocols/schema/event-source-fields.ts';
import { DEFAULT_PREFETCH } from '../../protocols/schema/trigger.ts';
import { ifFound } from '../api-client.ts';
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
import { CliError, EXIT } from '../exit-codes.ts';
import { show } from '../output.ts';
import { type Column, formatPairs, formatTable, withTenantColumn, wrap } from '../table.ts';
import { droppedFlags } from '../triggers/dropped-flags.ts';
import {
  SOURCE_FLAGS,
  type SourceFlags,
  sourceRequestOf,
  withSourceOptions,
} from '../triggers/source-flags.ts';
import { describeSource } from '../triggers/source-view.ts';

const MORE = `
With --sqs, --kafka or --direct, the function gets batches in Lambda's event
format. Credentials come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and
AWS_SESSION_TOKEN, or from KAFKA_USERNAME and KAFKA_PASSWORD. Repeat the
whole command to change the settings or the credentials.

With --amqp alone, each message body is the JSON event of one run. The result
goes to the message's reply_to queue. Messages with the same message_id share
one run. Set AMQP_URL to keep the password off the command line.

For a broker on loopback or a private network, give the tenant a network rule,
or start the nodes with --allow-dial.

Examples:
  fsched trigger add orders process --sqs "$QUEUE_URL"
  fsched trigger add clicks count --kafka broker:9092 --topic clicks
  fsched trigger add orders process --amqp amqps://me:pw@broker --queue orders`;

export function registerTrigger(program: Command): void {
  const trigger = withStaleOption(withApiOptions(program.command('trigger')))
    .description('run functions from SQS, Kafka and RabbitMQ')
    .action(list);
  const adding = trigger
    .command('add <name> <function>')
    .description('run a function for the messages of a queue or topic')
    .addOption(new Option('--amqp <url>', 'amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST]').env('AMQP_URL'))
    .option('--queue <queue>', 'RabbitMQ: the queue to consume; it must exist')
    .option('--prefetch <n>', `maximum messages in progress (default: ${DEFAULT_PREFETCH})`)
    .option(
      '--dead-letter <queue>',
      'queue or topic for failed messages (RabbitMQ default: QUEUE.dead-letter)',
    )
    .addOption(
      new Option(
        '--reject',
        "reject invalid and failed messages to the queue's dead-letter exchange",
      ).conflicts('deadLetter'),
    )
    .addOption(maxSlowdownOption())
    .addOption(raceOption());
  const durable = withRecurringOptions(adding).options.map((option) => option.attributeName());
  const own = [...withSourceOptions(adding).options];
  withApiOptions(adding)
    .addHelpText('after', MORE)
    .action((name: string, functionName: string, flags: AddFlags) => {
      const kind = flags.sqs !== undefined ? 'sqs' : flags.kafka !== undefined ? 'kafka' : 'rabbitmq';
      if (kind === 'rabbitmq' && (flags.amqp === undefined || flags.queue === undefined))
        throw new CliError(
          EXIT.USAGE,
          'give --sqs URL, --kafka BROKERS with --topic, or --amqp URL with --queue',
        );
      const isDurable = kind === 'rabbitmq' && !flags.direct;
      const isForeign = (key: string): boolean =>
        adding.getOptionValueSource(key) === 'cli' &&
        !(isDurable ? durable : SOURCE_FLAGS[kind]).includes(key);
      const foreign = own.find((option) => isForeign(option.attributeName()));
      const mode = isDurable ? '--amqp without --direct' : kind === 'rabbitmq' ? '--direct' : `--${kind}`;
      if (foreign !== undefined) throw new CliError(EXIT.USAGE, `${foreign.long} does not apply to ${mode}`);
      return isDurable ? add(name, functionName, flags) : addSource(name, kind, functionName, flags);
    });
  for (const [verb, description] of [
    ['pause', 'stop calling the function; messages wait in the broker'],
    ['resume', 'continue after a pause'],
  ] as const)
    withApiOptions(trigger.command(`${verb} <name>`))
      .description(description)
      .action((name: string, flags: ApiFlags) => pause(name, verb === 'pause', flags));
  withStaleOption(withApiOptions(trigger.command('list')))
    .description('list triggers and their connection state')
    .action(list);
  withStaleOption(withApiOptions(trigger.command('show <name>')))
    .description("show a trigger's settings, status and latest failure")
    .action(showOne);
  withApiOptions(trigger.command('remove <name>'))
    .description('stop consuming; messages in progress return to the queue')
    .action(remove);
}

interface AddFlags extends ApiFlags, SchedulingFlags, SourceFlags {
  readonly prefetch?: string;
  readonly reject?: true;
  readonly maxSlowdown?: number;
  readonly race?: true;
}

async function add(name: string, functionName: string, flags: AddFlags): Promise<void> {
  const body: TriggerRequest = {
    ...schedulingFieldsOf(flags),
    name,
    function_name: functionName,
    url: flags.amqp ?? '',
    queue: flags.queue ?? '',
    dead_letter_queue: flags.reject ? null : flags.deadLetter,
    prefetch: flagOf('--prefetch', flags.prefetch, wholeNumber),
    max_slowdown: flags.maxSlowdown,
    race: flags.race,
  };
  show(flags, await makeClient(flags).post('/triggers', { body }), () => [
    `trigger ${name} runs ${functionName} for each message in ${flags.queue}`,
  ]);
}

async function addSource(
  name: string,
  kind: keyof typeof SOURCE_FLAGS,
  functionName: string,
  flags: AddFlags,
): Promise<void> {
  const body = await sourceRequestOf(kind, functionName, flags);
  const client = makeClient(flags);
  const path = { name };
  const stored = flags.reset ? null : await ifFound(client.get('/event-sources/{name}', { path }));
  const target = { name, functionName, tenant: stored?.tenant ?? '' };
  const dropped = stored ? droppedFlags(target, stored as SourceFields, body as SourceFields) : [];
  if (dropped.length > 0)
    throw new CliError(
      EXIT.USAGE,
      `trigger ${name} has ${dropped.join(', ')}; repeat these flags as in "fsched trigger show ${name}", or give --reset to drop them`,
    );
  show(flags, await client.put('/event-sources/{name}', { path, body }), (source) => [
    `trigger ${name} ${source.paused ? 'is paused, and will call' : 'calls'} ${functionName} with batches from ${triggerRows([], [source])[0]?.source}`,
  ]);
}

const number = (title: string, key: 'backlog' | 'active' | 'done' | 'failed'): Column<TriggerRow> => ({
  title,
  value: (row) => String(row[key] ?? ''),
  align: 'right',
});

const COLUMNS: readonly Column<TriggerRow>[] = [
  { title: 'TRIGGER', value: ({ name }) => name, cut: 'end' },
  { title: 'FUNCTION', value: ({ functionName }) => functionName, cut: 'end' },
  { title: 'QUEUE', value: ({ source }) => source, cut: 'end' },
  { title: 'STATE', value: ({ state }) => state },
  ...[number('ACTIVE', 'active'), number('DONE', 'done'), number('FAILED', 'failed')],
];

async function list(flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const all = {
    ...(await client.get('/triggers')),
    event_sources: [],
    ...(await ifFound(client.get('/event-sources'))),
  };
  const rows = triggerRows(all.triggers, all.event_sources);
  const columns = all.event_sources.length > 0 ? [...COLUMNS, number('BACKLOG', 'backlog')] : COLUMNS;
  show(flags, all, () =>
    rows.length === 0
      ? ['no triggers; "fsched trigger add --help" shows how to add one']
      : [
          ...formatTable(rows, withTenantColumn(rows, columns)),
          ...rows.flatMap(({ name, state, error }) => (error ? wrap(`${name} is ${state}: ${error}`) : [])),
        ],
  );
}

async function showOne(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const path = { name };
  const source = await ifFound(client.get('/event-sources/{name}', { path }));
  if (source !== null) show(flags, source, describeSource);
  else show(flags, await client.get('/triggers/{name}', { path }), describe);
}

async function pause(name: string, paused: boolean, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const path = { name };
  if (await ifFound(client.get('/triggers/{name}', { path })))
    throw new CliError(
      EXIT.USAGE,
      `trigger ${name} makes a run per message, and cannot be paused; remove it instead`,
    );
  show(flags, await client.post('/event-sources/{name}/pause', { path, body: { paused } }), () => [
    `trigger ${name} is ${paused ? 'paused' : 'resumed'}`,
  ]);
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
  const client = makeClient(flags);
  const path = { name };
  const isSource = (await ifFound(client.get('/event-sources/{name}', { path }))) !== null;
  const removed = isSource
    ? client.delete('/event-sources/{name}', { path })
    : client.delete('/triggers/{name}', { path });
  show(flags, await removed, () => [`trigger ${name} was removed`]);
}
