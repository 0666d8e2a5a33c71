import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, processesOf, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('an unusually slow run gets a speculative attempt on another node, and that attempt finishes first', async () => {
  await using cluster = await TestCluster.of(3);
  const node = await cluster.follower();
  await node.upload('sleeper.mjs', SLEEPER, { command: NODE });
  const submit = async (): Promise<string> => {
    const request = { function_name: 'sleeper', parameters: { input_size: UNTIL_WOKEN } };
    const reply = await node.post('/submit', { ...request, race: true, time_limit_seconds: 3600 });
    assert.equal(reply.status, 202, JSON.stringify(reply.json));
    return reply.json.run_id;
  };
  const runOf = async (id: string) => (await node.get(`/runs/${id}`)).json;
  const endOf = (id: string) =>
    eventually(`the end of ${id}`, async () => {
      const run = await runOf(id);
      return run.result !== null && run;
    });
  for (let usual = 0; usual < 3; usual += 1) {
    const id = await submit();
    assert.equal((await wakeUntil(endOf(id), [id])).race, null);
  }

  const id = await submit();
  const { node: slow, race } = await eventually('a second attempt', async () => {
    const run = await runOf(id);
    return run.race !== null && run;
  });
  assert.notEqual(race.node, slow);
  assert.ok(race.after_seconds >= 3 * race.expected_seconds, JSON.stringify(race));
  const run = await wakeUntil(endOf(id), [race.run_id]);
  assert.deepEqual([run.state, run.node, run.attempts], ['succeeded', race.node, 2]);
  assert.deepEqual([run.race.state, run.race.beaten_node], ['succeeded', slow]);
  assert.equal(run.result.stdout, 'started\ndone\n');
  await eventually('the end of the first attempt', async () => processesOf(id).length === 0);

  const { runs } = (await node.get('/runs')).json;
  assert.equal(runs.length, 4, 'the speculative attempt is not listed as a run');
  await cluster.untilStatesAreEqual();
});
