import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { FailedEventList, HandledEvents } from '../../client/index.ts';
import { plural } from '../../node/base/lib/format.ts';
import { printableJson } from '../../protocols/schema/text.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { inOwnWords } from '../endpoint-hints.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment } from '../format.ts';
import { FULL_ID, looksLikeId, type Purpose, SHORTEST_ID } from '../ids.ts';
import { findRun, firstOf, truncationNote } from '../lookup.ts';
import { note, show } from '../output.ts';
import { type Column, formatTable, wrap } from '../table.ts';

/** How long `--all` waits for a full queue that takes no further event. */
const PATIENCE_MS = 60_000;
const RETRY_MS = 250;
const NOTE_MS = 5000;

const MORE = `
A failed run keeps its event if it came from "fsched submit", a schedule, or an
asynchronous call. The event stays until it is replayed or discarded, or until
its run expires.

Examples:
  fsched failed-events mail                 list the failed events of mail
  fsched failed-events show 3f2a            print one
  fsched failed-events replay --all mail    run them on the current version`;

interface ListFlags extends ApiFlags {
  readonly limit: string;
}

interface ChangeFlags extends ApiFlags {
  readonly all?: string;
  readonly to?: string;
  readonly yes?: true;
}

type Verb = 'replay' | 'discard';

export function registerFailedEvents(program: Command): void {
  const events = withApiOptions(program.command('failed-events [function]'), { patient: true })
    .description('list, show and replay failed asynchronous events')
    .option('--limit <n>', 'maximum number of entries to list', '20')
    .addHelpText('after', MORE)
    .action(list);
  withApiOptions(events.command('list [function]'))
    .description('list failed events, last submitted first, and destinations that fail')
    .option('--limit <n>', 'maximum number of entries to list', '20')
    .action(list);
  withApiOptions(events.command('show <run>'))
    .description('print the event of a failed run')
    .action(showEvent);
  const changing = (verb: Verb): Command =>
    withApiOptions(events.command(`${verb} [run...]`), { patient: true })
      .option('--all <function>', 'all failed events of this function, oldest first')
      .action((runs: string[], flags: ChangeFlags) => change(verb, runs, flags));
  changing('replay')
    .description('run failed events again, on the current version')
    .option(
      '--to <qualifier>',
      'an alias or version (default: the alias of the event, or the newest version)',
    );
  changing('discard').description('delete failed events').option('--yes', 'with --all, do not ask first');
}

type Listed = FailedEventList['failed_events'][number];

const targetOf = ({ function_name: name, qualifier }: Pick<Listed, 'function_name' | 'qualifier'>): string =>
  qualifier === null ? name : `${name}@${qualifier}`;

const COLUMNS: readonly Column<Listed>[] = [
  { title: 'RUN', value: ({ run_id }) => run_id.slice(0, SHORTEST_ID.run) },
  { title: 'FUNCTION', value: targetOf, cut: 'end' },
  { title: 'FAILED', value: ({ failed_at }) => formatMoment(failed_at) },
  { title: 'TRIES', value: ({ attempts }) => String(attempts), align: 'right' },
  { title: 'ERROR', value: ({ error }) => error.split('\n', 1)[0] ?? '', cut: 'end' },
];
const TENANT_COLUMN: Column<Listed> = { title: 'TENANT', value: ({ tenant }) => tenant, cut: 'middle' };

async function list(name: string | undefined, flags: ListFlags): Promise<void> {
  const client = makeClient(flags);
  const answer = await firstOf('failed_events', wholeNumber('--limit', flags.limit), (page) =>
    client.get('/failed-events', { query: { function_name: name, ...page } }),
  );
  show(flags, answer, ({ failed_events: events, total, destinations }) => {
    const hasTenants = new Set(events.map(({ tenant }) => tenant)).size > 1;
    return [
      ...(total === 0
        ? ['no failed events']
        : formatTable(events, hasTenants ? [TENANT_COLUMN, ...COLUMNS] : COLUMNS)),
      ...truncationNote(total, events.length),
      ...destinations.flatMap(complaints),
    ];
  });
}

function complaints(state: FailedEventList['destinations'][number]): readonly string[] {
  const { destination, pending, dropped, error, last_dropped: last } = state;
  const title = `${destination} of ${targetOf(state)}`;
  return [
    ...(error === null ? [] : wrap(`${title}: ${pending} pending, because ${inOwnWords(error)}`)),
    ...(last === null
      ? []
      : wrap(`${title}: ${dropped} dropped, last run ${last.run_id}, because ${inOwnWords(last.reason)}`)),
  ];
}

const idOf = async (client: ApiClient, wanted: string, purpose: Purpose): Promise<string> =>
  FULL_ID.test(wanted) ? wanted : (await findRun(client, wanted, purpose)).run_id;

async function showEvent(wanted: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const event = await client.text('/failed-events/{run_id}', {
    path: { run_id: await idOf(client, wanted, 'read') },
  });
  // Outside strings, JSON can have a carriage return, which must not become an escape.
  process.stdout.write(`${printableJson(event.replaceAll('\r', '').trim())}\n`);
}

async function change(verb: Verb, runs: readonly string[], flags: ChangeFlags): Promise<void> {
  const { all, to } = flags;
  if ((all === undefined) === (runs.length === 0))
    throw new CliError(EXIT.USAGE, 'give either the ids of runs, or --all FUNCTION');
  const name = runs.find((each) => !looksLikeId(each));
  if (name !== undefined)
    throw new CliError(
      EXIT.USAGE,
      `${JSON.stringify(name)} is no run id; for a function, give --all FUNCTION`,
    );
  if (verb === 'discard' && all !== undefined && !flags.yes)
    await confirm(`Delete all failed events of ${all}?`, 'nothing was discarded');
  const client = makeClient(flags);
  const ask = (
    body: { run_ids: string[] } | { function_name: string; until: string | undefined },
  ): Promise<HandledEvents> =>
    verb === 'replay'
      ? client.post('/failed-events/replay', { body: { ...body, to } })
      : client.post('/failed-events/discard', { body });
  const answer =
    all === undefined
      ? await ask({
          run_ids: [...new Set(await Promise.all(runs.map((each) => idOf(client, each, 'change'))))],
        })
      : await untilDone((until) => ask({ function_name: all, until }));
  const { done, refused, remaining, obstacle } = answer;
  const past = `${verb}ed`;
  show(flags, answer, () =>
    all === undefined
      ? done.map(
          ({ run_id, replay_run_id: next }) => `${run_id} ${past}${next === null ? '' : ` as ${next}`}`,
        )
      : [`${plural(done.length, 'event')} ${past}`],
  );
  for (const [message, same] of Map.groupBy(refused, (each) => each.message))
    note(same.length === 1 ? message : `${plural(same.length, 'event')}: ${message}`);
  if (obstacle !== null) note(obstacle);
  const left = refused.length + remaining;
  if (left === 0) return;
  const isUnknown = refused.some(({ code }) => code === 'NOT_FOUND' || code === 'EXPIRED');
  throw new CliError(
    isUnknown ? EXIT.NOT_FOUND : EXIT.REFUSED,
    `${left} of ${left + done.length} not ${past}`,
  );
}

/** Repeats a request for all events of a function while it makes progress, and adds up the answers. */
async function untilDone(ask: (until: string | undefined) => Promise<HandledEvents>): Promise<HandledEvents> {
  let answer = await ask(undefined);
  let { done } = answer;
  let notedAtMs = -NOTE_MS;
  for (let idleMs = 0; answer.remaining > 0 && idleMs < PATIENCE_MS;) {
    if (performance.now() - notedAtMs >= NOTE_MS) {
      notedAtMs = performance.now();
      note([`${done.length} done, about ${answer.remaining} to go`, answer.obstacle ?? []].flat().join('; '));
    }
    await delay(RETRY_MS);
    answer = await ask(answer.until);
    done = done.concat(answer.done);
    idleMs = answer.done.length > 0 ? 0 : idleMs + RETRY_MS;
  }
  return { ...answer, done };
}
