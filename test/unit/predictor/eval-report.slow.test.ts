import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import type { CurveSet, FunctionCurve } from '../../../predictor/curves/types.ts';
import { shippedWeights } from '../../../predictor/model/shipped.ts';
import { decodeWeights } from '../../../predictor/model/weights-file.ts';
import type { MeasuredCurve } from '../../../predictor/types.ts';
import type { CountedExecution } from '../../bench/research/dataset/counts-file.ts';
import { interpolation } from '../../bench/research/eval/baselines/simple.ts';
import { onMachine } from '../../bench/research/eval/by-machine.ts';
import { evaluate, ORACLE, type Report } from '../../bench/research/eval/evaluate.ts';
import { learnedAt } from '../../bench/research/eval/learned.ts';
import { type Method, untrained } from '../../bench/research/eval/method.ts';
import { ADAPTIVE } from '../../bench/research/eval/sampling.ts';
import {
  FURTHER_SCENARIOS,
  MACHINE_SCENARIOS,
  SCENARIOS,
  type Scenario,
} from '../../bench/research/eval/scenarios.ts';
import { formatReport } from '../../bench/research/eval/table.ts';
import { tradeOffSvg } from '../../bench/research/eval/trade-off-svg.ts';
import { truthOf } from '../../bench/research/eval/truth.ts';
import { sharedDirectory } from '../../support/builders/directories.ts';
import {
  answering,
  BENCHMARKED_ALL,
  cliff,
  curve,
  flat,
  GEOMETRY,
  LIGHT,
  rowOf,
  SET,
  UNTRAINED,
} from './eval-fixture.ts';

describe('evaluate', () => {
  const scenarios = [BENCHMARKED_ALL];

  test('evaluate excludes the test functions from training, and reports the exclusion', async () => {
    const seen: string[][] = [];
    const spy: Method = {
      ...answering(() => ({})),
      training: 'heavy',
      fit: async (train, options) => {
        seen.push([...new Set(train.curves.map(({ name }) => name))]);
        return answering(() => ({})).fit(train, options);
      },
    };
    const train = { ...SET, curves: [...SET.curves, curve('other', 1, flat(1))] };
    const { notes, rows } = await evaluate({ train, test: SET, methods: [spy], scenarios, resamples: 5 });
    assert.deepEqual(seen, [['other']]);
    assert.match(notes.join(), /cliff, flat, slope/);
    assert.deepEqual(new Set(rows.map(({ protocol }) => protocol)), new Set(['train-test']));
    const empty = await evaluate({ train: SET, test: SET, methods: [spy], scenarios, resamples: 5 });
    assert.match(empty.notes.join(), /nothing to learn from/);
    assert.equal(seen.length, 1);
    await evaluate({ train: null, test: SET, methods: [spy], scenarios, folds: 2, resamples: 5 });
    assert.deepEqual(
      seen
        .slice(1)
        .map(({ length }) => length)
        .sort(),
      [1, 2, 2, 3],
    );
  });

  test('evaluate can score choices against true curves that differ from the benchmarked curves', async () => {
    const truth = {
      ...SET,
      curves: SET.curves.map((each) => ({ ...each, points: curve('', 1, cliff(9, 2)).points })),
    };
    const methods = [interpolation];
    const { rows } = await evaluate({ train: null, test: SET, truth, methods, scenarios, resamples: 5 });
    const [row] = rows;
    assert.ok(
      row?.method === interpolation.name && row.within.value < 1 / 2,
      'most benchmarked knees are below 9 ways',
    );
  });

  test('evaluate trains one model per fold for methods that differ only in their `risk` setting', async () => {
    const decoded = decodeWeights(await shippedWeights());
    assert.ok(decoded.ok);
    let trainings = 0;
    const methods = learnedAt([1.01, 9], async () => {
      trainings += 1;
      return decoded.value;
    });
    const asked: Scenario[] = [{ mode: 'assisted-1', points: 'one pass' }];
    const options = { train: null, test: SET, methods, scenarios: asked, folds: 2, resamples: 5 };
    const { rows } = await evaluate({ ...options, leaveOut: ['functions'] });
    assert.equal(trainings, 2);
    const [bold, careful] = rows;
    assert.deepEqual([bold?.method, careful?.method], ['1.01', '9']);
    assert.ok((bold?.waysRatio.value ?? 9) < (careful?.waysRatio.value ?? 0));
    const points = rows.slice(0, 2).map(({ method, within, waysRatio }) => ({
      risk: Number(method),
      within: within.value,
      waysRatio: waysRatio.value,
    }));
    const picture = tradeOffSvg({ lines: [{ name: 'one <other>', points }], chosen: 9 });
    assert.ok(!/NaN|undefined/.test(picture));
    assert.match(picture, /one &lt;other&gt;/);
  });

  test('evaluate lets a method use the bundled weights only if no training curve is held out', async () => {
    const told: boolean[] = [];
    const spy: Method = {
      ...answering(() => ({})),
      training: 'heavy',
      fit: async (train, options) => {
        told.push(options.shipped);
        return answering(() => ({})).fit(train, options);
      },
    };
    const other = { ...SET, curves: [curve('other', 1, flat(1))] };
    const both = { ...SET, curves: [...SET.curves, ...other.curves] };
    for (const train of [null, both, other]) {
      await evaluate({ train, test: SET, methods: [spy], scenarios, shipped: true, folds: 2, resamples: 2 });
    }
    assert.deepEqual(told, [false, false, false, false, false, true]);
  });

  test('evaluate stops a method that gives an invalid answer, and names the method in the error', async () => {
    let stopped = 0;
    const broken: Method = {
      ...answering(() => ({ ways: 99 }), 'broken'),
      fit: async (train, options) => ({
        ...(await answering(() => ({ ways: 99 })).fit(train, options)),
        stop: () => void stopped++,
      }),
    };
    await assert.rejects(
      evaluate({ train: null, test: SET, methods: [broken], scenarios }),
      /broken: 99 of 16/,
    );
    assert.equal(stopped, 1);
  });

  test('evaluate gives methods a memory footprint in "-ran" scenarios and two run times in "-held" ones', async () => {
    const curves = SET.curves.map((each) => ({ ...each, pages: 100 * each.inputSize }));
    const told = new Map<string, MeasuredCurve[]>();
    const listening = (mode: Scenario['mode']) =>
      untrained(mode, ADAPTIVE, ({ known, inputSize }) => {
        const runs = known.filter(({ origin }) => origin === 'run');
        told.set(mode, [...(told.get(mode) ?? []), ...runs]);
        if (mode === 'assisted-1-ran')
          assert.deepEqual(
            runs.map((each) => each.pages),
            [100 * inputSize],
          );
        return { slowdown: null, quantiles: [], ways: 1 };
      });
    for (const mode of ['assisted-1', 'assisted-1-ran', 'benchmarked-held'] as const) {
      const asked = { scenarios: [{ mode, points: 'one pass' }], methods: [listening(mode)] } as const;
      await evaluate({ train: null, test: { ...SET, curves }, leaveOut: ['functions'], ...asked });
    }
    assert.equal(told.get('assisted-1')?.length, 0);
    const held = told.get('benchmarked-held') ?? [];
    assert.equal(held.length, curves.length);
    for (const [i, { profiler, points, inputSize }] of held.entries()) {
      assert.deepEqual([profiler, inputSize], ['run', curves[i]?.inputSize]);
      const [one = 0, all = 1] = points.map(({ seconds }) => seconds[0]);
      const truth = truthOf(curves[i] as FunctionCurve, GEOMETRY)?.slowdown[0] ?? 0;
      assert.ok(Math.abs(one / all / truth - 1) < 0.1 && one !== truth, 'the true ratio, with noise');
    }
  });

  test('evaluate stops when its signal is aborted', async () => {
    const abort = new AbortController();
    const interrupted = answering(() => {
      abort.abort(new Error('enough'));
      return {};
    });
    await assert.rejects(
      evaluate({ train: null, test: SET, methods: [interrupted], scenarios }, { signal: abort.signal }),
      /enough/,
    );
  });

  test('the evaluation report has only finite numbers, for any curves', async () => {
    const seconds = fc.oneof(
      fc.constant(1),
      fc.double({ min: 1e-6, max: 1e3, noNaN: true }),
      fc.double({ min: 0.9, max: 1.1, noNaN: true }),
    );
    const curves = fc.record({
      name: fc.constantFrom('f', 'g', 'h'),
      inputSize: fc.integer({ min: 1, max: 50 }),
      points: fc
        .uniqueArray(fc.record({ ways: fc.integer({ min: 1, max: 16 }), seconds }), {
          selector: ({ ways }) => ways,
          minLength: 1,
          maxLength: 16,
        })
        .map((points) => points.toSorted((left, right) => left.ways - right.ways)),
    });
    const sets = fc
      .record({
        curves: fc.uniqueArray(curves, {
          selector: (each) => `${each.name},${each.inputSize}`,
          maxLength: 12,
        }),
        ways: fc.constantFrom(1, 7, 16),
      })
      .map(({ curves, ways }): CurveSet => {
        const within = curves.map((each) => ({
          ...each,
          points: each.points.filter((point) => point.ways <= ways),
        }));
        return { geometry: { ...GEOMETRY, ways }, curves: within };
      });
    await fc.assert(
      fc.property(sets, fc.option(sets, { nil: null }), async (test, train) => {
        const report = await evaluate({ train, test, methods: LIGHT, resamples: 3 });
        assertFinite(report);
        assert.ok(!/NaN|Infinity|undefined/.test(formatReport(report)));
        for (const { within, waysRatio, regret } of report.rows) {
          assert.ok(within.value >= 0 && within.value <= 1 && waysRatio.value > 0 && regret.value >= 0);
        }
      }),
      { numRuns: 60 },
    );
  });

  test('the evaluation report is at most 80 columns wide', async () => {
    const now = () => 1;
    const report = await evaluate({ train: null, test: SET, methods: LIGHT, resamples: 20 }, { now });
    const table = formatReport(report);
    for (const line of table.split('\n')) assert.ok([...line].length <= 80, line);
    assert.equal(table.match(/^method /gm)?.length, 2 * SCENARIOS.length, 'one block per scenario');
    const [row] = report.rows;
    assert.ok(row);
    const further = [...FURTHER_SCENARIOS, ...MACHINE_SCENARIOS].map((scenario) => ({
      ...row,
      scenario,
      questions: 9999,
    }));
    for (const line of formatReport({ ...report, rows: further }).split('\n'))
      assert.ok([...line].length <= 80, line);
    assert.equal(formatReport(JSON.parse(JSON.stringify(report))), table);
  });
});

function assertFinite(value: unknown): void {
  if (typeof value === 'number') assert.ok(Number.isFinite(value));
  else if (typeof value === 'object' && value !== null) Object.values(value).forEach(assertFinite);
}

test('onMachine gives each function its own cache miss cost, and prefetched misses a small fixed cost', () => {
  const counted = (name: string, streamed: number, scattered: number): CountedExecution => ({
    name,
    inputSize: 1,
    format: 1,
    instructions: 1000,
    accesses: 1,
    codeMisses: 0,
    dataMisses: 0,
    lines: 1,
    stacks: [],
    streamed: { hits: [], first: streamed },
    scattered: { hits: [], first: scattered },
  });
  const names = ['a', 'b', 'c', 'd'];
  const costs = (seed: number, ...misses: [number, number]): number[] =>
    onMachine(
      names.map((name) => counted(name, ...misses)),
      GEOMETRY,
      seed,
    ).curves.map(({ points }) => (points[0]?.seconds ?? 0) * 1e9 - 1000);
  const readOn = costs(1, 1, 0);
  const others = costs(1, 0, 1);
  assert.ok(readOn.every((cost) => Math.abs(cost - 6) < 1e-3));
  assert.ok(others.every((cost) => cost > 39 && cost < 1001));
  assert.equal(new Set(others).size, names.length);
  assert.deepEqual(costs(1, 0, 1), others);
  assert.notDeepEqual(costs(2, 0, 1), others);
});

describe('npm run research -- eval', () => {
  const folder = sharedDirectory();

  function run(...args: string[]) {
    const main = join(import.meta.dirname, '../../bench/research/eval/main.ts');
    // Leave out the neural model, which would train for a minute.
    const light = args.includes('--methods') ? [] : ['--methods', UNTRAINED.map(({ name }) => name).join()];
    const all = [main, ...args, ...light];
    return spawnSync(process.execPath, all, { encoding: 'utf8' });
  }
  async function file(name: string, text: string): Promise<string> {
    await writeFile(join(folder, name), text);
    return join(folder, name);
  }
  function csv({ curves }: CurveSet): string {
    const rows = curves.flatMap(({ name, inputSize, points }) =>
      points.map(({ ways, seconds }) => `${name},${inputSize},${ways},${seconds}`),
    );
    return `name,input_size,cos,exec_time\n${rows.join('\n')}\n`;
  }

  test('npm run research -- eval evaluates on the given training and test files', async () => {
    const train = await file('train.csv', csv(SET));
    const renamed = SET.curves.map((each) => ({ ...each, name: each.name.replace('cliff', 'step') }));
    const path = await file('test.csv', csv({ ...SET, curves: renamed }));
    const { status, stdout, stderr } = run('--train', train, '--test', path, '--quick', '--json');
    assert.equal(status, 0, stderr);
    assert.match(stderr, /^warning: .*flat, slope\n$/);
    const report = JSON.parse(stdout) as Report;
    assert.deepEqual(report.extent, { functions: 3, curves: 9 });
    assert.equal(rowOf(report, ORACLE, 'assisted-2', 3).within.value, 1);
  });

  test('npm run research -- eval prints a one-line error and exits with code 2 for invalid input', async () => {
    const good = await file('good.csv', csv(SET));
    const cases: readonly (readonly [readonly string[], RegExp])[] = [
      [['--train', '/nowhere.csv', '--test', good], /\/nowhere\.csv.*ENOENT/],
      [
        ['--train', good, '--test', await file('bad.csv', `${csv(SET)}f,1,17,3\n`)],
        /bad\.csv: line \d+, .*cos/,
      ],
      [
        ['--train', good, '--test', await file('none.csv', csv({ ...SET, curves: [] }))],
        /none\.csv: .*no curves/,
      ],
      [
        ['--train', good, '--test', await file('one.csv', 'name,input_size,cos,exec_time\nf,1,1,1\n')],
        /two points/,
      ],
      [['--folds', '1'], /--folds 1\D+2\b/],
      [['--methods', 'magic'], /--methods magic.*fsched, curve-fit, /],
      [['--truth', 'absolute'], /--truth absolute.*random, modulo, machine/],
      [['--test', good, '--truth', 'modulo'], /counts\.jsonl.*ENOENT/],
      [['--frobnicate'], /--frobnicate/],
    ];
    for (const [args, message] of cases) {
      const { status, stdout, stderr } = run(...args);
      assert.equal(status, 2, `${args}: ${stderr}`);
      assert.match(stderr, message);
      assert.equal(stderr.trim().split('\n').length, 1, stderr);
      assert.equal(stdout, '');
    }
  });
});
