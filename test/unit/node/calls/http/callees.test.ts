import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type ConsentSources,
  calleeOf,
  checkConsent,
  needsConsent,
  ownKeyOf,
  seesOutput,
} from '../../../../../node/calls/http/callees.ts';
import { type Principal, principalOfFunction } from '../../../../../node/calls/http/principal.ts';
import type { References } from '../../../../../protocols/schema/callers.ts';
import { fail, notFound, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';

const FUNCTION = principalOfFunction({
  calls: ['mail', 'bank/pay@live'],
  callers: ['web/front', 'shop/cart'],
});
const INVOKER = aPrincipal({ scope: 'invoke', tenant: 'shop' });
const LISTED = aPrincipal({ scope: 'invoke', calls: ['mail', 'bank/pay'] });

const callee = (principal: Principal | null, reference: string, tenant?: string) =>
  calleeOf({ principal, headers: tenant === undefined ? {} : { 'fsched-tenant': tenant } }, reference);

test("a function names another tenant in the function's name or in the header", () => {
  assert.deepEqual(callee(FUNCTION, 'mail'), { tenant: 'shop', name: 'mail' });
  assert.deepEqual(callee(FUNCTION, 'bank/pay@live'), { tenant: 'bank', name: 'pay@live' });
  assert.deepEqual(callee(FUNCTION, 'pay@live', 'bank'), { tenant: 'bank', name: 'pay@live' });
});

test('for other callers, a slash is a part of the name', () => {
  assert.deepEqual(callee(null, 'a/b'), { tenant: 'default', name: 'a/b' });
  assert.deepEqual(callee(INVOKER, 'a/b'), { tenant: 'shop', name: 'a/b' });
  assert.deepEqual(callee(LISTED, 'mail'), { tenant: 'default', name: 'mail' });
  assert.deepEqual(callee(LISTED, 'pay', 'bank'), { tenant: 'bank', name: 'pay' });
});

test('a caller with a list is refused everything else, and learns which entry it lacks', () => {
  for (const [principal, reference, tenant, message] of [
    [FUNCTION, 'cart', undefined, /^the function shop\/cart .*"cart": deploy/],
    [FUNCTION, 'bank/pay', undefined, /"bank\/pay"/],
    [FUNCTION, 'mail', 'web', /"web\/mail"/],
    [LISTED, 'mail', 'bank', /^the token .*"bank\/mail": use a token/],
    [{ ...LISTED, calls: [] }, 'mail', undefined, /"mail"/],
    [{ ...LISTED, tenant: 'shop' }, 'pay', 'bank', /restricted to tenant shop/],
  ] as const)
    assert.throws(() => callee(principal, reference, tenant), { code: 'FORBIDDEN', message });
});

test("only a function's call into another tenant needs consent", () => {
  assert.equal(needsConsent(FUNCTION, { tenant: 'shop', name: 'f' }), false);
  assert.equal(needsConsent(FUNCTION, { tenant: 'shop.sub', name: 'f' }), true);
  assert.equal(needsConsent(LISTED, { tenant: 'bank', name: 'f' }), false);
  assert.equal(needsConsent(null, { tenant: 'bank', name: 'f' }), false);
});

const PAY = { tenant: 'bank', name: 'pay@live' };
const accepting = (caller: string, name = 'pay') => succeed({ name, settings: { callers: [caller] } });

/** @param ended the ended entries, by function */
const sources = (
  find: ConsentSources['find'],
  ended: Record<string, Partial<References>> = {},
): ConsentSources => ({
  find,
  endedOf: (caller) => succeed({ callers: [], calls: [], ...ended[caller] }),
});

test('the newest version gives the consent, whichever is called', async (t) => {
  const find = t.mock.fn((_callee: object) => accepting('shop/cart'));
  await checkConsent(FUNCTION, PAY, sources(find));
  assert.deepEqual(find.mock.calls[0]?.arguments, [{ tenant: 'bank', name: 'pay' }]);
});

test('without consent, the answer is the one for a function that does not exist', async () => {
  const absent = await checkConsent(
    FUNCTION,
    PAY,
    sources(() => notFound('gone')),
  ).catch((error) => error);
  assert.equal(absent.code, 'NOT_FOUND');
  for (const found of [
    succeed({ name: 'pay' }),
    accepting('web/front'),
    accepting('shop/cart', 'found-by-id'),
  ])
    await assert.rejects(
      checkConsent(
        FUNCTION,
        PAY,
        sources(() => found),
      ),
      absent,
    );
});

test('an ended entry allows nothing, on either side', async () => {
  const check = (ended: Record<string, Partial<References>>) =>
    checkConsent(
      FUNCTION,
      PAY,
      sources(() => accepting('shop/cart'), ended),
    );
  await assert.rejects(check({ 'bank/pay': { callers: ['shop/cart'] } }), { code: 'NOT_FOUND' });
  await assert.rejects(check({ 'shop/cart': { calls: ['bank/pay@live'] } }), { code: 'FORBIDDEN' });
  await check({ 'bank/pay': { callers: ['shop/*'] }, 'shop/cart': { calls: ['bank/pay'] } });
});

test('a lookup that is unavailable is not taken for a lack of consent', async () => {
  const find = () => fail({ code: 'UNAVAILABLE', message: 'later' } as const);
  await assert.rejects(checkConsent(FUNCTION, PAY, sources(find)), { code: 'UNAVAILABLE' });
});

test('an invoke token sees no output, and a function only that of its own tenant', () => {
  assert.equal(seesOutput(INVOKER, 'shop'), false);
  assert.equal(seesOutput(FUNCTION, 'shop'), true);
  assert.equal(seesOutput(FUNCTION, 'bank'), false);
  assert.equal(seesOutput(aPrincipal(), 'bank'), true);
  assert.equal(seesOutput(null, 'bank'), true);
});

test('each caller that may only invoke has idempotency keys of its own', () => {
  const callers = [
    aPrincipal(),
    INVOKER,
    { ...INVOKER, tokenId: 'u' },
    FUNCTION,
    { ...FUNCTION, who: 'shop/b' },
  ];
  assert.equal(new Set(callers.map((each) => ownKeyOf(each, 'k'))).size, callers.length);
  assert.equal(ownKeyOf(INVOKER, 'k'), ownKeyOf({ ...INVOKER }, 'k'));
  assert.notEqual(ownKeyOf(INVOKER, 'k'), ownKeyOf(INVOKER, 'other'));
  assert.equal(ownKeyOf(INVOKER, null), null);
  assert.equal(ownKeyOf(aPrincipal(), 'k'), 'k');
  assert.equal(ownKeyOf(null, 'k'), 'k');
});
