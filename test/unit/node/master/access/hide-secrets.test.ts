import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secretsHider } from '../../../../../node/master/access/hide-secrets.ts';

const hide = (text: string, ...values: string[]): string =>
  secretsHider(values.map((value) => ({ value: Buffer.from(value) })))(text);

test('a secret is hidden however it is escaped', () => {
  const secret = 'it"s <a> pä/ß\\%41';
  const json = JSON.stringify(secret).slice(1, -1);
  for (const quote of [
    secret,
    json,
    JSON.stringify(json).slice(1, -1),
    json.replace('ä', '\\u00e4').replace('/', '\\/'),
    json.replace('ä', '\\xc3\\xa4'),
    encodeURIComponent(secret),
    new URLSearchParams({ a: secret }).toString().slice(2),
    secret.replace('"', '&#34;').replace('<', '&lt;').replace('>', '&#x3e;'),
  ])
    assert.equal(hide(`bad key: ${quote}!`, `${secret}\n`), 'bad key: [secret]!', quote);
});

test('a secret is hidden where it is cut, and line by line', () => {
  const secret = 'correct horse battery staple';
  assert.equal(hide(`got ${secret.slice(0, 10)}`, secret), 'got [secret]');
  assert.equal(hide(`${secret.slice(-12)} is wrong`, secret), '[secret] is wrong');
  const lines = 'the first line\r\nsecond\n';
  assert.equal(hide('2: second', lines), '2: [secret]');
  assert.doesNotMatch(hide(JSON.stringify(lines), lines), /first|second/);
});

test('a short secret is hidden, and so is the last of very many', () => {
  assert.equal(hide('PIN 4711 is on', '4711\n', 'on'), 'PIN [secret] is on');
  const many = Array.from({ length: 5000 }, (_, at) => `a-long-line-${at}`).join('\n');
  assert.equal(hide('hunter', many, 'hunter'), '[secret]');
});

test('the rest of a text stays as it is', () => {
  const url = 'postgres://shop:hunter@localhost:5432/shop';
  assert.equal(hide('hunter: no a%20b at localhost:5432\\n', url), '[secret]: no a%20b at localhost:5432\\n');
});
