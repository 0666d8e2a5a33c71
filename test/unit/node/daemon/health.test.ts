import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Health } from '../../../../node/daemon/health.ts';
import { MAX_TROUBLES, machine } from '../../../../protocols/schema/capacity.ts';
import { isValid } from '../../../../protocols/schema/check.ts';
import { describeProblems, ofFunction } from '../../../../protocols/schema/problem.ts';

test('a long warning fits the status, and keeps its subject and its remedy', () => {
  const health = new Health('alpha');
  health.add('disk-low', () => null);
  health.add('backup-failing', () => `the backup failed: ${'😀/'.repeat(5000)}; try again`);
  const warnings = describeProblems(health.problems(), MAX_TROUBLES, 'node');
  assert.ok(isValid(machine.troubles, warnings));
  assert.match(warnings.join(), /^the backup failed: .+….+; try again$/u);
  assert.ok(warnings.join().isWellFormed());
});

test("any number of other problems leaves room for the node's own", () => {
  const health = new Health('alpha');
  health.addAll(() => Array.from({ length: 60 }, () => ofFunction('workers-short', { name: 'f' }, 'none')));
  health.add('disk-low', () => 'the disk is full');
  const warnings = describeProblems(health.problems(), MAX_TROUBLES, 'node');
  assert.equal(warnings.length, MAX_TROUBLES);
  assert.equal(warnings[0], 'the disk is full');
  assert.equal(warnings.at(-1), 'and 46 more problems');
});

test('a check that throws is a problem, and hides no other', () => {
  const health = new Health('alpha');
  health.add('overloaded', () => assert.fail('no such row'));
  health.add('disk-low', () => 'the disk is full');
  assert.deepEqual(
    health.problems().map(({ code }) => code),
    ['disk-low', 'other'],
  );
});
