import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeIn, MAX_CAUSE_LENGTH } from '../../../../../node/worker/volumes/tool-errors.ts';

const pathOf = (length: number, letter = 'd'): string => `./top/${letter.repeat(length)}/end`;

test('short output becomes one printable line', () => {
  assert.equal(
    causeIn('tar: \u001b[2J: Cannot open\ntar: Exiting\n'),
    'tar: �[2J: Cannot open; tar: Exiting',
  );
  assert.equal(causeIn('\n'), '');
});

test('the cause after a long path stays, however many lines follow', () => {
  for (const letter of ['d', '😀', 'd😀']) {
    const cause = causeIn(`tar: ${pathOf(4000, letter)}: Cannot open: Permission denied\n`.repeat(9));
    assert.match(cause, /^tar: \.\/top\/[^;]*….*\/end: Cannot open: Permission denied; /);
    assert.equal(cause.length, MAX_CAUSE_LENGTH);
    assert.ok(cause.isWellFormed());
  }
});

test('a path beyond the limit is named with the remedy, but a long name is not taken for one', () => {
  for (const line of [
    `tar: ${pathOf(2100, 'ü')}: Cannot mkdir: File name too long`,
    `filename overflows max-path len by 171: ${pathOf(4100)}`,
  ]) {
    const cause = causeIn(`rsync: something else\n${line}\n${line}`);
    assert.match(cause, /^a path has over 4,000 bytes: .*\.\/top\//);
    assert.ok(cause.length <= MAX_CAUSE_LENGTH);
  }
  assert.match(causeIn(`tar: ${pathOf(300)}: Cannot open: File name too long`), /^tar: .*too long$/);
});
