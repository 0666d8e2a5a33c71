import assert from 'node:assert/strict';
import { test } from 'node:test';
import { corsProblem } from '../../../protocols/schema/cors.ts';

const problemOf = (host: string): string | null =>
  corsProblem({ allowOrigins: [`https://${host}`], allowCredentials: true });

test('credentials are refused for the hosts of a public suffix', () => {
  for (const host of ['*.com', '*.co.uk', '*.GitHub.io:*', '*.vercel.app', '*-me.vercel.app', '*.me.*.co.uk'])
    assert.match(problemOf(host) ?? '', /any site could/, host);
});

test('credentials are allowed for one host, and for the hosts of a registered domain', () => {
  for (const host of [
    'me.vercel.app',
    'github.io:*',
    '*.example.co.uk',
    'pr-*.me.github.io:8*',
    '*.corp.internal',
  ])
    assert.equal(problemOf(host), null, host);
});
