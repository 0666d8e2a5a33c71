import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { setUpStages } from './stages-fixture.ts';

const PYTHON = { 'app.py': 'def handler(event):\n    pass\n', 'requirements.txt': 'six\n' };
const GO = { 'go.mod': 'module f\n', 'main.go': 'package main\n' };

for (const [what, files, config, steps] of [
  ['dependencies', PYTHON, {}, ['resolve', 'install']],
  ['built code', GO, { build: 'go build -o server', serve: './server' }, ['build']],
] as const)
  test(`an administrator's version reuses untrusted ${what} only if every node has a sandbox`, async (t) => {
    for (const lacksSandbox of [true, false]) {
      const { apply, deploy, live, trustedOnly } = setUpStages(t);
      apply({ type: 'feature-level', level: FEATURES.trustedCode.level, members: [] });
      for (const name of ['safe', 'other']) apply({ type: 'member-put', member: memberOf(peerId(name)) });
      if (lacksSandbox) trustedOnly.add(peerId('other'));
      assert.deepEqual(await deploy(files, config, { untrusted: true }), [1, ...steps]);
      assert.equal(live().untrusted, true);
      assert.deepEqual(await deploy(files, config, { keepsSettings: false }), [
        2,
        ...(lacksSandbox ? steps : []),
      ]);
      assert.equal(live().untrusted, undefined);
    }
  });

test("an administrator's deploy takes another caller's command only together with its mark", async (t) => {
  const { apply, deploy, live } = setUpStages(t);
  apply({ type: 'feature-level', level: FEATURES.trustedCode.level, members: [] });
  const files = { 'a.js': '', 'package.json': '{"scripts": {"start": "node a.js"}}' };
  const outline = () => ({ serve: live().settings?.serve, untrusted: live().untrusted });
  await deploy(files, { serve: 'node a.js theirs' }, { untrusted: true });
  await deploy(files, {});
  assert.deepEqual(outline(), { serve: 'node a.js theirs', untrusted: true });
  await deploy(files, {}, { keepsSettings: false });
  assert.deepEqual(outline(), { serve: 'npm start', untrusted: undefined });
});
