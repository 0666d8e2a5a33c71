/** A guaranteed run on a node other than the master, with emulated cache partitions. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compile, missingTools, PROGRAMS } from '../../support/c-programs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('a guaranteed run takes the only allocatable way from the pool', { skip: missingTools() }, async () => {
  await using cluster = await TestCluster.of(1, ['--llc', 'emulated', '--llc-geometry', '3x128KiB']);
  await cluster.join(['--label', 'worker']);
  using user = new FunctionUser(await cluster.master());
  const program = readFileSync(compile(PROGRAMS.sweep, user.directory));
  await user.node.upload('sweep', program, { command: './sweep' });
  await user.node.upload('sleeper.mjs', SLEEPER, { command: NODE });
  await user.ok('benchmark', 'sweep', '16');
  const submit = (name: string, size: number, ...flags: string[]) =>
    user.json('submit', name, `{"input_size":${size}}`, '--cpus', '0.1', '--requires', 'worker', ...flags);

  const { run_id: pooled } = await submit('sleeper', UNTIL_WOKEN);
  const stateOf = async () => (await user.node.get(`/runs/${pooled}`)).json.state;
  await eventually('the pool run', async () => (await stateOf()) === 'running');
  const { result } = await submit('sweep', 16, '--max-slowdown', '1.05', '--wait', '1m');
  assert.match(result.enforcement_reason, /would be enforced$/);
  assert.equal(await stateOf(), 'running');

  await wakeUntil(
    eventually('the end of the pool run', async () => (await stateOf()) === 'succeeded'),
    [pooled],
  );
});
