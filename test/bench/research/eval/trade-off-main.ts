/**
 * `npm run research -- trade-off`: evaluates several values of `ChoiceOptions.risk` on held-out functions, and plots the
 * result in docs/trade-off.svg.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { DEFAULT_RISK } from '../../../../predictor/choose-ways.ts';
import { evaluate, ORACLE } from './evaluate.ts';
import { learnedAt } from './learned.ts';
import { loadCurves } from './load.ts';
import type { Scenario } from './scenarios.ts';
import { tradeOffSvg } from './trade-off-svg.ts';

const RISKS = [1.01, 1.25, 1.5, 2, 2.5, 3, 4, 6];
const FOLDS = 3;
const ASKED = [
  { mode: 'assisted-2', name: 'two other sizes known' },
  { mode: 'assisted-middle', name: 'the middle size known' },
  { mode: 'assisted-1', name: 'any one other size known' },
] as const satisfies readonly { readonly mode: Scenario['mode']; readonly name: string }[];

const test = await loadCurves(join(import.meta.dirname, '../../../../predictor/data/curves.csv'));
const scenarios = ASKED.map(({ mode }): Scenario => ({ mode, points: 'one pass' }));
const methods = learnedAt(RISKS);
const report = await evaluate({
  train: null,
  test,
  methods,
  scenarios,
  leaveOut: ['functions'],
  folds: FOLDS,
});
const lines = ASKED.map(({ mode, name }) => ({
  name,
  points: report.rows
    .filter(({ scenario, method }) => scenario.mode === mode && method !== ORACLE)
    .map(({ method, within, waysRatio, regret }) => ({
      risk: Number(method),
      within: within.value,
      waysRatio: waysRatio.value,
      regret: regret.value,
    })),
}));
for (const { name, points } of lines) {
  process.stdout.write(`${name}\n`);
  for (const { risk, within, waysRatio, regret } of points) {
    const [share, lost] = [within, regret].map((value) => (100 * value).toFixed(1));
    process.stdout.write(
      `  ${risk} caches: ${share} % within, ${waysRatio.toFixed(2)} x ways, regret ${lost} %\n`,
    );
  }
}
const picture = tradeOffSvg({ lines, chosen: DEFAULT_RISK });
await writeFile(join(import.meta.dirname, '../../../../docs/trade-off.svg'), picture);
