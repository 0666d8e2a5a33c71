import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registerModel } from '../../../cli/commands/model.ts';
import { registerStats } from '../../../cli/commands/stats.ts';
import { describeExplanation, describeNeeds } from '../../../cli/model-view.ts';
import { drawExplanation, presentExplanation } from '../../../node/api/rest/schemas/predictor.ts';
import { anExplanation } from '../node/api/rest/fixtures.ts';
import { runCommand } from './run-command.ts';

const cacheNeed = {
  ...anExplanation.cacheNeed,
  ways: 4,
  source: 'observation',
  observed: { footprintBytes: 3 * 2 ** 20, samples: 7, inputSize: 0 },
  benchmarkOutdated: true,
  targetUnreachable: true,
  pressure: 0.25,
} as const;
const OBSERVED = {
  ...anExplanation,
  cacheNeed,
  workers: [{ ...anExplanation.cacheNeed, processType: 'mail' }],
};
const total = { calls: 0, errors: 0, rejected: 0, cold_starts: 0, p50_ms: null, p95_ms: null, p99_ms: null };
const ANSWERS = {
  'GET /functions/f': [200, { task_id: 't1' }],
  'GET /functions/f/stats': [
    200,
    {
      total,
      instances: [],
      unreachable: [],
      gaps: [],
      versions: [],
      cache: [],
      guarantee: { enforced: 0, emulated: 0, missed: 0 },
    },
  ],
} as const;

test('stats, explain and the chart give the need and its origin', async (t) => {
  const explained = presentExplanation(OBSERVED);
  const { stdout } = await runCommand(t, registerStats, 'stats f', {
    'GET /functions/f/stats': [200, { ...ANSWERS['GET /functions/f/stats'][1], max_slowdown: 1.1 }],
    'GET /predictor/explain': [200, explained],
  });
  for (const text of [stdout, describeExplanation(explained).join('\n'), drawExplanation(OBSERVED)])
    assert.match(text, /no partition.*3 MiB in 7 samples.*outdated.*1\.30x.*0\.25/s);
  assert.match(stdout, /░.*mail.*2 of 4 ways \(2 MiB\)/s);
});

test('stats gives a function without a target one line on the cache, and one for each type of worker', async (t) => {
  const cache = [{ class: 'shared', ways: 4, mask: 15, enforcement: 'unenforced', calls: 1 }];
  const stats = { ...ANSWERS['GET /functions/f/stats'][1], cache };
  const linesAfter = async (calls: number) => {
    const { stdout } = await runCommand(t, registerStats, 'stats f', {
      'GET /functions/f/stats': [200, { ...stats, total: { ...total, calls } }],
      'GET /predictor/explain': [
        200,
        presentExplanation({ ...OBSERVED, cacheNeed: { ...cacheNeed, targetUnreachable: false } }),
      ],
    });
    return stdout.match(/^.*(ways|░|pressure).*$/gm)?.join('\n') ?? '';
  };
  assert.match(await linesAfter(1), /^cache need +4 of 4 ways.*\ncache need of mail +2 of 4 ways.*$/);
  assert.match(await linesAfter(0), /^cache need of mail +2 of 4 ways.*$/);
});

test('a function with only workers shows only their needs', () => {
  const explained = { ...presentExplanation(OBSERVED), slowdown: [] };
  const needs = (hasCalls: boolean) =>
    describeNeeds(explained, hasCalls).filter((line) => line.startsWith('cache need'));
  assert.deepEqual([needs(false).length, needs(true).length], [1, 2]);
});

test('the charts mark the need without the spare ways of a run, and the next step is shown', () => {
  const explained = { ...OBSERVED, ways: 4, cacheNeed: { ...cacheNeed, ways: 2, nextStep: 'wait' } };
  const text = describeNeeds(presentExplanation(explained), true).join('\n');
  assert.match(text, /┤.{4}│/);
  assert.match(text, /^next step +wait$/m);
  assert.match(drawExplanation(explained), />2 ways needed</);
});

test('an observed curve has no mode', () => {
  const textOf = (explained: typeof anExplanation) =>
    describeExplanation(presentExplanation({ ...explained, mode: 'INOP' })).join();
  assert.doesNotMatch(textOf(OBSERVED), /INOP/);
  assert.match(textOf(anExplanation), /INOP/);
});

test("explain uses the function's own target at any size", async (t) => {
  const { requests } = await runCommand(t, registerModel, 'model explain f 9', {
    'GET /functions/f': [200, { task_id: 't1', settings: { max_slowdown: 1.2 } }],
    'GET /predictor/explain': [200, presentExplanation(OBSERVED)],
  });
  assert.match(requests.at(-1) ?? '', /max_slowdown=1\.2/);
});
