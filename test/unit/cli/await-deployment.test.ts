import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awaitDeployment } from '../../../cli/deploy/await-deployment.ts';

test('a deploy names each run that it waits for once, with the command that ends it', async () => {
  const answers = [
    { stage: 'release', run_id: null, awaited_runs: ['dump'] },
    { stage: 'verify', run_id: null, awaited_runs: ['dump', 'report'] },
    { version: 2 },
  ];
  const said: string[] = [];
  await awaitDeployment(
    async () => Object(answers.shift()),
    (message) => said.push(message),
    Object({}),
  );
  assert.deepEqual(said, [
    'waiting for run dump, which uses the volume; "fsched cancel dump" ends it',
    'waiting for run report, which uses the volume; "fsched cancel report" ends it',
  ]);
});
