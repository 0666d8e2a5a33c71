/** Runs the tutorial "Ship an application" while visitors keep using production. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { ROOT } from '../../../site/navigation.ts';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { runPage } from '../../support/documented-commands.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const PAGE = 'docs/start/application.md';
const idOf = (key: string) => hash('sha256', key).slice(0, 8);

test('the tutorial takes at most twelve commands', () => {
  const commands = readFileSync(join(ROOT, PAGE), 'utf8').match(/^(echo .*\| )?fsched /gm) ?? [];
  assert.ok(commands.length >= 10 && commands.length <= 12, `${commands.length} commands`);
});

const skip = RUN_AS.length > 0 && 'volumes need writable layers';

test('from a preview to a rollback, only the requests to the bad release fail', {
  skip,
  timeout: 600_000,
}, async ({ signal }) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.master();
  const urlOf = (name: string, path: string) => `http://${name}${node.functionUrls?.split('*')[1]}${path}`;
  const done = new AbortController();
  /** Returns the outcomes since the function's first answer, without repetitions in a row. */
  async function visit(url: string, method: string) {
    const phases: string[] = [];
    let count = 0;
    while (!done.signal.aborted) {
      const { status, bytes } = await requestUrl(url, {}, undefined, method);
      const phase = `${status} ${/"key": "(\w+)"/.exec(String(bytes))?.[1] ?? ''}`.trim();
      if (status !== 404 || phases.length > 0) count++;
      if (count > 0 && phases.at(-1) !== phase) phases.push(phase);
      await delay(20);
    }
    return { phases, count };
  }
  const visits = Promise.all([visit(urlOf('api', '/orders'), 'GET'), visit(urlOf('web', '/'), 'GET')]);
  await runPage(PAGE, node, signal).finally(() => done.abort());
  const [api, web] = await visits;
  const second = idOf('second-key');
  assert.deepEqual(api.phases, [
    `200 ${idOf('first-key')}`,
    `200 ${second}`,
    `500 ${second}`,
    `200 ${second}`,
  ]);
  assert.deepEqual(web.phases, ['200']);

  using user = new FunctionUser(node);
  await requestUrl(urlOf('api', '/orders'), {}, undefined, 'POST');
  await eventually('a receipt', async () => (await requestUrl(urlOf('api', '/orders'))).json().signed === 1);
  const { releases } = await user.json('project', 'show', 'shop');
  assert.deepEqual(
    releases.map(({ origin }: { origin: string }) => origin),
    ['rollback to 1', null, 'promoted from default.staging'],
  );
  const { volumes } = await user.json('volume', 'list');
  assert.deepEqual(volumes.map(({ tenant }: { tenant: string }) => tenant).sort(), [
    'default',
    'default.staging',
  ]);
  const { schedules } = await user.json('schedule', 'list');
  assert.partialDeepStrictEqual(schedules, [{ name: 'nightly', command: ['python3', 'shop.py', 'prune'] }]);
  assert.equal(schedules.length, 1);
});
