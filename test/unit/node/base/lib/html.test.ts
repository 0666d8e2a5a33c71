import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readHtml } from '../../../../../node/base/lib/html.ts';

test('attributes are read as a browser reads them', () => {
  const { tags } = readHtml(`<IMG alt="a > b src=no" src = 'c&amp;d&#x2F;&eacute;' src=second>`);
  assert.deepEqual(tags, [{ name: 'img', attributes: { alt: 'a > b src=no', src: 'c&d/é' } }]);
});

test('scripts and style sheets are neither tags nor text', () => {
  const { tags, text } = readHtml(
    '<title>a<b></title><script>"<i>"</script><style>/*<u>*/</style>c &lt; d<p',
  );
  assert.deepEqual(
    tags.map(({ name }) => name),
    ['title', 'script', 'style'],
  );
  assert.equal(text.replace(/ +/g, ' ').trim(), 'a<b> c < d');
});
