import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import type { ApiClient } from '../../../cli/api-client.ts';
import { registerAlias } from '../../../cli/commands/alias.ts';
import { registerProject } from '../../../cli/commands/project.ts';
import { registerRoutes } from '../../../cli/commands/routes.ts';
import { registerRollback, registerUpdate } from '../../../cli/commands/update.ts';
import { fetchLosses, lossesIn, reportLosses } from '../../../cli/losses.ts';
import { runCommand } from './run-command.ts';

const fetchFrom = (post: () => Promise<unknown>) =>
  fetchLosses({ post } as unknown as ApiClient, 'shop', {}).then(lossesIn);
const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

test('only an older cluster or a conflict lets a change go on unchecked', async () => {
  assert.deepEqual(await fetchFrom(async () => ({ lost_volumes: ['data'], lost_domains: ['site'] })), [
    'data',
    'site',
  ]);
  for (const code of ['NOT_FOUND', 'CONFLICT']) assert.deepEqual(await fetchFrom(failing(code)), []);
  await assert.rejects(fetchFrom(failing('INTERNAL')), { code: 'INTERNAL' });
});

test('each loss is a warning', () => {
  const lines: string[] = [];
  const report = (...lost: string[]) => reportLosses(lost, (line) => lines.push(line));
  assert.equal(report(), false);
  assert.equal(report('a', 'b'), true);
  assert.deepEqual(lines, ['warning: a', 'warning: b']);
});

const LOST = { lost_volumes: [], lost_domains: ['shop.test loses its site'] };
const ALIAS = '/functions/shop/aliases/live';
const CHANGES = {
  'alias set shop@live 1': `PUT ${ALIAS}`,
  'alias promote shop@live': `PUT ${ALIAS}`,
  'alias remove shop@live': `DELETE ${ALIAS}`,
  'routes delete shop': 'DELETE /routes/shop',
  'project delete shop': 'DELETE /projects/shop',
  'update shop --unset url': 'PATCH /functions/shop',
  'rollback shop 1': 'POST /functions/shop/rollback',
};

/** Returns whether the change was sent. `answer` is null without a terminal. */
async function isSent(t: TestContext, line: string, change: string, answer: string | null): Promise<boolean> {
  const stdin = Object.assign(Readable.from([answer ?? '']), { isTTY: answer !== null });
  const { mock } = t.mock.getter(process, 'stdin', () => stdin);
  const register = (program: Command): void => {
    Object.assign(process.stderr, { isTTY: answer !== null });
    for (const each of [registerAlias, registerProject, registerRoutes, registerRollback, registerUpdate])
      each(program);
  };
  const error = await runCommand(t, register, line, {
    'POST /domain-plan': [200, LOST],
    'POST /functions/shop/volume-plan': [200, LOST],
    [`GET ${ALIAS}`]: [200, { canary: { version: 1 } }],
    [change]: [403, { code: 'FORBIDDEN', message: 'sent' }],
  }).catch((thrown) => thrown);
  mock.restore();
  assert.ok(error.code === 'FORBIDDEN' || error.exitCode === 1, String(error));
  return error.code === 'FORBIDDEN';
}

for (const [line, change] of Object.entries(CHANGES))
  test(`${line} asks before a domain loses its site, but only at a terminal`, async (t) => {
    assert.equal(await isSent(t, line, change, 'n\n'), false);
    assert.equal(await isSent(t, line, change, 'y\n'), true);
    assert.equal(await isSent(t, `${line} --yes`, change, ''), true);
    assert.equal(await isSent(t, line, change, null), true);
  });
