import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { inOwnWords } from '../../../../cli/endpoint-hints.ts';

const ID = 'c0ffee00000000000000000000000001';
const ROOT = join(import.meta.dirname, '../../../..');

test('REST endpoints in an error message are replaced with CLI commands', () => {
  for (const [said, shown] of [
    ['there is no run x; GET /runs lists them', 'there is no run x; "fsched runs" lists them'],
    [`it timed out; see /runs/${ID}`, `it timed out; see "fsched runs ${ID}"`],
    ['x is no member; see /cluster/workers', 'x is no member; see "fsched node list"'],
    [
      'there is no function "f"; upload its file with POST /controller/task/new first',
      'there is no function "f"; upload its file with "fsched task upload FILE" first',
    ],
    ['create one with POST /tokens', 'create one with POST /tokens'],
    ['see /srv/runs and /runs/now', 'see /srv/runs and /runs/now'],
  ] as const)
    assert.equal(inOwnWords(said), shown);
});

test('every endpoint that an error message mentions has a CLI equivalent', () => {
  const sources = globSync('node/{master,cluster/membership,api/{rest,service},calls}/**/*.ts', {
    cwd: ROOT,
  });
  const said = sources.flatMap((name) =>
    [...readFileSync(join(ROOT, name), 'utf8').matchAll(/[^`'"]*(?:GET|see) \/[a-z/]+ ?(?:lists|tells)?/g)]
      // In the real error message, an id follows the trailing slash.
      .map(([clause]) => clause.replace(/\/$/, `/${ID}`))
      .filter((clause) => /lists|tells|see \//.test(clause)),
  );
  assert.ok(said.length > 10);
  assert.deepEqual(
    said.filter((clause) => /(GET|see) \//.test(inOwnWords(clause))),
    [],
  );
});
