import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shellLine, shellQuoted } from '../../../../../node/base/lib/shell-quote.ts';

test('a word is quoted only if a shell would change it', () => {
  for (const [word, expected] of [
    ['a_1./:@%+,-', 'a_1./:@%+,-'],
    ['', "''"],
    ['a b', "'a b'"],
    ['$a', "'$a'"],
    ['a\n', "'a\n'"],
    ["a'b'c", "'a'\\''b'\\''c'"],
  ] as const)
    assert.deepEqual([shellQuoted(word), shellLine([word])], [expected, expected]);
});

test('an equals sign stays bare only in a command line', () => {
  assert.equal(shellQuoted('a=b'), "'a=b'");
  assert.equal(shellLine(['run', '--a=b']), 'run --a=b');
});
