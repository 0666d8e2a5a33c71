/** Fixed seeds of the swarm test. `npm run simulate -- swarm` runs others. */
import './runtime/install.ts';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SCOPE_OF } from '../../unit/node/api/rest/routes.ts';
import { Violation } from '../simulation/checker.ts';
import { prng } from '../simulation/prng.ts';
import { Draw } from './swarm/draw.ts';
import { Register } from './swarm/ledger/register.ts';
import type { Sent } from './swarm/ledger/sent.ts';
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

test('a setting has the values that its requests may have left, and no others', () => {
  const restores: number[] = [];
  const register = new Register('none', restores);
  const write = (value: string, from: number, until: number, fate: Sent['fate'] = 'accepted') =>
    register.write({ span: { from, until }, fate }, [value]);
  const at = (moment: number) => register.during({ from: moment, until: moment });
  write('first', 10, 20);
  write('refused', 30, 40, 'refused');
  write('unanswered', 50, 60, 'unknown');
  write('one', 70, 85);
  write('other', 80, 90);
  restores.push(100);
  write('last', 110, 120);
  assert.deepEqual(at(15), ['none', 'first']);
  assert.deepEqual(at(45), ['first']);
  assert.deepEqual(at(65), ['first', 'unanswered']);
  assert.deepEqual(at(95), ['one', 'other']);
  assert.deepEqual(at(105), ['none', 'first', 'unanswered', 'one', 'other']);
  assert.deepEqual(at(125), ['last']);
});

test('a seed replays exactly', async () => {
  assert.deepEqual((await play(planOf(4))).trace, (await play(planOf(4))).trace);
});

for (let seed = 1; seed <= SEEDS; seed++)
  test(`seed ${seed} breaks no invariant`, async () => {
    const plan = planOf(seed);
    const { violation } = await play(plan);
    if (violation !== null) assert.fail(await describeFailure(plan, violation));
  });
