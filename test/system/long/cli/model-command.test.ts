import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import displayWidth from 'string-width';
import type { FakeAnswer } from '../../../support/fake-node.ts';
import { folder, fsched, TASKS } from './command-fixture.ts';
import { explanation, model, task } from './fixtures.ts';

describe('model', () => {
  const answers: Readonly<Record<string, FakeAnswer>> = {
    ...TASKS,
    'GET /predictor/model': [200, model],
    'GET /predictor/explain': [200, explanation],
    'POST /predictor/model/select': [200, { message: 'version 1 is the current one', current: 1 }],
    'POST /predictor/model/train': [202, { message: 'training has begun', tasks: 4, points: 30 }],
  };
  const narrow = (text: string): void => {
    for (const line of text.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  };

  test("fsched model shows the current model, all scores, each node's version and rejected versions", async () => {
    const { exitCode, stdout } = await fsched(['model'], answers);
    assert.equal(exitCode, 0);
    narrow(stdout);
    for (const fact of [
      /^model +fsched, version 2\ndescription +A learned model\.\ngenerosity +-0\.1$/m,
      /^current +version 2, .* 1 of 2 nodes$/m,
      /^training +running since 5 h, on 30 points of 4 tasks; last: version 2 was\n +accepted$/m,
      /^→ +2 +1 +0\.7 +0\.9 +96\.0 % +1\.10x +4 /m,
      /^Rejected.*\n.*\n +2 +0\.8 +0\.7 /m,
      /^alpha +up +version 2 +12D3/m,
      /^beta +down +no weights/m,
    ])
      assert.match(stdout, fact);
    const json = await fsched(['model', '--json'], answers);
    assert.deepEqual(JSON.parse(json.stdout), model);
  });

  test('fsched model explains the chosen number of cache ways as a drawing, as JSON and as an image', async () => {
    const { exitCode, stdout, seen } = await fsched(
      ['model', 'explain', 'sort', '1000', '--max-slowdown', '1.2'],
      answers,
    );
    assert.equal(exitCode, 0);
    narrow(stdout);
    assert.match(stdout, /● profiled {3}━ expected {3}░ 5 to 95 % {3}│ need {3}╌ allowed/);
    assert.match(stdout, /^ways +3 of 4 × 1 MiB for a run, 1 of them spare$/m);
    assert.match(
      stdout,
      /^evidence +2 points at 1000 by cachegrind \(simulated\); 1 point at 1000 by\s+runs\s+with\s+enforced ways$/m,
    );
    assert.match(stdout, /^miss cost +0\.3 times\D+12 runs\D+91 %/m);
    assert.equal(
      seen.at(-1)?.request,
      `GET /predictor/explain?task_id=${task.task_id}&input_size=1000&max_slowdown=1.2`,
    );
    const json = await fsched(['model', 'explain', 'sort', '1000', '--json'], answers);
    assert.deepEqual(JSON.parse(json.stdout), explanation);

    const drawn: Readonly<Record<string, FakeAnswer>> = {
      ...answers,
      'GET /predictor/explain': [200, '<svg/>'],
    };
    const piped = await fsched(['model', 'explain', 'sort', '1000', '--svg', '-'], drawn);
    assert.deepEqual([piped.exitCode, piped.stdout], [0, '<svg/>']);
    assert.match(piped.seen.at(-1)?.request ?? '', /&format=svg$/);
    const file = join(folder, 'picture.svg');
    const saved = await fsched(['model', 'explain', 'sort', '1000', '--svg', file], answers);
    assert.equal(saved.exitCode, 0);
    assert.deepEqual(
      JSON.parse(await readFile(file, 'utf8')),
      explanation,
      'the file has the response unchanged',
    );
    const nowhere = await fsched(
      ['model', 'explain', 'sort', '1', '--svg', join(folder, 'no', 'x')],
      answers,
    );
    assert.equal(nowhere.exitCode, 2);
    assert.match(nowhere.stderr, /--svg: cannot write/);
  });

  test('fsched model explains a task that was never benchmarked, without a drawing', async () => {
    const why = 'the task was never benchmarked';
    const inop = { ...explanation, mode: 'INOP', ways: 1, needed: null, why, slowdown: [], quantiles: [] };
    const nothing = {
      ...inop,
      measured: [],
      expected_slowdown: null,
      at_most: null,
      full_cache_seconds: null,
    };
    const { stdout } = await fsched(['model', 'explain', 'sort', '5'], {
      ...answers,
      'GET /predictor/explain': [200, nothing],
    });
    assert.match(
      stdout,
      /^sort at input size 1000\ncache need +unknown: too few samples.*\nways +1 of 4 × 1 MiB\nwhy +the task was never benchmarked\n/,
    );
    assert.match(stdout, /^evidence +nothing$/m);
  });

  test("fsched model selects a version, starts training, and reports the node's refusals", async () => {
    const selected = await fsched(['model', 'select', '1'], answers);
    assert.deepEqual([selected.exitCode, selected.stdout], [0, 'version 1 is the current one\n']);
    assert.deepEqual(JSON.parse(selected.seen[0]?.body ?? ''), { version: 1 });
    assert.equal((await fsched(['model', 'select', 'x'], answers)).exitCode, 2);
    const begun = await fsched(['model', 'train', '--json'], answers);
    assert.equal(JSON.parse(begun.stdout).points, 30);
    const conflict = await fsched(['model', 'train'], {
      'POST /predictor/model/train': [409, { message: 'It is running.', code: 'CONFLICT' }],
    });
    assert.deepEqual([conflict.exitCode, conflict.stderr], [5, 'fsched: It is running.\n']);
    assert.equal((await fsched(['model', 'select', '9'], {})).exitCode, 6);
    assert.equal((await fsched(['model', 'explain', 'nothing', '9'], answers)).exitCode, 6);
  });
});
