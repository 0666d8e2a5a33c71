import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withWantedRuntime } from '../../../../../node/master/functions/wanted-runtime.ts';

const flagsFor = (message: string) =>
  withWantedRuntime({ code: 'UNPROCESSABLE', message }).candidates?.[0]?.flags;

test('a dependency that needs a newer Python gets the flag for it', () => {
  for (const log of [
    'Because the current Python version (3.11.7) does not satisfy Python>=3.12 and you require django==6.1',
    'the current Python version (3.11.7) does not satisfy\n      Python>=3.12,<4',
    "Package 'shop' requires a different Python: 3.11.7 not in '>=3.12'",
    'Ignored the following versions that require a different python version: 6.0 Requires-Python >=3.12',
  ])
    assert.equal(flagsFor(log), '--runtime python3.12', log);
  assert.equal(flagsFor('does not satisfy Python<3.10'), undefined);
});
