import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { argumentsOf, measurementsOf } from '../bench/all-commands.ts';
import { ROOT } from '../suites.ts';

const { TASKS } = await import(join(ROOT, 'test/task-table.mjs'));

describe('the commands of the benchmarks page', () => {
  it('are found once each, in prose and tables', () => {
    const page = '`npm run bench -- a --svg x/y.svg`, `wrk`\n| `npm test -- b` | `npm test -- b` |';
    assert.deepEqual(measurementsOf(page), [
      { command: 'npm run bench -- a --svg x/y.svg', name: 'bench-a-svg-x-y.svg' },
      { command: 'npm test -- b', name: 'test-b' },
    ]);
  });

  it('get the files of public data, or name the missing option', () => {
    const command = 'npm run bench -- traffic trace TRACE';
    assert.deepEqual(argumentsOf(command, { trace: 'my trace.csv' }), [
      ...['run', 'bench', '--', 'traffic', 'trace'],
      'my trace.csv',
    ]);
    assert.throws(() => argumentsOf(command, { curves: 'x' }), /needs --trace FILE/);
  });

  it('cover every benchmark, and name no other', () => {
    const page = readFileSync(join(ROOT, 'docs/internals/benchmarks.md'), 'utf8');
    const measurements = measurementsOf(page);
    const named = measurements.flatMap(({ command }) => /^npm run bench -- (\S+)/.exec(command)?.[1] ?? []);
    const benchmarks = Object.keys(TASKS.bench.names).filter((name) => name !== 'all');
    assert.deepEqual([...new Set(named)].sort(), benchmarks.sort());
    assert.equal(new Set(measurements.map(({ name }) => name)).size, measurements.length);
  });
});
