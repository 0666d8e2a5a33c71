/** Preloading must not change what a script computes. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { LaunchBench } from './launch-bench.ts';

type Files = Readonly<Record<string, string>>;

/** Sets up runs of a task with these files. The first file is the entry file. */
function runner(t: TestContext, bench: LaunchBench, files: Files, changes: Partial<Dispatch> = {}) {
  const [entry = ''] = Object.keys(files);
  const archive = execFileSync('tar', ['-cf', '-', '.'], { cwd: directoryWith(t, files) });
  const command = entry.endsWith('.py') ? 'python3' : process.execPath;
  const call = { warm: 1, inputSize: 17, parameters: '"é\\"😀"' };
  return () => bench.run(archive, { fileName: 'a.tar', entry, command, ...call, ...changes });
}

const SIZE = 'import os\nv = os.environ["FSCHED_INPUT_SIZE"]';
const MAIN = { 'a.py': 'import re, m\nprint(m.v)' };
/**
 * Each case has a name, the task's files, the expected output, and optionally the source of an installed module `m`.
 */
const CASES: readonly (readonly [string, Files, string, string?])[] = [
  ['its own module reads a variable', { ...MAIN, 'm.py': SIZE }, '17'],
  [
    'it sets a variable first',
    { 'a.py': 'import os\nos.environ["A"] = "1"\nimport m\nprint(m.v)' },
    '1',
    'import os\nv = os.getenv("A")',
  ],
  [
    'it sets sys.path first',
    { 'a.py': 'import sys\nsys.path.insert(0, "lib")\nimport m\nprint(m.v)', 'lib/m.py': 'v = 1' },
    '1',
    'v = 2',
  ],
  ['it shadows a standard module', { 'a.py': 'import json\nprint(json.v)', 'json.py': SIZE }, '17'],
  [
    'a library copies the variables',
    MAIN,
    '"é\\"😀"',
    'import os\nv = os.environ.copy().get("FSCHED_PARAMETERS")',
  ],
  ['a library reads the argument', MAIN, '17', 'import sys\nv = sys.argv[-1]'],
  [
    'a library reads the input',
    MAIN,
    'é"😀',
    'import json, sys\nv = json.loads(sys.stdin.read().strip() or "0")',
  ],
  ['a library prints, then reads a variable', MAIN, '1\n17', `print(1, flush=True)\n${SIZE}`],
  [
    'a lazy import is never used',
    { 'a.py': 'import sys\nlazy import m\nprint("m" in sys.modules)' },
    'False',
    'v = 1',
  ],
  ['a library prints', MAIN, '1\n2', 'print(1)\nv = 2'],
  [
    'a Node module reads a variable',
    {
      'a.mjs': 'import v from "./m.cjs"; console.log(v)',
      'm.cjs': 'module.exports = process.env.FSCHED_INPUT_SIZE',
    },
    '17',
  ],
  [
    'Node sets a variable first',
    {
      'a.js':
        'process.env.NODE_CLUSTER_SCHED_POLICY = "none"; console.log(require("cluster").schedulingPolicy, typeof fs, process.execArgv)',
    },
    '1 undefined []',
  ],
  [
    'Node starts a thread and a child',
    {
      'a.js': 'new (require("worker_threads").Worker)("./b.js")',
      'b.js': 'require("child_process").fork("c.js")',
      'c.js': 'console.log(1)',
    },
    '1',
  ],
];

for (const [name, files, expected, library] of CASES)
  test(`warm and cold results are equal when ${name}`, async (t) => {
    await using bench = await LaunchBench.create();
    const installed = directoryWith(t, library === undefined ? {} : { 'm.py': library });
    const run = runner(t, bench, files, { environment: [{ name: 'PYTHONPATH', value: installed }] });
    const cold = await run();
    const warm = await eventually('a warm run', () => run().then((report) => report.result?.warm && report));
    for (const { stdout, stderr } of [cold, warm]) assert.deepEqual([stdout, stderr], [`${expected}\n`, '']);
  });

test('a task is not pre-warmed if its code would run when the interpreter starts', async (t) => {
  for (const [files, name, value] of [
    [{ 'a.js': '', 'm.js': 'console.log(process.env.FSCHED_INPUT_SIZE)' }, 'NODE_OPTIONS', '-r ./m.js'],
    [{ 'a.py': '', 'sitecustomize.py': `${SIZE}\nprint(v)` }, 'PYTHONPATH', '.'],
  ] as const) {
    await using bench = await LaunchBench.create();
    const run = runner(t, bench, files, { environment: [{ name, value }] });
    for (let count = 0; count < 3; count++) assert.equal((await run()).stdout, '17\n');
  }
});
