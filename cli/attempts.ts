/** Shows the outcomes and the output of single attempts of a run. */
import { once } from 'node:events';
import type { RunDetail } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import { note, passOn } from './output.ts';

export const describeAttempts = ({ run_id: id, earlier_attempts: attempts = [] }: RunDetail) =>
  attempts.map(({ attempt, state, exit_status: status, error }): readonly [string, string] => [
    `attempt ${attempt}`,
    status === null
      ? [state, error ?? []].flat().join(': ')
      : `${state}, exit status ${status}: fsched logs ${id} --attempt ${attempt}`,
  ]);

export async function printAttemptOutput(
  client: ApiClient,
  run: RunDetail,
  attempt: number,
  stream: 'stdout' | 'stderr',
): Promise<void> {
  const write = passOn(process.stdout);
  const request = { path: { run_id: run.run_id, attempt: String(attempt) }, query: { stream } };
  for await (const chunk of await client.open('get', '/runs/{run_id}/attempts/{attempt}/output', request))
    if (!write(chunk)) await once(process.stdout, 'drain');
  const outcome = run.earlier_attempts?.find((each) => each.attempt === attempt) ?? run.result;
  if (outcome?.[`${stream}_truncated`])
    note(`${stream} of attempt ${attempt} was truncated at the node's --output-limit-bytes`);
}
