import { type Command, Option } from 'commander';
import type { Schedule, ScheduleRequest } from '../../client/index.ts';
import { Missed, Overlap } from '../../protocols/schema/schedule.ts';
import {
  type ApiFlags,
  flagOf,
  makeClient,
  maxSlowdownOption,
  raceOption,
  type UrgencyFlags,
  urgencyOf,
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
CRON is minute, hour, day of the month, month and day of the week, or one of
@hourly, @daily, @weekly, @monthly and @yearly. Each time that is due gets one
run, also when the master changes. --missed says what becomes of times that
passed while there was no master: nothing (skip), one run for the latest
(once), or one for each of the last 24 hours (all).`;

export function registerSchedule(program: Command): void {
  const schedule = withStaleOption(withApiOptions(program.command('schedule')))
    .description('functions that are run by the clock: add, list, show, pause, resume, delete')
    .action((flags: ApiFlags) => list(flags));
  withRecurringOptions(withApiOptions(schedule.command('add <name> <function>')))
    .description('have a function run at the times of a cron expression')
    .requiredOption('--cron <cron>', "when, such as '*/5 * * * *'")
    .option('--timezone <zone>', 'in which that is meant, such as Europe/Berlin (default: UTC)')
    .option('--input-size <n>', 'input size of its runs')
    .option('--parameters <json>', 'parameters of its runs, as for submit')
    .addOption(raceOption())
    .addOption(maxSlowdownOption())
    .addOption(
      new Option('--missed <which>', 'missed times that are made up for (default: once)').choices(
        Missed.enum,
      ),
    )
    .addOption(
      new Option('--overlap <how>', 'while its last run is not over (default: allow)').choices(Overlap.enum),
    )
    .addHelpText('after', MORE)
    .action((name: string, functionName: string, _own: unknown, command: Command) =>
      add(name, functionName, command.optsWithGlobals()),
    );
  withStaleOption(withApiOptions(schedule.command('list')))
    .description('all schedules, and when each is next due')
    .action((_own: unknown, command: Command) => list(command.optsWithGlobals()));
  withStaleOption(withApiOptions(schedule.command('show <name>')))
    .description('one schedule, its last run, and why there was none')
    .action((name: string, _own: unknown, command: Command) => showOne(name, command.optsWithGlobals()));
  withApiOptions(schedule.command('pause <name>'))
    .description('make no runs until it is resumed')
    .action((name: string, _own: unknown, command: Command) => pause(name, true, command.optsWithGlobals()));
  withApiOptions(schedule.command('resume <name>'))
    .description('go on with the next time that is due')
    .action((name: string, _own: unknown, command: Command) => pause(name, false, command.optsWithGlobals()));
  withApiOptions(schedule.command('delete <name>'))
    .description('make no more runs; those that were made stay')
    .action((name: string, _own: unknown, command: Command) => remove(name, command.optsWithGlobals()));
}

interface AddFlags extends ApiFlags, UrgencyFlags {
  readonly cron: string;
  readonly timezone?: string;
  readonly inputSize?: string;
  readonly parameters?: string;
  readonly race?: true;
  readonly maxSlowdown?: number;
  readonly missed?: ScheduleRequest['missed'];
  readonly overlap?: ScheduleRequest['overlap'];
}

async function add(name: string, functionName: string, flags: AddFlags): Promise<void> {
  const { cron, timezone, inputSize, parameters, maxSlowdown, missed, overlap } = flags;
  if (inputSize !== undefined && parameters !== undefined)
    throw new CliError(EXIT.USAGE, '--input-size: write it into the parameters, as {"input_size": 1000}');
  const request: ScheduleRequest = {
    ...urgencyOf(flags),
    name,
    function_name: functionName,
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
    `schedule ${name} is next due at ${next === null ? 'no time' : formatMoment(next)}`,
  ]);
}

const COLUMNS: readonly Column<Schedule>[] = [
  { title: 'SCHEDULE', value: ({ name }) => name, cut: 'end' },
  { title: 'FUNCTION', value: (schedule) => schedule.function_name, cut: 'end' },
  { title: 'CRON', value: ({ cron }) => cron, cut: 'end' },
  { title: 'NEXT', value: nextOf },
  { title: 'LAST RUN', value: ({ last_run: last }) => (last === null ? '' : (last.state ?? 'expired')) },
];

function nextOf({ paused, next_at: next }: Schedule): string {
  if (paused) return 'paused';
  return next === null ? 'never' : formatMoment(next);
}

async function list(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).get('/schedules');
  show(flags, answer, ({ schedules }) =>
    schedules.length === 0
      ? ['no schedules: "fsched schedule add NAME FUNCTION --cron CRON" makes one']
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
            `${last.run_id}, ${last.state ?? 'forgotten'}, due ${formatMoment(last.due_at)}`,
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
  show(flags, answer, () => [`schedule ${name} is deleted`]);
}
