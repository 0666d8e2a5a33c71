/**
 * Checks that AWS's runtime clients still give the recorded responses. like-lambda.slow.test.ts compares
 * fsched's shims with the same recording. FSCHED_REWRITE=1 updates the recording.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { directoryWith } from '../support/builders/directories.ts';
import { answersOfAws, installClients } from '../support/runtime-clients/aws-clients.ts';
import { RECORDING } from '../support/runtime-clients/case.ts';
import { NODE_CASES } from '../support/runtime-clients/node-cases.ts';
import { PYTHON_CASES } from '../support/runtime-clients/python-cases.ts';
import { runtimes } from '../unit/node/code/runtimes/harness.ts';

test("AWS's runtime clients give the recorded responses", async (t) => {
  const python = runtimes.python?.executable ?? assert.fail('Python is not installed');
  await installClients(python);
  const answers: Record<string, string[]> = {};
  for (const [language, cases] of Object.entries({ Python: PYTHON_CASES, Node: NODE_CASES }))
    for (const [name, each] of Object.entries(cases))
      answers[`${language}: ${name}`] = await answersOfAws(each, directoryWith(t, each.files), python);
  if (process.env.FSCHED_REWRITE) {
    writeFileSync(RECORDING, JSON.stringify(answers, null, 2));
    execFileSync('biome', ['format', '--write', RECORDING]);
  }
  assert.deepEqual(answers, JSON.parse(readFileSync(RECORDING, 'utf8')));
});
