import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  acceptsCaller,
  CallChain,
  callerOf,
  listsCallee,
  MAX_CHAIN,
  parseCallees,
  parseCallers,
  tenantOfCaller,
} from '../../../protocols/schema/callers.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { cases } from '../../support/thorough.ts';

test('a callee is listed by its tenant and by the very name that a call uses', () => {
  for (const [entry, tenant, name, isListed] of [
    ['mail', 'home', 'mail', true],
    ['mail', 'home', 'mail@live', false],
    ['mail', 'home.sub', 'mail', false],
    ['mail@live', 'home', 'mail@live', true],
    ['mail@live', 'home', 'mail', false],
    ['mail@*', 'home', 'mail', true],
    ['mail@*', 'home', 'mail@3', true],
    ['mail@*', 'home', 'mailer@3', false],
    ['mailer', 'home', 'mail', false],
    ['shop/mail@*', 'shop', 'mail@live', true],
    ['shop/mail@*', 'home', 'mail', false],
    ['shop/mail', 'home', 'shop/mail', false],
  ] as const)
    assert.equal(
      listsCallee(['other', entry], 'home', { tenant, name }),
      isListed,
      `${entry} ${tenant} ${name}`,
    );
});

test('consent is for one function or for all of one tenant, without its sub-tenants', () => {
  for (const [entry, tenant, name, isAccepted] of [
    ['shop/pay', 'shop', 'pay', true],
    ['shop/pay', 'shop', 'payroll', false],
    ['shop/pay', 'other', 'pay', false],
    ['shop/café', 'shop', 'café', true],
    ['shop/café', 'shop', 'caf%C3%A9', false],
    ['shop/*', 'shop', 'a/b', true],
    ['shop/*', 'shop.web', 'pay', false],
  ] as const)
    assert.equal(
      acceptsCaller(['a/b', entry], callerOf({ tenant, name })),
      isAccepted,
      `${entry} ${tenant} ${name}`,
    );
});

test('a caller with any characters in its name fits into a chain, and keeps its tenant', async () => {
  const names = fc.string({ unit: fc.constantFrom(...'a/"\\, %é😀', '\ud800'), minLength: 1 });
  const property = fc.property(names, (name) => {
    const caller = callerOf({ tenant: 'shop.web', name });
    assert.ok(isValid(CallChain, Array(MAX_CHAIN).fill(caller)));
    assert.equal(tenantOfCaller(caller), 'shop.web');
  });
  await fc.assert(property, { seed: 1, numRuns: cases(200) });
});

test('the occurrences of a flag are one list without repeats', () => {
  assert.deepEqual(parseCallees(['a, b@live', 'a,shop.web/c@*']), succeed(['a', 'b@live', 'shop.web/c@*']));
  assert.deepEqual(parseCallers(['shop/pay,shop/*']), succeed(['shop/pay', 'shop/*']));
});

test('a flag refuses malformed entries, and more than 64', () => {
  for (const text of ['', 'a,', '*', 'shop/*', 'a b', 'a@', 'a@b@c', 'a:live', 'Shop/a', 'a/b/c'])
    assert.equal(parseCallees([text]).ok, false, text);
  for (const text of ['pay', '*/pay', 'shop/pay@live', 'shop/pay*', 'shop/'])
    assert.equal(parseCallers([text]).ok, false, text);
  const names = Array.from({ length: 65 }, (_, at) => `f${at}`);
  assert.equal(parseCallees(names).ok, false);
  assert.equal(parseCallees(names.slice(1)).ok, true);
});

test('the longest name of a function fits into a chain', () => {
  assert.equal(isValid(CallChain, [callerOf({ tenant: 'a', name: 'é'.repeat(255) })]), true);
});
