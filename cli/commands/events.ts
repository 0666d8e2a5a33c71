import type { Command } from 'commander';
import type { Event } from '../../client/index.ts';
import { MEMBER_WORDS } from '../../node/present/event-text.ts';
import { printableJson } from '../../protocols/schema/text.ts';
import { type ApiFlags, makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { followEvents } from '../event-stream.ts';
import { EXIT } from '../exit-codes.ts';
import { formatBytes, formatMoment, formatSeconds, plural } from '../format.ts';
import { findRun } from '../lookup.ts';
import { print } from '../output.ts';
import { onInterrupt } from '../signals.ts';

const MORE = `
Any node tells them, with or without a master. It goes on until Ctrl-C; when the
node is restarted meanwhile, no event is left out. With --json each line is an
event with its id, for --after at the same or another node.`;

export function registerEvents(program: Command): void {
  withApiOptions(program.command('events'), { patient: true })
    .description('what happens in the cluster, as it happens')
    .option('--run <run>', 'only of this run')
    .option('--task <task>', 'only of this task (id), or function (name)')
    .option('--node <node>', 'only of this node (peer id or name)')
    .option('--type <type>', 'only these, such as run-ended or member-joined')
    .option('--after <id>', 'also those after this id; 0: all that the node still has')
    .addHelpText('after', MORE)
    .action(showEvents);
}

interface EventsFlags extends ApiFlags {
  readonly run?: string;
  readonly task?: string;
  readonly node?: string;
  readonly type?: Event['type'];
  readonly after?: string;
}

async function showEvents(flags: EventsFlags): Promise<void> {
  const client = makeClient(flags);
  const { task, node, type } = flags;
  const after = flags.after === undefined ? undefined : wholeNumber('--after', flags.after);
  const run = flags.run === undefined ? undefined : (await findRun(client, flags.run)).run_id;
  const interrupted = new AbortController();
  const forget = onInterrupt(() => interrupted.abort());
  for await (const event of followEvents(client, { run, task, node, type, after }, interrupted.signal)) {
    if (flags.json) process.stdout.write(`${printableJson(JSON.stringify(event))}\n`);
    else print([`${event.at === null ? ' '.repeat(19) : formatSecond(event.at)}  ${describe(event)}`]);
  }
  forget();
  process.exitCode = EXIT.INTERRUPTED;
}

const formatSecond = (at: string): string => `${formatMoment(at)}:${at.slice(17, 19)}`;

type RunEvent = Extract<Event, { run_id: string }>;

const runOf = ({ purpose, run_id: id, function_name: name }: RunEvent): string =>
  `${purpose === 'benchmark' ? 'measurement' : purpose} ${id} of ${name}`;

/** One that nobody knows any more is told by the end of its id. */
const nodeOf = ({
  node,
  node_name: name,
}: {
  readonly node: string | null;
  readonly node_name: string | null;
}) => name ?? `…${node?.slice(-6)}`;

const ENDED: Readonly<Record<Extract<Event, { type: 'run-ended' }>['state'], string>> = {
  succeeded: 'succeeded',
  failed: 'failed',
  timed_out: 'timed out',
  cancelled: 'was cancelled',
  lost: 'is lost',
};

function describeEnd(event: Extract<Event, { type: 'run-ended' }>): string {
  const { node, seconds, state, error } = event;
  const where = node === null ? '' : ` on ${nodeOf(event)}`;
  const took = seconds === null ? '' : ` after ${formatSeconds(seconds)}`;
  const why = error === null || state === 'cancelled' ? '' : `: ${error}`;
  return `${runOf(event)} ${ENDED[state]}${where}${took}${why}`;
}

function describe(event: Event): string {
  switch (event.type) {
    case 'run-queued':
      return `${runOf(event)} waits`;
    case 'run-placed':
      return `${runOf(event)} goes to ${nodeOf(event)} with ${plural(event.ways, 'way')}, attempt ${event.attempt}`;
    case 'run-started':
      return `${runOf(event)} has started on ${nodeOf(event)}`;
    case 'run-requeued':
      return `${runOf(event)} waits again; attempt ${event.attempt} on ${nodeOf(event)} came to nothing: ${event.reason}`;
    case 'run-raced':
      return `${runOf(event)} has taken ${formatSeconds(event.after_seconds)} instead of ${formatSeconds(event.expected_seconds)} and gets a second attempt on ${nodeOf(event)}`;
    case 'run-ended':
      return describeEnd(event);
    case 'task-uploaded':
      return `task ${event.task_id}, ${event.function_name}, was uploaded (${formatBytes(event.size)})`;
    case 'task-benchmarked':
      return `task ${event.task_id}, ${event.function_name}, was measured at input size ${event.input_size} on ${nodeOf(event)} (${event.profiler})`;
    case 'task-deleted':
      return `task ${event.task_id}, ${event.function_name}, was deleted`;
    case 'member-joined':
    case 'member-left':
    case 'member-drained':
    case 'member-undrained':
      return `${nodeOf(event)} ${MEMBER_WORDS[event.type]}`;
    case 'master-changed':
      return `${nodeOf(event)} is master (term ${event.term})`;
    case 'model-changed':
      return `version ${event.version} of the model is the current one`;
    case 'events-missed':
      return 'this node no longer has all events since then; "fsched runs" shows what became of runs';
    case 'events-ended':
      return event.reason;
    default:
      // Of a newer node.
      return (event as Event).type;
  }
}
