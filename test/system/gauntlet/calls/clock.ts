/** The scenario in which the master's clock jumps ahead and back. */
import assert from 'node:assert/strict';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { ShiftedClock } from '../../../support/shifted-clock.ts';
import { sentIn } from './analysis.ts';
import { expected, type Figure, noneFails, within, yesOrNo } from './report.ts';
import type { Scenario } from './stage.ts';
import { PYTHON, startCalls, startThreeNodes, suffer, timeUntil } from './three-nodes.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const SHIFT_MS = 30 * DAY_MS;
/** The call id in the schedule's event. */
const SCHEDULED = 'scheduled';
/** The time that a due run gets to start. */
const START_MS = 10_000;

async function create(node: DaemonProcess, path: string, body: object): Promise<Record<string, string>> {
  const { status, json } = await node.post(path, body);
  assert.ok(status < 300, `${path}: ${JSON.stringify(json)}`);
  return json;
}

export const clock: Scenario = {
  title: "the master's clock is 30 days ahead",
  seconds: 6,
  async play(stage, faultMs) {
    const shifted = new ShiftedClock(`${stage.cluster.nextDataDir}.clock`);
    const roles = await startThreeNodes(stage, {
      master: {
        command: shifted.command(),
        flags: ['--keep-runs-for', '7d'],
      },
    });
    const { master } = roles;
    const run = { function_name: PYTHON.name, parameters: { id: 'retained' } };
    const { run_id: runId } = await create(master, '/submit?wait=30', run);
    const { token } = await create(master, '/tokens', {
      kind: 'api',
      scope: 'read',
      ttl_seconds: DAY_MS / 1000,
    });
    await create(master, '/schedules', {
      ...run,
      name: 'minutely',
      cron: '* * * * *',
      parameters: { id: SCHEDULED },
    });
    await startCalls(stage, roles);
    const fault = await suffer(stage, faultMs, {
      inject: () => shifted.set(master, { aheadMs: SHIFT_MS }),
      repair: () => shifted.set(master, {}),
    });
    await stage.caller.finish();

    const dueMs = Date.parse((await master.get('/schedules/minutely')).json.next_at) - Date.now();
    const hasRun = (): boolean =>
      stage.executions.some(({ id, atMs }) => id === SCHEDULED && atMs > fault.untilMs);
    const waitMs = dueMs < 2 * MINUTE_MS ? dueMs + START_MS : 0;
    await timeUntil(waitMs, hasRun);
    const withToken = await master.request('/whoami', { headers: { authorization: `Bearer ${token}` } });
    const due = within('the schedule for every minute is next due in', dueMs, MINUTE_MS);
    const figures: Figure[] = [
      noneFails('failed calls', sentIn(stage.caller.calls, fault)),
      dueMs > DAY_MS ? { ...due, seen: `${(dueMs / DAY_MS).toFixed(1)} days` } : due,
      expected('it runs again', yesOrNo(hasRun()), 'yes'),
      expected(
        'a run that is retained for 7 days exists',
        yesOrNo((await master.get(`/runs/${runId}`)).status === 200),
        'yes',
      ),
      expected('a token that is valid for a day works', yesOrNo(withToken.status === 200), 'yes'),
    ];
    return { fault, figures };
  },
};
