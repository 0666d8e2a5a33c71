import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerDrain, workOf } from '../../../cli/commands/drain.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { runCommand } from './run-command.ts';

test('a drain does not count workers and instances as runs', () => {
  const instances = [{ id: 'b', task_id: 't', state: 'active' as const }];
  assert.deepEqual([{ runs: 2 }, { runs: 2, instances }, { runs: 1, instances }].map(workOf), [
    '2 runs',
    '1 run',
    'workers or instances',
  ]);
});

test('a drain counts other drained voters as about to stop, and names them', async (t) => {
  const drainLast = (voters: readonly string[], drained: readonly string[]) => {
    const members = ['n1', 'n2', 'n3', 'n4', 'n5'].map((id) => ({
      id,
      name: id,
      alive: true,
      runs: 0,
      drained: drained.includes(id),
    }));
    return runCommand(t, registerDrain, `drain ${drained.at(-1)}`, {
      'GET /cluster': [200, { members, voters, master: 'n1' }],
      [`POST /cluster/workers/${drained.at(-1)}/drain`]: [200, {}],
    });
  };
  const three = ['n1', 'n2', 'n3'];
  await assert.rejects(drainLast(three, ['n2', 'n3']), /loses the quorum.*"fsched undrain n2"/);
  assert.match((await drainLast(three, ['n4', 'n3'])).stdout, /safe to stop/);
  assert.match((await drainLast(three, ['n2', 'n3', 'n4'])).stdout, /safe to stop/);
  assert.match((await drainLast([...three, 'n4', 'n5'], ['n2', 'n3'])).stdout, /safe to stop/);
});

/** Drains a worker that has no runs. Each poll finds it in the next state, and the last state stays. */
function drainThrough(t: TestContext, ...states: readonly object[]) {
  const views = [{ drained: false }, ...states];
  const cluster = () => {
    const state = views.length > 1 ? views.shift() : views[0];
    const worker = { id: 'n2', name: 'n2', alive: true, runs: 0, drained: true, ...state };
    return { members: [worker], voters: ['n1'], master: 'n1' };
  };
  return runCommand(t, registerDrain, 'drain n2', {
    'GET /cluster': () => [200, cluster()],
    'POST /cluster/workers/n2/drain': [200, {}],
  });
}
const MOVING = { drain: { in_progress: true, obstacles: [] } };

test('an empty node is safe to stop only once its work has started elsewhere', async (t) => {
  const ended = (...obstacles: string[]) => ({ drain: { in_progress: false, obstacles } });
  await assert.rejects(drainThrough(t, MOVING, ended('function f: it does not start')), {
    exitCode: EXIT.FAILED,
    message: /^do not stop n2.*\nfunction f: it does not start$/,
  });
  assert.match((await drainThrough(t, MOVING, ended())).stdout, /safe to stop/);
});

test('a node that is undrained during the wait is not safe to stop', async (t) => {
  await assert.rejects(drainThrough(t, MOVING, { drained: false }), {
    exitCode: EXIT.FAILED,
    message: /n2 was undrained/,
  });
});
