/** Compares the shims with the recorded responses of AWS's runtime clients. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { errorAnswer, logAnswers, RECORDING, valueAnswer } from '../../../../support/runtime-clients/case.ts';
import { NODE_CASES } from '../../../../support/runtime-clients/node-cases.ts';
import { PYTHON_CASES } from '../../../../support/runtime-clients/python-cases.ts';
import { run } from './harness.ts';

const recorded: Record<string, string[]> = JSON.parse(readFileSync(RECORDING, 'utf8'));

describe("as under AWS's runtime clients", { concurrency: 2 }, () => {
  for (const [language, cases] of Object.entries({ Python: PYTHON_CASES, Node: NODE_CASES }))
    for (const [name, { files, ours, ...options }] of Object.entries(cases))
      test(`the ${language} runtime matches AWS's client: ${name}`, async () => {
        const { responses, stdout, stderr } = await run(files, {
          ...options,
          isResident: true,
          dependencies: {},
        });
        const answers = responses.map((each) =>
          'value' in each
            ? valueAnswer(Buffer.from(each.value).toString())
            : errorAnswer(each.exception.type, each.exception.message),
        );
        const ofAws = recorded[`${language}: ${name}`] ?? assert.fail('the case has no recording');
        assert.deepEqual([...answers, ...logAnswers(`${stdout}\n${stderr}`)], ours ?? ofAws);
        assert.notDeepEqual(ours, ofAws);
      });
});
