/** Submits items as separate runs when an array cannot be used. After an early stop, it reports the accepted items. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Submission } from '../../client/index.ts';
import { type ApiFlags, repeatable } from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { print, show } from '../output.ts';
import { writeSubmission } from '../submit-batch.ts';
import { type Session, withOutcome } from './session.ts';
import { fitRequest, type Source } from './source.ts';

const RUNS_PER_REQUEST = 500;
const FULL_QUEUE_MS = 1000;

export async function submitRuns(
  session: Session,
  shared: Submission,
  { items, label }: Source,
  flags: ApiFlags,
): Promise<void> {
  // Any item of a request can be refused while later ones are accepted.
  const ids: (string | null)[] = items.map(() => null);
  let printed = 0;
  let asked: readonly number[] = [];
  const printUpTo = (end: number): void => {
    if (!flags.json && !session.isOutputClosed) print(ids.slice(printed, end).filter((id) => id !== null));
    printed = end;
  };
  try {
    while (printed < items.length) {
      const open = ids
        .slice(printed, printed + RUNS_PER_REQUEST)
        .flatMap((id, at) => (id === null ? printed + at : []));
      const runs = fitRequest(open.map((index) => writeSubmission(shared, items[index])));
      asked = open.slice(0, runs.length);
      const request = { body: encodeJson(`{"runs":[${runs.join()}]}`), headers: repeatable() };
      const answer = await session.ask((client) => client.post('/runs/batch', request));
      let refusal: string | undefined;
      for (const [at, index] of asked.entries()) {
        const run = answer.runs[at];
        if (run !== undefined && 'run_id' in run) ids[index] = run.run_id;
        else if (run?.code !== 'QUEUE_FULL' && run?.code !== 'UNAVAILABLE')
          refusal ??= `${label(index)}: ${run?.message ?? 'missing from the response'}`;
      }
      if (refusal !== undefined) throw new CliError(EXIT.FAILED, refusal);
      const gap = ids.indexOf(null, printed);
      printUpTo(gap === -1 ? ids.length : gap);
      if (asked.includes(gap)) await sleep(FULL_QUEUE_MS);
    }
  } catch (error) {
    const accepted = ids.flatMap((id, index) => (id === null ? [] : index));
    const unknown = session.isUnanswered ? `; unconfirmed: ${describe(asked, label)}` : '';
    throw withOutcome(
      error,
      `accepted ${accepted.length} of ${items.length}: ${describe(accepted, label)}${unknown}`,
    );
  } finally {
    printUpTo(ids.length);
    if (flags.json) show(flags, { run_ids: ids.filter((id) => id !== null) }, () => []);
  }
}

/** Formats ascending indexes as ranges, such as "line 1, line 3 to line 9". */
function describe(indexes: readonly number[], label: Source['label']): string {
  const parts = indexes.map((index, at) => {
    if (indexes[at - 1] !== index - 1) return `${at === 0 ? '' : ', '}${label(index)}`;
    return indexes[at + 1] === index + 1 ? '' : ` to ${label(index)}`;
  });
  return parts.join('') || 'none';
}
