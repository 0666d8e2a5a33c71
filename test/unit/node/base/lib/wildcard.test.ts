import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchesWildcard } from '../../../../../node/base/lib/wildcard.ts';

const wordsOf = (letters: string, maxLength: number): string[] =>
  maxLength === 0
    ? ['']
    : ['', ...wordsOf(letters, maxLength - 1).flatMap((word) => [...letters].map((letter) => word + letter))];

for (const anyOne of [undefined, '?'] as const)
  test(`short patterns match like regular expressions, with "?" as a ${anyOne ? 'wildcard' : 'literal'}`, () => {
    const texts = wordsOf('aA?', 4);
    for (const pattern of wordsOf('a*?', 5)) {
      const expected = new RegExp(`^${pattern.replaceAll('*', '.*').replaceAll('?', anyOne ? '.' : '[?]')}$`);
      const wrong = texts.filter((text) => matchesWildcard(pattern, text, anyOne) !== expected.test(text));
      assert.deepEqual(wrong, [], pattern);
    }
  });
