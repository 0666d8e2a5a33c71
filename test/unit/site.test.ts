/** Tests the code that generates the documentation site, without VitePress. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { STATUS_OF } from '../../node/calls/http/errors.ts';
import { deadLinks } from '../../site/dead-links.ts';
import { anchorOf, relink } from '../../site/links.ts';
import { DOCUMENTS } from '../../site/navigation.ts';
import { redirectsOf } from '../../site/redirects.ts';
import { readOpenApi } from '../../site/rest/document.ts';
import { restPages } from '../../site/rest/pages.ts';
import { directoryWith } from '../support/builders/directories.ts';
import { SCOPE_OF } from './node/api/rest/routes.ts';

/**
 * Rewrites links for a fake repository with two documents and a picture. The repository's other files have no page.
 */
function relinked(text: string, from = 'docs/a.md') {
  const needed: string[] = [];
  const known = {
    documents: new Set(['README.md', 'docs/a.md']),
    exists: (file: string) => ['docs/b.svg', 'LICENSE', 'docs/hidden.md'].includes(file),
    needs: (file: string) => void needed.push(file),
  };
  return { text: relink(text, from, 'sub/page.md', known), needed };
}

test('links in a document are rewritten to pages, or to files that the site includes', () => {
  const { text, needed } = relinked(
    '[a](#b-c) [r](../README.md#x) [l](../LICENSE) ![p](b.svg) [w](https://a.b/c.md)',
  );
  assert.equal(
    text,
    '[a](/a.md#b-c) [r](/start.md#x) [l](../files/LICENSE){download} ![p](/files/docs/b.svg) [w](https://a.b/c.md)',
  );
  assert.deepEqual(needed, ['LICENSE', 'docs/b.svg']);
});

test('the site build refuses a link to a missing file, or to a document that has no page', () => {
  assert.throws(() => relinked('[x](gone.md)'), /docs\/a\.md: the link gone\.md leads nowhere/);
  assert.throws(() => relinked('[x](hidden.md)'), /docs\/hidden\.md has no page/);
});

test('the REST reference has every endpoint, and links to its types and errors', async () => {
  const pages = restPages(await readOpenApi());
  const text = pages.map((page) => page.text).join('\n');
  const endpoints = [...text.matchAll(/^`([A-Z]+ \/\S*)` · /gm)].map(([, endpoint]) => endpoint);
  assert.deepEqual(endpoints.sort(), Object.keys(SCOPE_OF));

  const anchors = (pattern: RegExp) => new Set([...text.matchAll(pattern)].map(([, anchor]) => anchor ?? ''));
  const types = new Set(
    [...(pages.at(-1)?.text ?? '').matchAll(/^## (.+)$/gm)].map(([, name = '']) => anchorOf(name)),
  );
  assert.deepEqual(anchors(/types\.md#([^)]+)\)/g).difference(types), new Set());
  const codes = new Set(Object.keys(STATUS_OF).map((code) => code.toLowerCase()));
  assert.deepEqual(anchors(/errors\.md#([^)]+)\)/g).difference(codes), new Set());
});

test('the former address of a page redirects to exactly one page in a section', () => {
  const redirects = redirectsOf(DOCUMENTS);
  const byAddress = new Map(redirects);
  assert.equal(byAddress.size, redirects.length);
  assert.match(byAddress.get('tutorial.html') ?? '', /'start\/tutorial\.html' \+ location\.hash/);
  assert.match(byAddress.get('options.html') ?? '', /url=reference\/options\.html/);
});

test('dead links to pages, files and headings are found in the built site', (t) => {
  const folder = directoryWith(t);
  const linksTo = (...links: readonly string[]) => links.map((link) => `<a href="${link}">x</a>`).join('');
  const there = linksTo('/docs/', '/docs/b.html#here', 'b.html', '#top', 'https://example.com/x#y');
  const gone = ['/docs/c.html', 'b.html#gone', '#gone', '/b.html'];
  writeFileSync(join(folder, 'index.html'), `<h1 id="top">x</h1>${there}${linksTo(...gone)}`);
  writeFileSync(join(folder, 'b.html'), '<h2 id="here">x</h2>');
  assert.deepEqual(
    deadLinks(folder, '/docs/'),
    gone.map((link) => `index.html: ${link}`),
  );
});
