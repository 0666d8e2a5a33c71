import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { ArrayStatus, CancelAnswer, RunDetail } from '../../client/index.ts';
import { readText } from '../../protocols/input/text.ts';
import { type ApiFlags, withApiOptions } from '../api-command.ts';
import { hasExitCode, isRefusal, Session, withOutcome } from '../arrays/session.ts';
import { cancelArray, findArray, summarize } from '../arrays/status.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { FULL_ID, isTooShort, SHORTEST_ID } from '../ids.ts';
import { findRun } from '../lookup.ts';
import { note, show } from '../output.ts';

type RunOutcome = CancelAnswer['runs'][number];
type Outcome = RunOutcome | ArrayStatus;

const IDS_PER_REQUEST = 5000;

export function registerCancel(program: Command): void {
  withApiOptions(program.command('cancel <run...>'))
    .description('cancel runs or whole arrays; - reads their ids from standard input')
    .action(cancel);
}

async function cancel(written: readonly string[], flags: ApiFlags): Promise<void> {
  const session = new Session(flags);
  const texts = await Promise.all(written.map((each) => (each === '-' ? readIds() : each)));
  const ids = [...new Set(texts.join(' ').match(/[^\s,]+/g))];
  if (ids.length <= 1)
    return show(flags, await cancelOne(session, ids[0] ?? ''), (outcome) => [describe(outcome)]);
  const outcomes: Outcome[] = [];
  session.protect();
  try {
    for (let at = 0; at < ids.length; at += IDS_PER_REQUEST)
      for await (const outcome of cancelMany(session, ids.slice(at, at + IDS_PER_REQUEST)))
        outcomes.push(outcome);
  } catch (error) {
    throw withOutcome(
      error,
      `only the first ${outcomes.length} of ${ids.length} ids are confirmed; the command is safe to repeat`,
    );
  } finally {
    const answer = {
      runs: outcomes.filter((each) => 'run_id' in each),
      arrays: outcomes.filter((each) => !('run_id' in each)),
    };
    show(flags, answer, () => outcomes.filter((each) => 'state' in each).map(describe));
    if (!flags.json) for (const each of outcomes) if ('code' in each) note(describe(each));
  }
  const refused = outcomes.filter((each) => 'code' in each);
  if (refused.length === 0) return;
  const exitCode = refused.some(({ code }) => code === 'NOT_FOUND') ? EXIT.NOT_FOUND : EXIT.REFUSED;
  throw new CliError(exitCode, `${refused.length} of ${ids.length} were not cancelled`);
}

async function readIds(): Promise<string> {
  const text = readText(await buffer(process.stdin));
  if (!text.ok) throw new CliError(EXIT.USAGE, `standard input ${text.error}`);
  return text.value;
}

function describe(outcome: Outcome): string {
  if (!('run_id' in outcome)) return summarize(outcome);
  return 'code' in outcome ? outcome.message : `run ${outcome.run_id} is ${outcome.state}`;
}

async function cancelOne(session: Session, wanted: string): Promise<RunDetail | ArrayStatus> {
  try {
    const { run_id } = await findRun(session.client, wanted, 'change');
    return await session.client.delete('/runs/{run_id}', { path: { run_id } });
  } catch (error) {
    if (!hasExitCode(error, EXIT.NOT_FOUND)) throw error;
    const array = await findArray(session, wanted, 'change').catch((other: unknown) => {
      if (!hasExitCode(other, EXIT.NOT_FOUND)) throw other;
      if (!isTooShort({ kind: 'array', text: wanted, purpose: 'change' })) throw error;
      throw new CliError(
        EXIT.NOT_FOUND,
        `there is no run or array ${JSON.stringify(wanted)}: give at least ${SHORTEST_ID.run} characters of a run's id, or at least ${SHORTEST_ID.array} characters of an array's`,
      );
    });
    return cancelArray(session, array);
  }
}

/**
 * Cancels runs and arrays. All full run ids are cancelled in one request. Id prefixes and arrays take one request
 * each.
 */
async function* cancelMany(session: Session, ids: readonly string[]): AsyncGenerator<Outcome> {
  const known = await cancelRuns(
    session,
    ids.filter((id) => FULL_ID.test(id)),
  );
  for (const id of ids)
    yield known.get(id) ??
      (await session.ask(() =>
        cancelOne(session, id).catch((error: unknown): RunOutcome => {
          if (!isRefusal(error) && !hasExitCode(error, EXIT.USAGE)) throw error;
          return {
            run_id: id,
            code: error.exitCode === EXIT.NOT_FOUND ? 'NOT_FOUND' : 'CONFLICT',
            message: error.message,
          };
        }),
      ));
}

/** Cancels runs in bulk, and returns their outcomes by id. Ids of arrays are omitted from the result. */
async function cancelRuns(session: Session, ids: string[]): Promise<ReadonlyMap<string, RunOutcome>> {
  const outcomes = new Map<string, RunOutcome>();
  if (ids.length === 0) return outcomes;
  const { runs } = await session.ask((client) => client.post('/runs/cancel', { body: { run_ids: ids } }));
  for (const run of runs) outcomes.set(run.run_id, run);
  if (!runs.some((run) => 'code' in run && run.code === 'NOT_FOUND')) return outcomes;
  const { arrays } = await session.ask((client) => client.get('/arrays', { query: { limit: 1000 } }));
  for (const { array_id: id } of arrays) outcomes.delete(id);
  return outcomes;
}
