/** Fixed seeds of the swarm test. `npm run simulate -- swarm` runs others. */
import './runtime/install.ts';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SCOPE_OF } from '../../unit/node/api/rest/routes.ts';
import { Violation } from '../simulation/checker.ts';
import { prng } from '../simulation/prng.ts';
import { Draw } from './swarm/draw.ts';
import { describeFailure, planOf, play, shrink } from './swarm/play.ts';
import { DRAWN, drawRequest, RECIPES } from './swarm/routes.ts';

const SEEDS = 40;

test('each route is drawn, or says why not', async () => {
  const supplies = {
    code: async () => ({ sha256: '', file_name: '' }),
    settings: () => ({}),
    read: async () => null,
  };
  for (const route of DRAWN) {
    const { path } = await drawRequest(route, new Draw(prng(1), 'red', '', []), supplies);
    assert.doesNotMatch(path, /[{}]/);
  }
  assert.deepEqual(
    Object.keys(RECIPES).filter((route) => !(route in SCOPE_OF)),
    [],
  );
});

test('a failure is shortened to the steps that it needs', async () => {
  const plan = planOf(1);
  const needed = plan.steps.filter((_, at) => [3, 40, 41].includes(at));
  const { steps } = await shrink(plan, 'wanted', async (fewer) => {
    const property = needed.every((step) => fewer.steps.includes(step)) ? 'wanted' : 'another';
    return { violation: new Violation(property, ''), trace: [], served: new Set() };
  });
  assert.deepEqual(steps, needed);
});

test('a seed replays exactly', async () => {
  assert.deepEqual((await play(planOf(2))).trace, (await play(planOf(2))).trace);
});

for (let seed = 1; seed <= SEEDS; seed++)
  test(`seed ${seed} breaks no invariant`, async () => {
    const plan = planOf(seed);
    const { violation } = await play(plan);
    if (violation !== null) assert.fail(await describeFailure(plan, violation));
  });
