// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the files under test have such references
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseEnvFile } from '../../../cli/env-file.ts';

test('a .env file may have comments, exports, quotes, several lines and CRLF', () => {
  const lines = [
    '# keys',
    '',
    'export A=1 # one',
    "B='x#${y}'",
    'C="first',
    'second" # two',
    'D = a b',
    'E=',
    'F=pa$$',
    'G= # none',
  ];
  assert.deepEqual(parseEnvFile(lines.join('\r\n')), {
    ok: true,
    value: { A: '1', B: 'x#${y}', C: 'first\nsecond', D: 'a b', E: '', F: 'pa$$', G: '' },
  });
});

for (const [text, error] of [
  ['A=1\nhunter2', /^line 2 is not NAME=VALUE$/],
  ['A=hunter#2', /value of A has a #/],
  ['A=#hunter2', /value of A has a #/],
  ['A="hunter2\nB=1', /quotes around the value of A/],
  ['A="hunter"2', /quotes around the value of A/],
  ['A="', /quotes around the value of A/],
  ['A=hunter${B}', /value of A has \$\{/],
  ['# hunter2', /no NAME=VALUE/],
] as const)
  test(`${JSON.stringify(text)} is refused without being quoted`, () => {
    const parsed = parseEnvFile(text);
    assert.ok(!parsed.ok);
    assert.match(parsed.error, error);
    assert.doesNotMatch(parsed.error, /hunter/);
  });
