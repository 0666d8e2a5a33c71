/** Builds and functions can bind Unix sockets in TMPDIR, wherever the node's data directory is. */
import assert from 'node:assert/strict';
import { chmodSync, lstatSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { directoryWith } from '../../support/builders/directories.ts';
import { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const BIND = `import os, socket
socket.socket(socket.AF_UNIX).bind(os.environ["TMPDIR"] + "/" + "s" * 31)
print(os.environ["TMPDIR"])`;

for (const sandbox of ['auto', 'off'])
  test(`a long data directory path works with --sandbox ${sandbox}`, async (t) => {
    const parent = directoryWith(t, {});
    chmodSync(parent, 0o755);
    const node = new DaemonProcess('a', join(parent, 'd'.repeat(120)), ['--sandbox', sandbox]);
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => void (await node.kill('SIGTERM')));
    await node.start();
    await eventually('a live member', async () => (await node.get('/cluster')).json.members?.[0]?.alive);
    using user = new FunctionUser(node);
    user.write({ 'f/bind.sh': `/usr/bin/python3 -c '${BIND}'` });
    await user.ok('deploy', 'f', '--entry', 'bind.sh', '--build', 'sh bind.sh');
    const { state, result } = (await node.post('/submit?wait=60', { function_name: 'f' })).json;
    assert.equal(state, 'succeeded', result?.stderr);
    await eventually(
      'no link',
      () => !lstatSync(dirname(result.stdout), { throwIfNoEntry: false })?.isSymbolicLink(),
    );
  });
