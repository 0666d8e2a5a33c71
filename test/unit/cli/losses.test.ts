import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { registerRollback, registerUpdate } from '../../../cli/commands/update.ts';
import { reportLosses, withoutReported } from '../../../cli/losses.ts';
import type { FakeAnswer } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

type Responses = Record<string, FakeAnswer>;

const DATABASE = { message: 'shop@1 wrote: shop.db; it is deleted', remedy: 'add a volume', exists: true };
const PLAN = 'POST /functions/shop/volume-plan';
const FILES = 'GET /functions/shop/ephemeral-files';
const CHANGES = {
  'update shop --env A=1': 'PATCH /functions/shop',
  'rollback shop 1': 'POST /functions/shop/rollback',
};
const HARMLESS: Responses = {
  [PLAN]: [200, { lost_volumes: [] }],
  [FILES]: [200, { ephemeral_files: [{ ...DATABASE, exists: false }] }],
  'GET /functions/shop': [200, { settings: { url: 'token' } }],
  'GET /functions/shop%401': [200, { settings: { url: 'token' } }],
};

/** Returns whether the change was sent. `answer` is null without a terminal. */
async function isSent(
  t: TestContext,
  line: string,
  responses: Responses,
  answer: string | null,
): Promise<boolean> {
  const stdin = Object.assign(Readable.from([answer ?? '']), { isTTY: answer !== null });
  const { mock } = t.mock.getter(process, 'stdin', () => stdin);
  const register = (program: Command): void => {
    Object.assign(process.stderr, { isTTY: answer !== null });
    registerRollback(program);
    registerUpdate(program);
  };
  const sent: FakeAnswer = [403, { code: 'FORBIDDEN', message: 'sent' }];
  const changes = Object.fromEntries(Object.values(CHANGES).map((change) => [change, sent]));
  const error = await runCommand(t, register, line, { ...HARMLESS, ...responses, ...changes }).catch(
    (thrown) => thrown,
  );
  mock.restore();
  assert.ok(error.exitCode > 0, String(error));
  return error.code === 'FORBIDDEN';
}

async function assertAsks(t: TestContext, line: string, responses: Responses): Promise<void> {
  assert.equal(await isSent(t, line, {}, null), true, 'nothing is at risk');
  assert.equal(await isSent(t, line, responses, 'n\n'), false, 'declined');
  assert.equal(await isSent(t, line, responses, 'y\n'), true, 'confirmed');
  assert.equal(await isSent(t, line, responses, null), false, 'without a terminal');
  assert.equal(await isSent(t, `${line} --json`, responses, null), false, 'with --json');
  assert.equal(await isSent(t, `${line} --yes`, responses, null), true, 'with --yes');
}

for (const line of Object.keys(CHANGES)) {
  test(`${line} needs a confirmation to lose a file or a volume`, async (t) => {
    await assertAsks(t, line, { [FILES]: [200, { ephemeral_files: [DATABASE] }] });
    await assertAsks(t, line, { [PLAN]: [200, { lost_volumes: ['the volume data is detached'] }] });
  });

  test(`${line} changes nothing if the cluster cannot say what it would lose`, async (t) => {
    for (const route of [PLAN, FILES])
      assert.equal(
        await isSent(t, line, { [route]: [500, { code: 'INTERNAL', message: 'm' }] }, null),
        false,
      );
  });
}

test('a rollback needs a confirmation to make a function public again', async (t) => {
  const open: FakeAnswer = [200, { settings: { url: 'public' } }];
  await assertAsks(t, 'rollback shop 1', { 'GET /functions/shop%401': open });
  const bothOpen = { 'GET /functions/shop%401': open, 'GET /functions/shop': open };
  assert.equal(await isSent(t, 'rollback shop 1', bothOpen, null), true);
});

test('each loss is a warning', () => {
  const lines: string[] = [];
  reportLosses({ lost_volumes: ['detached'], ephemeral_files: [DATABASE] }, (line) => lines.push(line));
  assert.deepEqual(lines, ['warning: detached', `warning: ${DATABASE.message}; add a volume`]);
});

test('a warning is repeated after the deploy only if it names other files', () => {
  const warnings = ['f@1 wrote: a.png; it was deleted; run', 'f@1 wrote: b.db, a.png; it is deleted; run'];
  const reported = [{ message: 'f@1 wrote: a.png; it is deleted', remedy: 'run', exists: true }];
  assert.deepEqual(withoutReported({ warnings }, { ephemeral_files: reported }).warnings, warnings.slice(1));
});
