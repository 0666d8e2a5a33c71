/** Tests that this build serves the production data and backups of each release (see compat/record-production.ts). */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { startAny } from '../../release/compat/any-daemon.ts';
import { unpack } from '../../release/compat/fixture.ts';
import { assertChatIsTold } from '../../release/compat/level-10.ts';
import { assertProduction, backupsIn, openPorts, PRODUCTION_FLAGS } from '../../release/compat/production.ts';
import { BUNDLE, DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';
import { NO_NFTABLES } from '../../support/network-lab.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const RELEASES = ['92d7a418', 'b9bed238', '529fe7c9', '9f609e71'];
const options = {
  file: import.meta.filename,
  prepare: async () => undefined,
  skip:
    NO_NAMESPACE ||
    NO_NFTABLES ||
    NO_SERVER_SANDBOX ||
    (spawnSync('restic', ['version']).status !== 0 && 'needs restic'),
};

testOnLoopback('the production settings of earlier releases', options, async (t) => {
  await using stack = new AsyncDisposableStack();
  await openPorts(stack);
  for (const commit of RELEASES) {
    using fixture = unpack(`${commit}-production`);
    const recorded = fixture.production ?? assert.fail();
    const flags = ['--listen', fixture.listen, '--allow-dial', '127.0.0.1', ...PRODUCTION_FLAGS];
    const restored = `${fixture.dataDir}-restored`;

    await t.test(`work with a data directory of ${commit}`, async () => {
      await using node = await startAny(BUNDLE, fixture.dataDir, flags);
      using user = new FunctionUser(node);
      await assertProduction(user, recorded);
      assert.match(JSON.stringify((await node.get('/backups/plan')).json), /fsched-record-\w+\/repository/);
      if (recorded.hasLevel10) await assertChatIsTold();
    });

    await t.test(`work after a scheduled backup of ${commit} is restored`, async () => {
      using user = new FunctionUser(new DaemonProcess('restored', restored, []));
      await user.ok('restore', ...backupsIn(user, fixture.dataDir), '--data-dir', restored);
      await using node = await startAny(BUNDLE, restored, flags);
      user.node = node;
      await eventually(
        'the import of the volume',
        async () => (await user.json('volume', 'list', '--tenant', 'billing')).volumes[0]?.status === 'ready',
      );
      const tokens: { id: string; state: string }[] = (await user.json('token', 'list')).tokens;
      await user.ok(
        'token',
        'confirm',
        ...tokens.flatMap(({ id, state }) => (state === 'unconfirmed' ? id : [])),
      );
      await assertProduction(user, recorded);
    });
  }
});
