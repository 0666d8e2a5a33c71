/** Scenarios in which all nodes are well, and a user's change is the fault. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expected, yesOrNo } from '../calls/report.ts';
import { ensure, FAULT_MS, reaction, type Scenario, startScene, suffer, workerStays } from './scene.ts';

export const crash: Scenario = {
  title: "a new version's worker crashes on import, while two workers of the old version run",
  async play(stage) {
    const scene = await startScene(stage);
    const { shop, master } = scene;
    await shop.user.ok('update', 'shop', '--scale', 'worker=2');
    await ensure('two workers', () => shop.running.length === 2);
    const isNamed = async (): Promise<boolean> =>
      /\bshop\b/.test(String((await master.get('/cluster')).json.health?.reasons));
    return suffer(scene, { repair: () => shop.deploy('2') }, async () => {
      const [output, named] = await Promise.all([
        shop.deploy('broken', 2),
        reaction('health names the function', isNamed),
      ]);
      await sleep(FAULT_MS);
      return [
        named,
        expected(
          "the deploy prints the worker's error",
          yesOrNo(output.includes('cannot be imported')),
          'yes',
        ),
        expected('a worker of the old version still runs', yesOrNo(shop.running.length > 0), 'yes'),
      ];
    });
  },
};

export const greedy: Scenario = {
  title: "another tenant's many small process types ask for all CPUs",
  async play(stage) {
    const scene = await startScene(stage, {}, ['--cpus', '1']);
    const { user } = scene.shop;
    const types = ['a', 'b', 'c', 'd'];
    const names = Array.from({ length: 6 }, (_, number) => `greedy-${number}`);
    const cpus = (stage.cluster.nodes.length * availableParallelism()) / (names.length * types.length);
    const scale = types.flatMap((type) => ['--scale', `${type}=1`]);
    user.write({ 'greedy/Procfile': types.map((type) => `${type}: sleep 3600`).join('\n') });
    await user.ok('tenants', 'set', 'acme');
    const inject = async (): Promise<void> => {
      for (const name of names)
        await user.ok(
          'deploy',
          'greedy',
          '--name',
          name,
          '--tenant',
          'acme',
          '--cpus',
          cpus.toFixed(2),
          ...scale,
        );
    };
    return suffer(scene, { inject }, workerStays);
  },
};

/** Leaves time to move the alias and delete the version. */
const BACKOFF_SECONDS = 20;

export const alias: Scenario = {
  title: 'an event for an alias awaits a retry; the alias moves, and its old version is deleted',
  async play(stage) {
    const scene = await startScene(stage);
    const { shop, load } = scene;
    await shop.deployHandler('mail', '--env', 'FAILS=1');
    await shop.deployHandler('mail', '--env', 'FAILS=');
    await shop.user.ok('alias', 'set', 'mail@live', '1');
    return suffer(scene, {}, async () => {
      const event = await load.submit('aliased', 'mail@live', { backoff_seconds: BACKOFF_SECONDS });
      assert.ok(event, 'the event was not accepted');
      await ensure('the first attempt', () => stage.executions.some(({ id }) => id === 'failed aliased'));
      await shop.user.ok('alias', 'set', 'mail@live', '2');
      await shop.user.ok('task', 'delete', 'mail@1', '--force');
      const ends = await reaction('the event ends', () => load.poll().then(() => event.end !== null));
      return [ends, { what: 'its end', seen: event.end ?? 'none' }];
    });
  },
};

export const controls: Scenario = {
  title: "another function's worker and another function's events fail on every node",
  async play(stage) {
    const scene = await startScene(stage);
    const { shop, load } = scene;
    await shop.deployHandler('failing', '--env', 'FAILS=1');
    shop.user.write({ 'crasher/Procfile': 'worker: exit 3' });
    const inject = async (): Promise<void> => {
      for (let number = 0; number < 20; number += 1) assert.ok(await load.submit(`bad-${number}`, 'failing'));
      await shop.user.ok('deploy', 'crasher', '--scale', 'worker=1');
    };
    return suffer(scene, { inject }, workerStays);
  },
};
