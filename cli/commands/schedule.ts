import { type Command, Option } from 'commander';
import type { Schedule, ScheduleRequest } from '../../client/index.ts';
import { shellLine } from '../../node/base/lib/shell-quote.ts';
import { Missed, Overlap } from '../../protocols/schema/schedule.ts';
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
import { encodeJson } from '../api-request.ts';
import { readEvent } from '../event.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment } from '../format.ts';
import { show } from '../output.ts';
import { writeSubmission } from '../submit-batch.ts';
import { type Column, formatPairs, formatTable, withTenantColumn } from '../table.ts';

const MORE = `
CRON is minute, hour, day of month, month and day of week, or one of @hourly,
@daily, @weekly, @monthly and @yearly. Each occurrence creates one run, even
across a failover. --missed handles occurrences that passed without a master:
ignore them (skip), run the latest (once), or run all from the last 24 hours
(all).

Examples:
  fsched schedule add nightly report --cron '0 3 * * *'
  fsched schedule add sessions shop --cron @daily -- ./manage.py cleanup`;

export function registerSchedule(program: Command): void {
  const schedule = withStaleOption(withApiOptions(program.command('schedule')))
    .description('manage cron schedules')
    .action(list);
  withRecurringOptions(withApiOptions(schedule.command('add <name> <function> [command...]')))
    .usage('[options] <name> <function> [-- <command...>]')
    .description('run a function, or a command in its environment, on a cron schedule')
    .requiredOption('--cron <cron>', "cron expression, such as '*/5 * * * *'")
    .option('--timezone <zone>', 'time zone of --cron, such as Europe/Berlin (default: UTC)')
    .option('--input-size <n>', 'input size of each run')
    .option('--parameters <json>', 'parameters of each run, as for submit')
    .addOption(raceOption())
    .addOption(maxSlowdownOption())
    .addOption(
      new Option('--missed <which>', 'which missed occurrences to run (default: once)').choices(Missed.enum),
    )
    .addOption(
      new Option(
        '--overlap <how>',
        'what to do if the previous run has not finished (default: allow)',
      ).choices(Overlap.enum),
    )
    .addHelpText('after', MORE)
    .action(add);
  withStaleOption(withApiOptions(schedule.command('list')))
    .description('list schedules and their next run times')
    .action(list);
  withStaleOption(withApiOptions(schedule.command('show <name>')))
    .description('show a schedule with its last run and last skipped occurrence')
    .action(showOne);
  withApiOptions(schedule.command('pause <name>'))
    .description('stop creating runs until the schedule is resumed')
    .action((name: string, flags: ApiFlags) => pause(name, true, flags));
  withApiOptions(schedule.command('resume <name>'))
    .description('resume a schedule at its next occurrence')
    .action((name: string, flags: ApiFlags) => pause(name, false, flags));
  withApiOptions(schedule.command('delete <name>'))
    .description('delete a schedule; its existing runs remain')
    .action(remove);
}

interface AddFlags extends ApiFlags, SchedulingFlags {
  readonly cron: string;
  readonly timezone?: string;
  readonly inputSize?: string;
  readonly parameters?: string;
  readonly race?: true;
  readonly maxSlowdown?: number;
  readonly missed?: ScheduleRequest['missed'];
  readonly overlap?: ScheduleRequest['overlap'];
}

async function add(name: string, functionName: string, command: string[], flags: AddFlags): Promise<void> {
  if (command.length === 0 && process.argv.at(-1) === '--')
    throw new CliError(
      EXIT.USAGE,
      'the command after "--" is missing; to call the function instead, leave "--" out',
    );
  const { cron, timezone, inputSize, parameters, maxSlowdown, missed, overlap } = flags;
  if (inputSize !== undefined && parameters !== undefined)
    throw new CliError(
      EXIT.USAGE,
      '--input-size cannot be combined with --parameters: put it in the parameters, as {"input_size": 1000}',
    );
  const request: ScheduleRequest = {
    ...schedulingFieldsOf(flags),
    name,
    function_name: functionName,
    command: command.length > 0 ? command : undefined,
    cron,
    timezone,
    race: flags.race,
    max_slowdown: maxSlowdown,
    missed,
    overlap,
  };
  const event =
    inputSize === undefined
      ? await flagOf('--parameters', parameters, readEvent)
      : JSON.stringify({ input_size: wholeNumber('--input-size', inputSize) });
  const body = encodeJson(writeSubmission(request, event));
  show(flags, await makeClient(flags).post('/schedules', { body }), ({ next_at: next }) => [
    `schedule ${name} is next due at ${next === null ? 'no time' : formatZoned(next)}`,
  ]);
}

const COLUMNS: readonly Column<Schedule>[] = [
  { title: 'SCHEDULE', value: ({ name }) => name, cut: 'end' },
  { title: 'FUNCTION', value: (schedule) => schedule.function_name, cut: 'end' },
  { title: 'CRON', value: ({ cron }) => cron, cut: 'end' },
  { title: 'NEXT', value: (schedule) => nextOf(schedule, formatMoment) },
  { title: 'LAST RUN', value: ({ last_run: last }) => (last === null ? '' : (last.state ?? 'expired')) },
];

/** Names the local time zone, because a schedule can have another. */
const formatZoned = (at: string): string =>
  `${formatMoment(at)} (${Intl.DateTimeFormat().resolvedOptions().timeZone})`;

function nextOf({ paused, next_at: next }: Schedule, format = formatZoned): string {
  if (paused) return 'paused';
  return next === null ? 'never' : format(next);
}

async function list(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).get('/schedules');
  show(flags, answer, ({ schedules }) =>
    schedules.length === 0
      ? ['no schedules: "fsched schedule add NAME FUNCTION --cron CRON" creates one']
      : formatTable(schedules, withTenantColumn(schedules, COLUMNS)),
  );
}

async function showOne(name: string, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/schedules/{name}', { path: { name } }), describe);
}

function describe(schedule: Schedule): readonly string[] {
  const { last_run: last, last_skipped: skipped, parameters, trouble } = schedule;
  return formatPairs([
    ['schedule', schedule.name],
    ['function', schedule.function_name],
    ...(schedule.command ? [['command', shellLine(schedule.command)] as const] : []),
    ['cron', `${schedule.cron} (${schedule.timezone})`],
    ...(parameters === null ? [] : [['parameters', JSON.stringify(parameters)] as const]),
    ...(schedule.time_limit_seconds === undefined
      ? []
      : [['time limit', `${schedule.time_limit_seconds} s`] as const]),
    ...(schedule.options ? [['run options', JSON.stringify(schedule.options)] as const] : []),
    ['missed', schedule.missed],
    ['overlap', schedule.overlap],
    ['next', nextOf(schedule)],
    ...(trouble === null ? [] : [['due now', `no run yet: ${trouble}`] as const]),
    ...(last === null
      ? []
      : [
          [
            'last run',
            `${last.run_id}, ${last.state ?? 'expired'}, due ${formatMoment(last.due_at)}`,
          ] as const,
        ]),
    ...(skipped === null
      ? []
      : [['last skipped', `${formatMoment(skipped.due_at)}: ${skipped.reason}`] as const]),
    ['created', `${schedule.created_at} by ${schedule.created_by}`],
  ]);
}

async function pause(name: string, paused: boolean, flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).post('/schedules/{name}/pause', {
    path: { name },
    body: { paused },
  });
  show(flags, answer, (schedule) => [
    paused ? `schedule ${name} is paused` : `schedule ${name} is next due at ${nextOf(schedule)}`,
  ]);
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).delete('/schedules/{name}', { path: { name } });
  show(flags, answer, () => [`schedule ${name} deleted`]);
}
