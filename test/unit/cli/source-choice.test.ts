import assert from 'node:assert/strict';
import { test } from 'node:test';
import { archiveNameOf, isGuess, whyDockerfile } from '../../../cli/deploy/source-choice.ts';

test("an archive's name has the end of the Dockerfile's path, in plain characters", () => {
  assert.equal(archiveNameOf('my app/web.Dockerfile'), 'built-from-my_app_web.Dockerfile.tar');
  assert.equal(archiveNameOf(`a${'b'.repeat(64)}`), `built-from-${'b'.repeat(64)}.tar`);
});

test('the Dockerfile comes first only if the settings or the previous version call for an image', () => {
  const built = { isImage: true, fileName: archiveNameOf('Dockerfile') };
  const pulled = { isImage: true, fileName: 'other.tar' };
  for (const [settings, previous, reason] of [
    [{}, null, null],
    [{ image_mode: 'server' }, null, 'an image mode is given'],
    [{}, built, 'the previous version was built from it'],
    [{ build: 'make' }, built, null],
    [{}, pulled, null],
    [{ keep_settings: true }, pulled, 'the previous version is an image'],
    [{ keep_settings: true }, { ...built, isImage: false }, null],
  ] as const)
    assert.equal(whyDockerfile('Dockerfile', settings, previous), reason);
});

test("a plan is a guess only for a new, detected server without any of the user's commands", () => {
  const serve = { setting: 'serve', value: 'npm start', source: 'package.json' } as const;
  const build = { ...serve, setting: 'build' } as const;
  const plan = { replaces: null, derived: [build, serve] };
  assert.equal(isGuess(plan, { cpus: 1 }), true);
  assert.equal(isGuess({ ...plan, replaces: 1 }, {}), false);
  for (const settings of [{ build: 'a' }, { release: 'a' }, { processes: { worker: 'a' } }])
    assert.equal(isGuess(plan, settings), false);
  for (const derived of [[], [build], [build, { ...serve, source: 'Procfile' }]])
    assert.equal(isGuess({ ...plan, derived }, {}), false);
});
