import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { setUpStages } from './stages-fixture.ts';

const PYTHON = { 'app.py': 'def handler(event):\n    pass\n', 'requirements.txt': 'six\n' };
const BUILT = { build: 'make', serve: './server' };
const STEPS = ['resolve', 'install', 'build'];

test("an administrator's version reuses an untrusted build only if every node has a sandbox", async (t) => {
  const { apply, deploy, live, trustedOnly } = setUpStages(t);
  apply({ type: 'feature-level', level: FEATURES.trustedCode.level, members: [] });
  const members = [peerId('safe'), peerId('open')];
  for (const id of members) apply({ type: 'member-put', member: memberOf(id) });
  assert.deepEqual(await deploy(PYTHON, BUILT, { untrusted: true }), [1, ...STEPS]);
  assert.equal(live().untrusted, true);

  trustedOnly.add(peerId('open'));
  assert.deepEqual(await deploy(PYTHON, BUILT), [2, ...STEPS]);
  assert.equal(live().untrusted, undefined);

  trustedOnly.clear();
  const other = { ...PYTHON, 'requirements.txt': 'idna\n' };
  assert.deepEqual(await deploy(other, BUILT, { untrusted: true }), [3, ...STEPS]);
  assert.deepEqual(await deploy(other, BUILT), [4]);
});
