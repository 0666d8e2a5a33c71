import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registerDrain, workOf } from '../../../cli/commands/drain.ts';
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
