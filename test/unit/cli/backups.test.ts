import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { registerBackups } from '../../../cli/commands/backups.ts';
import { registerPromote } from '../../../cli/commands/promote.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import type { FakeAnswer } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

const PLAN = { state: 'waiting', problem: null };
const PREVIEW = 'POST /backups/plan/preview';
const CHANGE = 'PUT /backups/plan';

async function setUp(t: TestContext, flags: string, preview?: FakeAnswer) {
  const file = join(directoryWith(t, { password: 'secret' }), 'password');
  const register = (program: Command): void => registerBackups(program, {});
  const line = `backups setup /backups --password-file ${file} --json ${flags}`.trim();
  const { requests, stderr } = await runCommand(t, register, line, {
    ...(preview && { [PREVIEW]: preview }),
    [CHANGE]: [200, PLAN],
    'GET /backups/plan': [200, PLAN],
  });
  return { stderr, sent: requests.filter((request) => !request.startsWith('GET')) };
}

test('--keep says which backups it deletes before it changes the plan', async (t) => {
  const deleted = ['2026-01-03T03:00:00.000Z', '2026-01-02T03:00:00.000Z', '2026-01-01T03:00:00.000Z'];
  const { sent, stderr } = await setUp(t, '--keep 1d --yes', [200, { deleted }]);
  assert.deepEqual(sent, [PREVIEW, CHANGE]);
  assert.match(stderr, /3 backups.*2026-01-01T03:00:00Z.*2026-01-03T03:00:00Z/);
});

test('a setup without --keep needs no preview', async (t) => {
  assert.deepEqual((await setUp(t, '')).sent, [CHANGE]);
});

test('--keep fails if its preview does', async (t) => {
  await assert.rejects(setUp(t, '--keep 1d', [409, { code: 'CONFLICT', message: 'in use' }]), /in use/);
});

test('promote fails if backups have resumed and the first one fails', async (t) => {
  const promote = (hasResumed: boolean, problem: string | null) =>
    runCommand(t, registerPromote, 'promote', {
      'POST /cluster/promote': [200, { backups_resumed: hasResumed }],
      'GET /backups/plan': [200, { ...PLAN, problem }],
    });
  await assert.rejects(promote(true, 'the disk is full'), { exitCode: EXIT.FAILED });
  await assert.doesNotReject(promote(true, null));
  await assert.doesNotReject(promote(false, 'of an earlier backup'));
});

test('promote says so if backups stay off', async (t) => {
  const noteWith = async (state: string) =>
    (
      await runCommand(t, registerPromote, 'promote', {
        'POST /cluster/promote': [200, { backups_resumed: false }],
        'GET /backups/plan': [200, { ...PLAN, state }],
      })
    ).stderr;
  assert.match(await noteWith('off'), /backups are off/);
  assert.doesNotMatch(await noteWith('waiting'), /backups are off/);
});
