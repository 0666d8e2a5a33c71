/** Repeats each release's deploy commands after the upgrade and on an empty cluster, and compares the answers. */
import assert from 'node:assert/strict';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { DEPLOY_CASES, REFUSED, RELEASES, type Release } from './deploy-cases.ts';
import { release, restart, resultOf } from './releases.ts';

/** Deploys the cases that have an answer in `column`, and compares it. */
async function deployAll(t: TestContext, user: FunctionUser, column: Release | 'new', phase: string) {
  for (const [name, each] of Object.entries(DEPLOY_CASES)) {
    const { files, project, flags = [], interlude, update, answers } = each;
    const expected =
      column === 'new' && answers.new === undefined ? Object.values(answers).at(-1) : answers[column];
    if (expected === undefined) continue;
    await t.test(`${name} ${phase}`, async () => {
      // The extra file makes each deploy create a version, as an edit would.
      for (const [path, content] of Object.entries({ ...files, 'src/phase.txt': phase })) {
        user.write({ [join(name, path)]: content });
        if (String(content).startsWith('#!')) chmodSync(join(user.directory, name, path), 0o755);
      }
      const command = ['deploy', join(name, project ?? ''), ...flags];
      if (expected === REFUSED) return assert.notEqual((await user.run(...command)).exitCode, 0);
      if (interlude) {
        // After the upgrade, the interlude directly follows a version of the release.
        if ((await user.node.get(`/functions/${name}`)).status === 404) await user.ok(...command);
        await user.ok(...command, ...interlude);
      }
      await user.ok(...command);
      if (update) await user.ok('update', name, ...update);
      const answer = flags.includes('--entry')
        ? (await user.node.post('/submit?wait=120', { function_name: name })).json.result?.stdout
        : await resultOf(user.node, project === undefined ? name : `${name}-f`);
      assert.equal(answer, expected);
    });
  }
}

for (const name of RELEASES)
  test(`the deploy commands of ${name} give the same answers after the upgrade`, async (t) => {
    await using cluster = await TestCluster.of(1, [], release(name));
    using user = new FunctionUser(cluster.first);
    user.program = release(name);
    await deployAll(t, user, name, 'before the upgrade');
    await restart(cluster.first, BUNDLE, SUPPORTED_LEVEL);
    await deployAll(t, user, name, 'with the released CLI');
    user.program = BUNDLE;
    await deployAll(t, user, name, 'with this CLI');
  });

// The releases share most commands, so one cluster runs each command once.
test('the deploy commands of all releases work on an empty cluster', async (t) => {
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(cluster.first);
  await deployAll(t, user, 'new', 'as a new function');
});
