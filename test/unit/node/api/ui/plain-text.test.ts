import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plainText } from '../../../../../node/api/ui/plain-text.ts';

test('terminal escape sequences are removed, and the text between them stays', () => {
  for (const [written, shown] of [
    ['\x1b[1;31mError\x1b[0m: \x1b[38:2::1:2:3m<b>\x1b[m', 'Error: <b>'],
    ['\x1b[?25l\x1b[2K\x1b[1Gdone\x1b(B\x1b7', 'done'],
    ['\x1b]8;;https://example.org\x1b\\link\x1b]8;;\x07.', 'link.'],
    ['10%\r20%\r\r\nend\r\n\n\t[0m', '10%\n20%\nend\n\n\t[0m'],
  ] as const)
    assert.equal(plainText(written), shown);
});

test('an unfinished sequence hides no text, and other control characters are marked', () => {
  assert.equal(plainText('\x1b]0;title\nnext\x07 \x1b[31'), '�]0;title\nnext� �[31');
  assert.equal(plainText('a\u202eb\x00'), 'a�b�');
});
