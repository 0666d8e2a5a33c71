/** Commands that lose data do so only after a yes, which a script gives with --yes. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { makeClient } from '../../../cli/api-command.ts';
import { deployCode } from '../../../cli/deploy/deploy-code.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { makeProgram } from '../../../cli/program.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { type FakeAnswer, FakeNode } from '../../support/fake-node.ts';
import { isolate } from './run-command.ts';

const ID = 'a'.repeat(32);
const TASK = { task_id: ID, name: 'shop', version: 2, tenant: 'default' };
const ANSWERS: Record<string, FakeAnswer> = {
  'GET /functions/shop/resources': [
    200,
    {
      ...TASK,
      versions: [2],
      aliases: [],
      schedules: [],
      triggers: [],
      domains: [],
      named_by: { route_sets: [], functions: [], projects: [] },
    },
  ],
  'GET /tasks': [200, { tasks: [TASK] }],
  [`GET /tasks/${ID}`]: [200, TASK],
  'POST /functions/shop/volume-plan': [200, { lost_volumes: ['shop loses the volume orders'] }],
  'GET /cluster/worker/list': [200, { [ID]: { id: ID, name: 'n1' } }],
  'GET /volumes': [200, { volumes: [{ name: 'orders', tenant: 'red', node_id: ID }] }],
  'POST /backups/plan/preview': [200, { deleted: ['2026-01-01T03:00:00.000Z'] }],
};
const CHANGES = {
  'function delete shop': 'DELETE /functions/shop',
  [`task delete ${ID}`]: `DELETE /tasks/${ID}`,
  'volume delete orders': 'DELETE /volumes/orders',
  'node remove n1': `DELETE /cluster/workers/${ID}`,
  'backups setup /backups --password-file PASSWORD --keep 1d': 'PUT /backups/plan',
  'failed-events discard --all shop': 'POST /failed-events/discard',
};

/** Runs a command without a terminal. The node refuses `change`. */
async function run(t: TestContext, line: string, change: string, answers = {}) {
  await using node = await FakeNode.start({
    ...ANSWERS,
    ...answers,
    [change]: [403, { code: 'FORBIDDEN', message: 'sent' }],
  });
  const home = directoryWith(t, {
    password: 'secret',
    'fsched/clusters.json': JSON.stringify({ prod: { api: node.url, tenant: 'blue' } }),
  });
  using _ = isolate(t, { FSCHED_API: node.url, XDG_CONFIG_HOME: home });
  const { mock } = t.mock.getter(process, 'stdin', () => Readable.from(['y\n']));
  const words = line.replace('PASSWORD', join(home, 'password')).split(' ');
  const program = await makeProgram({}, ...words);
  const error = await program.parseAsync(words, { from: 'user' }).catch((thrown) => thrown);
  mock.restore();
  const isSent = node.seen.some(({ request }) => request.split('?')[0] === change);
  return { error, isSent, seen: node.seen };
}

for (const [line, change] of Object.entries(CHANGES))
  test(`${line} needs --yes without a terminal`, async (t) => {
    for (const flags of ['', ' --json']) {
      const { error, isSent } = await run(t, line + flags, change);
      assert.equal(isSent, false, flags);
      assert.equal(error.exitCode, EXIT.USAGE, error.message);
      assert.match(error.message, /--yes/);
      assert.equal((await run(t, `${line}${flags} --yes`, change)).isSent, true, flags);
    }
  });

test('a script needs --yes only to delete a version that takes data with it', async (t) => {
  for (const version of [2, 3]) {
    const file = { message: `shop@${version} wrote data outside a volume`, remedy: null, exists: true };
    const { isSent } = await run(t, `task delete ${ID}`, `DELETE /tasks/${ID}`, {
      'POST /functions/shop/volume-plan': [200, { lost_volumes: [] }],
      'GET /functions/shop': [200, { version }],
      'GET /functions/shop/ephemeral-files': [200, { ephemeral_files: [file] }],
    });
    assert.equal(isSent, version !== 2);
  }
});

test("the tenant of a named cluster does not hide a node's other volumes", async (t) => {
  const { seen } = await run(t, 'node remove n1 --api prod', `DELETE /cluster/workers/${ID}`);
  const listings = seen.filter(({ request }) => request === 'GET /volumes');
  assert.deepEqual(
    listings.map(({ headers }) => headers['fsched-tenant']),
    [undefined],
  );
});

test('a deploy whose first plan times out still learns of a loss', async (t) => {
  const plan = { name: 'shop', dropped: [], kept: [], lost_volumes: ['shop loses the volume orders'] };
  let plans = 0;
  await using node = await FakeNode.start({
    'POST /deployments/plan': () =>
      ++plans === 1 ? [504, { code: 'TIMEOUT', message: 'late' }] : [200, plan],
  });
  using _ = isolate(t);
  const body = { sha256: 'a'.repeat(64), file_name: 'shop.zip' };
  const client = makeClient({ api: node.url });
  await assert.rejects(deployCode(client, body, { report() {}, asks: true }), /would lose data.*--yes/);
  assert.equal(plans, 2);
});
