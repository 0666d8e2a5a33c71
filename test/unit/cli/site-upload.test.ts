import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { outsideSite } from '../../../cli/deploy/site-upload.ts';
import { scratch } from '../../support/builders/directories.ts';

test('a site needs its directory, those above it, and the files that the master inspects', () => {
  const rules = ['netlify.toml', 'web/.htaccess', 'functions/_middleware.ts', 'functions/a/_middleware.js'];
  const others = ['Dockerfile', 'src/_headers', 'functions/a.js', 'functions/node_modules/_middleware.js'];
  using root = scratch(
    Object.fromEntries(['web/out/index.html', ...rules, ...others].map((name) => [name, ''])),
  );
  const isOutside = outsideSite(root.at('.'), { static: './web/out/' }) ?? assert.fail();
  const outside = ['node_modules', 'we', 'web/out2', 'web/src', ...others];
  const needed = ['web', 'web/out', 'web/out/.htaccess', 'fsched.json', 'functions', ...rules];
  assert.deepEqual([...needed, ...outside].filter(isOutside), outside);
});

test('everything is uploaded for a command, a link or a missing directory', () => {
  using root = scratch({ 'out/index.html': '' });
  symlinkSync('out', root.at('link'));
  for (const more of [
    { build: 'x' },
    { release: 'x' },
    { static: 'link' },
    { static: 'none' },
    { static: '.' },
  ])
    assert.equal(outsideSite(root.at('.'), { static: 'out', ...more }), null, JSON.stringify(more));
});

test("everything is uploaded if another host's rules are a link", () => {
  using root = scratch({ 'out/index.html': '', 'deploy/site': '' });
  symlinkSync('deploy/site', root.at('nginx.conf'));
  assert.equal(outsideSite(root.at('.'), { static: 'out' }), null);
});
