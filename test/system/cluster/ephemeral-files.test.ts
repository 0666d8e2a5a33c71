import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { shellLine } from '../../../node/base/lib/shell-quote.ts';
import { AS_USER, canDropRoot } from '../../support/as-user.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { LEDGER_FILES } from '../../support/ledger-app.ts';
import { NO_SANDBOX } from '../../unit/node/worker/isolation/machine.ts';

const SHELL = 'import subprocess\ndef handler(event):\n    return subprocess.getoutput(event["sh"])\n';
const PORTS = `require('net').createServer().listen(2022);
require('net').createServer().listen(2023, '127.0.0.1');
require('dgram').createSocket('udp4').bind(3478);
require('http').createServer((_, response) => response.end()).listen(process.env.PORT);`;
// Without a private network, that server would open its ports on the machine.import { NO_SANDBOX } from '../../unit/node/worker/isolation/machine.ts';

const WITH_SANDBOX = { skip: NO_SANDBOX };

const warningsIn = (text: string) => text.split('\n').filter((line) => line.includes('outside a volume'));
const commandIn = (text: string) => /run: fsched (.*)/.exec(text)?.[1]?.split(' ') ?? assert.fail(text);

for (const command of [[], AS_USER]) {
  const skip =
    command === AS_USER && !canDropRoot() && 'needs root, and a checkout that other users can read';
  test(`data outside volumes ${command === AS_USER ? 'without root' : 'as this user'}`, {
    skip,
  }, async (t) => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'fsched-ephemeral-'));
    chmodSync(root.path, 0o777);
    await using cluster = await TestCluster.create();
    const node = await cluster.add([], root.path, command);
    using user = new FunctionUser(node);
    user.write({ ...LEDGER_FILES, 'ledger/data/seed.txt': 'x', 'shell/app.py': SHELL });
    const notes = (...args: string[]) => user.fails(0, ...args);
    const logged = async (name: string) =>
      warningsIn(Object.values(await user.run('logs', '--function', name)).join('\n'));

    await t.test("a server's further ports and its lack of a network are named", WITH_SANDBOX, async () => {
      user.write({ 'ports/server.js': PORTS });
      assert.match(
        await notes('deploy', 'ports', '--serve', 'node server.js'),
        /add --network.*also listens on 2022\/tcp, 3478\/udp, which/s,
      );
    });

    await t.test("a server's database is named, and the printed command keeps it", async () => {
      assert.match(await notes('deploy', 'ledger'), /data\/ledger\.db.*release.*ledger-data:data/);
      assert.equal(warningsIn(await user.ok('deploy', 'ledger', '--dry-run')).length, 1);
      assert.equal((await logged('ledger')).length, 1);
      for (const args of [
        ['update', 'ledger'],
        ['deploy', 'ledger'],
      ]) {
        const line = shellLine([process.execPath, BUNDLE, ...args, '--env', 'V=9']);
        const options = { env: node.environment, cwd: user.directory, input: 'n\n' };
        assert.equal(spawnSync('script', ['-qec', line, '/dev/null'], options).status, 1);
      }
      await node.post('/functions/ledger/invoke', { note: 'at risk' });
      for (const args of [['update'], ['update', '--json'], ['deploy'], ['deploy', '--json']])
        assert.match(await user.fails(2, ...args, 'ledger', '--env', 'V=9'), /would lose data.*--yes/);
      const before = await node.post('/functions/ledger/invoke', { sql: 'select note from rows' });
      assert.ok(before.json.rows.flat().includes('at risk'));
      const updated = await notes('update', 'ledger', '--env', 'V=2', '--yes');
      assert.match(updated, /^.*ledger@1 wrote/);
      assert.doesNotMatch(updated, /--network/);
      assert.equal(warningsIn(updated).length, 1);
      assert.match((await user.json('rollback', 'ledger', '--yes')).warnings.join(), /ledger@2 wrote/);
      await user.ok(...commandIn(updated), '--yes');
      await node.post('/functions/ledger/invoke', { note: 'kept' });
      assert.deepEqual(warningsIn(await notes('update', 'ledger', '--env', 'V=3')), []);
      const { json } = await node.post('/functions/ledger/invoke', { sql: 'select note from rows' });
      assert.ok(json.rows.flat().includes('kept'));
      assert.match(await notes('function', 'delete', 'ledger', '--yes'), /ledger-data/);
    });

    await t.test(
      "a handler's data in HOME and a command's data are named, but not their caches",
      async () => {
        const sh = async (script: string) =>
          (await node.post('/functions/shell/invoke', { sh: script })).json;
        await user.ok('deploy', 'shell');
        await sh('mkdir ~/.cache; date | tee ~/.cache/a.db /tmp/a.png app.log');
        assert.deepEqual(warningsIn(await notes('deploy', 'shell')), []);
        await sh('echo 1 > ~/notes.db');
        await eventually('the log line', async () => (await logged('shell')).length === 1);
        await user.ok('exec', 'shell', '--', 'sh', '-c', 'mkdir files; date > files/a');
        const planned = await user.ok('deploy', 'shell', '--dry-run');
        assert.match(planned, /~\/notes\.db, files\/a/);
        await user.ok(...commandIn(planned), '--yes');
        await sh('echo 1 > ~/notes.db; echo 2 > files/a');
        assert.deepEqual(warningsIn(await notes('update', 'shell', '--env', 'V=1')), []);
        assert.equal(await sh('cat ~/notes.db files/a'), '1\n2');
      },
    );
  });
}
