import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import * as fc from 'fast-check';
import { parseCurves } from '../../../predictor/curves/csv.ts';
import type { CurveSet } from '../../../predictor/curves/types.ts';
import { readCatalogue, sourceName } from '../../bench/research/dataset/catalogue.ts';
import { formatCurves } from '../../bench/research/dataset/curve-files.ts';
import { curveOf } from '../../bench/research/dataset/curve-of.ts';
import { parseOptions } from '../../bench/research/dataset/options.ts';
import { directoryWith } from '../../support/builders/directories.ts';

const FUNCTIONS = resolve(import.meta.dirname, '../../bench/research/functions');
const DATA = resolve(import.meta.dirname, '../../../predictor/data');
const HEADER = 'name,input_size,cos,exec_time';
const TABLES = ['curves', 'curves-12x256k'] as const;

function curvesOf(text: string, sidecar: string | null = null): CurveSet {
  const parsed = parseCurves(text, sidecar);
  assert.ok(parsed.ok, JSON.stringify(parsed));
  return parsed.value;
}

const readTable = async (name: string): Promise<CurveSet> =>
  curvesOf(
    await readFile(join(DATA, `${name}.csv`), 'utf8'),
    await readFile(join(DATA, `${name}.json`), 'utf8'),
  );

describe('the CSV format of curves', () => {
  test('parseCurves sorts the rows into curves, and does not fill in missing points', () => {
    const text = `${HEADER}\nb,10,4,0.5\nb,10,1,1.5\na,20,2,1e-3\nb,9,1,2\n`;
    assert.deepEqual(curvesOf(text), {
      geometry: { ways: 16, wayBytes: 131072 },
      curves: [
        { name: 'a', inputSize: 20, points: [{ ways: 2, seconds: 0.001 }] },
        { name: 'b', inputSize: 9, points: [{ ways: 1, seconds: 2 }] },
        {
          name: 'b',
          inputSize: 10,
          points: [
            { ways: 1, seconds: 1.5 },
            { ways: 4, seconds: 0.5 },
          ],
        },
      ],
    });
  });

  test('parseCurves averages repeated rows of the same point', () => {
    const { curves } = curvesOf(`${HEADER}\na,1,3,1\na,1,3,2\na,1,3,6\n`);
    assert.deepEqual(curves[0]?.points, [{ ways: 3, seconds: 3 }]);
  });

  test('parseCurves accepts CRLF line ends, a byte order mark and spaces', () => {
    assert.deepEqual(curvesOf(`\uFEFF${HEADER}\r\na, 1, 1, 2\r\n\r\n`), curvesOf(`${HEADER}\na,1,1,2\n`));
  });

  test('parseCurves reads memory footprints from the sidecar file, and ignores invalid footprints', () => {
    const geometry = { ways: 20, wayBytes: 1000 };
    const pages = { a: { 1: 7, 2: -1 } };
    const curves = `${HEADER}\na,1,9,2\na,2,9,2\nb,1,9,2\n`;
    const told = curvesOf(curves, JSON.stringify({ geometry, pages })).curves;
    assert.deepEqual(
      told.map((each) => each.pages),
      [7, undefined, undefined],
    );
    assert.ok(curvesOf(curves).curves.every((each) => !('pages' in each)));
  });

  test('parseCurves reads the cache geometry from the sidecar file, and refuses an invalid sidecar', () => {
    const sidecar = JSON.stringify({ geometry: { ways: 20, wayBytes: 1000 }, more: true });
    assert.deepEqual(curvesOf(`${HEADER}\na,1,20,2\n`, sidecar).geometry, { ways: 20, wayBytes: 1000 });
    for (const bad of [
      '{',
      '[]',
      'null',
      '{}',
      '{"geometry":{"ways":0,"wayBytes":64}}',
      '{"geometry":{"ways":"16"}}',
    ]) {
      const parsed = parseCurves(`${HEADER}\na,1,1,2\n`, bad);
      assert.match(
        parsed.ok ? '' : parsed.error,
        /^the sidecar (is not valid JSON|does not describe the cache)/,
        bad,
      );
    }
  });

  test('parseCurves names the line and column in its errors', () => {
    const good = 'a,1,1,2';
    const cases: readonly (readonly [string, RegExp])[] = [
      ['', /^the file is empty$/],
      ['\n\n', /^the file is empty/],
      [`name,size,ways,time\n${good}`, /^line 1: the header lacks input_size, cos, exec_time/],
      [`${HEADER}\n`, /^line 2 is missing: there are no curves/],
      [`${HEADER}\n${good}\na,1,1`, /^line 3: expected 4 cells .* found 3/],
      [`${HEADER}\n${good},5`, /^line 2: expected 4 cells .* found 5/],
      [`${HEADER}\n"a"b,1,1,2`, /^line 2: misplaced quote/],
      [`${HEADER}\na,25.000,1,2.5`, /^line 2, column input_size: "25.000" is ambiguous/],
      ['name;input_size;cos;exec_time\na;1;1;1,375', /^line 2, column exec_time: "1,375" is ambiguous/],
      [`${HEADER}\n${good}\nA,1,2,2`, /^line 3, column name: "A" is "a" above/],
      [`${HEADER}\n,1,1,2`, /^line 2, column name: it is empty/],
      [`${HEADER}\n\na,big,1,2`, /^line 3, column input_size: "big" is not a number$/],
      [`${HEADER}\na,0,1,2`, /^line 2, column input_size: 0 is not a positive integer$/],
      [`${HEADER}\na,-5,1,2`, /^line 2, column input_size: -5/],
      [`${HEADER}\na,1.5,1,2`, /^line 2, column input_size: 1.5/],
      [`${HEADER}\na,1,0,2`, /^line 2, column cos: 0 .* from 1 to 16/],
      [`${HEADER}\na,1,17,2`, /^line 2, column cos: 17 .* from 1 to 16/],
      [`${HEADER}\na,1,1.5,2`, /^line 2, column cos: 1.5/],
      [`${HEADER}\na,1,NaN,2`, /^line 2, column cos: "NaN" is not a number$/],
      [`${HEADER}\na,1,1,0`, /^line 2, column exec_time: 0 is not a positive time$/],
      [`${HEADER}\na,1,1,-1`, /^line 2, column exec_time: -1/],
      [`${HEADER}\na,1,1,NaN`, /^line 2, column exec_time: "NaN" is not a number$/],
      [`${HEADER}\na,1,1,Infinity`, /^line 2, column exec_time: "Infinity" is not a number$/],
      [`${HEADER}\na,1,1,0x10`, /^line 2, column exec_time: "0x10" is not a number$/],
      [`${HEADER}\na,1,1,1e999`, /^line 2, column exec_time: "1e999" is not a number$/],
      [`${HEADER}\na,1,1,`, /^line 2, column exec_time: "" is not a number$/],
    ];
    for (const [text, error] of cases) {
      const parsed = parseCurves(text, null);
      assert.match(parsed.ok ? 'it was accepted' : parsed.error, error, text);
    }
  });

  test('parseCurves reads tables as spreadsheets, R and pandas write them', () => {
    for (const text of [
      '"name","input_size","cos","exec_time"\r\n"a,b","25,000","4","1.75"\r\n',
      ',exec_time,cos,input_size,name\n0,1.75,4.0,2.5e4,"a,b"',
      'sep=;\nMeasurements;;;\n;;;\nName;Input Size;COS;Exec Time;\na,b;25.000;4;1,75;\n;;;',
      '\uFEFFname\tinput_size\tcos\texec_time\ra,b\t25 000\t4\t1.75\r',
    ]) {
      const parsed = parseCurves(text, null);
      assert.equal(
        parsed.ok ? formatCurves(parsed.value) : parsed.error,
        `${HEADER}\n"a,b",25000,4,1.750000000\n`,
      );
    }
  });

  test('parseCurves returns the same curves that formatCurves wrote', async () => {
    const point = fc
      .tuple(fc.integer({ min: 1, max: 16 }), fc.integer({ min: 1, max: 1e13 }))
      .map(([ways, cycles]) => ({ ways, seconds: cycles / 1e9 }));
    const curve = fc
      .tuple(
        fc.stringMatching(/^[a-z][a-z0-9_]{0,8}$/),
        fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
        fc.uniqueArray(point, { minLength: 1, selector: ({ ways }) => ways }),
      )
      .map(([name, inputSize, points]) => ({ name, inputSize, points }));
    const curves = fc.uniqueArray(curve, {
      minLength: 1,
      selector: ({ name, inputSize }) => `${name} ${inputSize}`,
    });
    await fc.assert(
      fc.property(curves, (unsorted) => {
        const set: CurveSet = { geometry: { ways: 16, wayBytes: 131072 }, curves: unsorted };
        const text = formatCurves(set);
        const read = curvesOf(text);
        assert.equal(formatCurves(read), text);
        const wanted = unsorted
          .map((each) => ({ ...each, points: each.points.toSorted((a, b) => a.ways - b.ways) }))
          .sort((a, b) => (a.name === b.name ? a.inputSize - b.inputSize : a.name < b.name ? -1 : 1));
        assert.deepEqual(read.curves, wanted);
      }),
    );
  });
});

describe('the catalogue', () => {
  test('the catalogue has 30+ functions, each with 6+ input sizes, a source file and a README line', async () => {
    const functions = await readCatalogue(FUNCTIONS);
    assert.ok(functions.length >= 30);
    const readme = await readFile(join(DATA, 'README.md'), 'utf8');
    for (const each of functions) {
      assert.ok(each.sizes.length >= 6, each.name);
      assert.ok(existsSync(join(FUNCTIONS, sourceName(each))), each.name);
      assert.ok(readme.includes(`| ${each.name} |`), `predictor/data/README.md lists ${each.name}`);
    }
  });

  test('readCatalogue refuses an invalid or duplicate entry, and identifies the entry in the error', async (t) => {
    const folder = directoryWith(t);
    const entry = { name: 'a', language: 'c', kind: 'k', sizes: [1, 2] };
    const refused: readonly (readonly [unknown, RegExp])[] = [
      [{}, /JSON array/],
      [[entry, { ...entry, name: 'A b' }], /entry 2\b/],
      [[{ ...entry, language: 'rust' }], /entry 1\b/],
      [[{ ...entry, sizes: [2, 2] }], /entry 1\b/],
      [[entry, entry], /"a".*twice/],
    ];
    for (const [text, error] of refused) {
      await writeFile(join(folder, 'catalogue.json'), JSON.stringify(text));
      await assert.rejects(readCatalogue(folder), error);
    }
  });
});

describe('the dataset', () => {
  const tables = new Map<string, CurveSet>();
  before(async () => {
    for (const name of TABLES) tables.set(name, await readTable(name));
  });
  after(() => tables.clear());

  test('the data set covers every input size in the catalogue with every way count', async () => {
    const functions = await readCatalogue(FUNCTIONS);
    for (const name of TABLES) {
      const table = tables.get(name);
      assert.ok(table);
      const wanted = functions.flatMap((each) => each.sizes.map((size) => `${each.name} ${size}`));
      assert.deepEqual(table.curves.map((curve) => `${curve.name} ${curve.inputSize}`).sort(), wanted.sort());
      for (const curve of table.curves) assert.equal(curve.points.length, table.geometry.ways, curve.name);
    }
  });

  test('no curve in the data set gets slower with more cache ways', () => {
    for (const curve of [...tables.values()].flatMap(({ curves }) => curves)) {
      const seconds = curve.points.map((point) => point.seconds);
      assert.deepEqual(
        seconds,
        seconds.toSorted((a, b) => b - a),
        `${curve.name} ${curve.inputSize}`,
      );
    }
  });

  test('the CSV tables of the data set can be derived from its raw cache access counts', async () => {
    const lines = (await readFile(join(DATA, 'counts.jsonl'), 'utf8')).trim().split('\n');
    const counted = lines.map((line) => JSON.parse(line));
    for (const name of TABLES) {
      const table = tables.get(name);
      assert.ok(table);
      const curves = counted.map((counts) => {
        const program = { name: counts.name, file: '', interpreter: [], hash: '' };
        return curveOf({ program, inputSize: counts.inputSize }, counts, table.geometry);
      });
      assert.deepEqual(curves, table.curves);
    }
  });

  test('parsing and then formatting the CSV tables of the data set reproduces the files', async () => {
    for (const [name, table] of tables) {
      assert.equal(formatCurves(table), await readFile(join(DATA, `${name}.csv`), 'utf8'));
    }
  });
});

describe('the command line of npm run research -- dataset', () => {
  const defaults = { out: 'data', jobs: 2 };

  test('every option of npm run research -- dataset has a default', () => {
    assert.deepEqual(parseOptions([], defaults), { only: null, out: 'data', jobs: 2 });
    assert.equal(parseOptions(['--help'], defaults), 'help');
  });

  test('npm run research -- dataset refuses invalid options, and --only without --out', () => {
    const options = parseOptions(['--only', 'fft,pca', '--out', 'there', '--jobs', '7'], defaults);
    assert.deepEqual(options, { only: ['fft', 'pca'], out: 'there', jobs: 7 });
    assert.throws(() => parseOptions(['--only', 'fft'], defaults), /--only needs --out/);
    assert.throws(() => parseOptions(['--jobs', '0'], defaults), /--jobs 0 /);
    assert.throws(() => parseOptions(['--speed', '9'], defaults), /--speed/);
  });
});
