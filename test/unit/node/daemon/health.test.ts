import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Health } from '../../../../node/daemon/health.ts';
import { MAX_TROUBLE_LENGTH, MAX_TROUBLES, machine } from '../../../../protocols/schema/capacity.ts';
import { isValid } from '../../../../protocols/schema/check.ts';

function warningsOf(texts: readonly (string | null)[]) {
  const health = new Health();
  for (const text of texts) health.add(() => text);
  return health.warnings();
}

test('a long warning fits the status, and keeps its subject and its remedy', () => {
  const warnings = warningsOf([null, `the backup failed: ${'😀/'.repeat(5000)}; try again`]);
  assert.ok(isValid(machine.troubles, warnings));
  assert.match(warnings.join(), /^the backup failed: .+….+; try again$/u);
  assert.ok(warnings.join().isWellFormed());
});

test('as many warnings as fit, each of the greatest length, stay whole', () => {
  const texts = Array.from({ length: MAX_TROUBLES }, (_, at) => `${at}`.padEnd(MAX_TROUBLE_LENGTH, 'x'));
  assert.deepEqual(warningsOf(texts), texts);
});

test('more warnings than fit are all still named', () => {
  for (const count of [MAX_TROUBLES + 1, 60]) {
    const subjects = Array.from({ length: count }, (_, at) => `part ${at}:`);
    const warnings = warningsOf(subjects.map((subject) => subject.padEnd(3000, 'x')));
    assert.ok(isValid(machine.troubles, warnings));
    assert.deepEqual(warnings.join().match(/part \d+:/g), subjects);
  }
});

test('a check that throws is a warning, and hides no other', () => {
  const health = new Health();
  health.add(() => 'the disk is full');
  health.addFirst(() => assert.fail('no such row'));
  assert.match(health.warnings().join('\n'), /^a health check failed.*no such row\nthe disk is full$/);
});
