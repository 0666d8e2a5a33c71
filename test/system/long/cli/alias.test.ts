import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCanary, parseReference, parseTarget } from '../../../../cli/alias-arguments.ts';
import { EXIT } from '../../../../cli/exit-codes.ts';
import { aliasesOfVersion } from '../../../../node/api/ui/shared/alias-text.ts';

test('alias arguments are parsed exactly, and ambiguous arguments are usage errors', () => {
  assert.deepEqual(parseReference('a@b@Live_2'), { name: 'a@b', alias: 'Live_2' });
  assert.deepEqual(['12', 'latest'].map(parseTarget), [12, 'latest']);
  assert.deepEqual(
    ['4=7%', '4=0.07%', '4=0%', '4=100%'].map((text) => parseCanary(text).weight),
    [0.07, 0.0007, 0, 1],
  );
  for (const [parse, texts] of [
    [parseReference, ['f', 'f@', '@live', 'f@3', 'f@a.b']],
    [parseTarget, ['', '0', 'v3', '1.5']],
    [parseCanary, ['4', '4=1', '4=0.1', '4=101%', '4=-1%', '4=1,5%', '=5%']],
  ] as const)
    for (const text of texts) assert.throws(() => parse(text), { exitCode: EXIT.USAGE }, text);
});

test('a version is labelled with its aliases and their shares', () => {
  const aliases = [
    { name: 'live', version: 1, follows_latest: false, canary: { version: 2, weight: 0.07 } },
    { name: 'dev', version: 2, follows_latest: true, canary: null },
  ];
  assert.deepEqual(
    [1, 2, 3].map((version) => aliasesOfVersion(aliases, version)),
    [['live 93%'], ['live 7%', 'dev'], []],
  );
});
