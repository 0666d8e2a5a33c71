import assert from 'node:assert/strict';
import { chmod, readdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { isNoExec } from '../../../../../node/base/os/no-exec.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { defaultsOf, type NodeConfig, readHost } from '../../../../../node/daemon/config/config.ts';
import { examine } from '../../../../../node/daemon/doctor/doctor.ts';
import type { openLauncher } from '../../../../../node/worker/launcher/open-launcher.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { OWN_USER } from '../../worker/isolation/machine.ts';

/** Simulates a machine without a launcher. */
const NONE: typeof openLauncher = async () => fail('there is no C compiler');

/** Runs the doctor, and returns a lookup of its findings by name. */
async function examined(
  changes: Partial<NodeConfig> = {},
  searchPath = process.env.PATH ?? '',
  open?: typeof openLauncher,
) {
  const base = { dataDir: '/tmp', listen: ['/ip4/127.0.0.1/tcp/0'], rest: { host: '127.0.0.1', port: 0 } };
  const findings = await examine(
    { ...defaultsOf({}, readHost()), ...base, ...changes },
    searchPath,
    systemClock,
    open,
  );
  return (what: string) =>
    findings.find((finding) => finding.what === what) ?? assert.fail(`nothing of ${what}`);
}

/** Skips the costly probes of the launcher and of other programs, for findings that do not depend on them. */
const withoutTools = (changes: Partial<NodeConfig> = {}) => examined(changes, '/nowhere', NONE);

describe('the doctor', () => {
  test('doctor reports on each component, and leaves no temporary files', async () => {
    const before = (await readdir(tmpdir())).filter((name) => name.startsWith('fsched-doctor-'));
    const find = await examined();
    find('tfjs-node');
    for (const what of ['launcher', 'node', 'flock', 'cgroups', 'user', 'sandbox', 'valgrind', 'resctrl'])
      find(what);
    const after = (await readdir(tmpdir())).filter((name) => name.startsWith('fsched-doctor-'));
    assert.deepEqual(after, before);
  });

  test('doctor names each missing tool, the consequence and the remedy', async () => {
    const find = await examined({}, '/nowhere');
    for (const [what, advice] of [
      ['flock', /not locked.*install util-linux/],
      ['sandbox', /without a sandbox: a test program failed to start/],
      ['layers', /read-only: there is no sandbox/],
      ['ports', /can reach servers.*there is no sandbox/],
      ['valgrind', /install valgrind/],
    ] as const) {
      assert.equal(find(what).state, 'missing', what);
      assert.match(find(what).message, advice);
    }
  });

  test('doctor fails a machine on which the launcher does not run', async () => {
    const find = await withoutTools();
    assert.deepEqual(find('launcher'), {
      what: 'launcher',
      state: 'failed',
      message: 'there is no C compiler',
    });
  });

  test('doctor checks that the node is reachable, and that the work directory allows execution', async () => {
    const alone = await examined();
    assert.deepEqual([alone('reach').state, alone('programs').state], ['missing', 'ok']);
    assert.match(alone('reach').message, /--listen/);
    assert.equal((await examined({ listen: ['/ip4/0.0.0.0/tcp/0'] }))('reach').state, 'ok');
    const mounts = [
      '1 0 8:1 / / rw,relatime - ext4 /dev/a rw',
      '2 1 8:2 / /var rw,nosuid,noexec shared:1 - ext4 /dev/b rw',
      '3 2 8:3 / /var/lib/my\\040node rw - ext4 /dev/c rw',
      '',
    ].join('\n');
    const places = ['/home', '/various', '/var', '/var/lib', '/var/lib/my node/work'];
    assert.deepEqual(
      places.map((place) => isNoExec(place, mounts)),
      [false, false, true, true, false],
    );
  });

  test('doctor compares the free disk space with the reserve for the Raft log', async () => {
    const roomy = await withoutTools({ diskReserve: { share: 0, bytes: 1 } });
    assert.equal(roomy('disk').state, 'ok');
    const full = await withoutTools({ diskReserve: { share: 0, bytes: 2 ** 60 } });
    assert.equal(full('disk').state, 'missing');
    assert.match(full('disk').message, /^too little space.*: \d+ MiB free, .*reserves/);
  });

  test('doctor marks a check as failed if the problem would stop the node from starting', async () => {
    const taken = createServer();
    const port = await listenOnFreePort(taken);
    try {
      const rest = { host: '127.0.0.1', port };
      const find = await examined({ rest, runAs: 'no-such-user-here', sandbox: 'on' }, '/usr/bin:/bin');
      assert.equal(find('REST port').state, 'failed');
      assert.match(find('REST port').message, /in use.*--rest/);
      assert.equal(find('mesh port').state, 'ok');
      assert.equal(find('user').state, 'failed');
      const without = await examined({ sandbox: 'on' }, '/nowhere', NONE);
      assert.equal(without('launcher').state, 'failed');
    } finally {
      taken.close();
    }
  });

  test('doctor checks the ports of --https', async () => {
    const port = (await examined({ https: true, httpsListen: '192.0.2.1' }))('HTTPS port');
    assert.equal(port.state, 'failed');
    assert.match(port.message, /192\.0\.2\.1:(443|80) .*--https-listen/);
  });

  test('doctor warns if programs run as the same user as the node', async () => {
    const user = (await examined({ sandbox: 'off', runAs: OWN_USER }))('user');
    assert.equal(user.state, 'missing');
    assert.match(user.message, /without a sandbox and (can read its token and keys|have full control)/);
  });

  test('doctor checks the path and permissions of the data directory', async (t) => {
    const directory = directoryWith(t);
    assert.equal((await withoutTools({ dataDir: directory }))('data directory').state, 'ok');
    assert.match(
      (await withoutTools({ dataDir: join(directory, 'a/b') }))('data directory').message,
      /not created/,
    );
    await chmod(directory, 0o755);
    const open = (await withoutTools({ dataDir: directory }))('data directory');
    assert.equal(open.state, 'missing');
    assert.match(open.message, /chmod 700/);
    const file = await withoutTools({ dataDir: '/etc/passwd/x' });
    assert.equal(file('data directory').state, 'failed');
  });

  test("a missing --run-as user fails doctor's user check, but does not affect the sandbox check", async () => {
    const fine = (await examined())('sandbox');
    const find = await examined({ runAs: 'no-such-user-here' });
    assert.equal(find('user').state, 'failed');
    assert.deepEqual(find('sandbox'), fine);
  });

  test('doctor detects that a data directory is in use', async (t) => {
    const directory = directoryWith(t);
    const log = await openLevelLogStore({ directory: join(directory, 'log') });
    const used = (await withoutTools({ dataDir: directory }))('data directory');
    await log.close();
    assert.equal(used.state, 'failed');
    assert.match(used.message, /in use .*process \d+/);
    assert.equal((await withoutTools({ dataDir: directory }))('data directory').state, 'ok');
  });

  test('doctor detects secret files that are missing, too short, or readable by other users', async (t) => {
    const directory = directoryWith(t);
    const file = join(directory, 'secret');
    for (const [what, key] of [
      ['join token', 'tokenFile'],
      ['API token', 'apiTokenFile'],
    ] as const) {
      assert.equal(
        (await withoutTools({ dataDir: directory }))(what).state,
        'ok',
        'the node creates the file itself',
      );
      const missing = (await withoutTools({ [key]: join(directory, 'nothing') }))(what);
      assert.equal(missing.state, 'failed');
      assert.match(missing.message, /does not exist/);
      await writeFile(file, 'short', { mode: 0o600 });
      assert.match((await withoutTools({ [key]: file }))(what).message, / 5 characters/);
      // An API token is sent in a header, so it cannot contain a space. `start` refuses it too.
      await writeFile(file, `${'a'.repeat(16)} ${'b'.repeat(16)}`);
      const spaced = (await withoutTools({ [key]: file }))(what);
      assert.equal(spaced.state, key === 'apiTokenFile' ? 'failed' : 'ok');
      await writeFile(file, 'a'.repeat(32));
      assert.equal((await withoutTools({ [key]: file }))(what).state, 'ok');
      await chmod(file, 0o644);
      const open = (await withoutTools({ [key]: file }))(what);
      assert.deepEqual([open.state, /chmod 600/.test(open.message)], ['missing', true]);
      await chmod(file, 0o600);
    }
    for (const [what, name] of [
      ['peer key', 'peer-key'],
      ['cluster key', 'cluster-key'],
    ] as const) {
      await writeFile(join(directory, name), '', { mode: 0o640 });
      const open = (await withoutTools({ dataDir: directory }))(what);
      assert.deepEqual([open.state, /chmod 600/.test(open.message)], ['missing', true]);
    }
  });

  test('doctor warns about insecure settings', async () => {
    const broken = await withoutTools({ tlsCert: '/nowhere', tlsKey: '/nowhere' });
    assert.equal(broken('REST over HTTPS').state, 'failed');
    const fine = await withoutTools();
    for (const what of ['REST over HTTPS', 'limits', 'network']) assert.equal(fine(what).state, 'ok', what);
    assert.match((await withoutTools({ memoryLimit: null }))('limits').message, /memory/);
    assert.match((await withoutTools({ foundingTokenTtl: null }))('token expiry').message, /never expires/);
    assert.equal((await withoutTools({ allowNetwork: true }))('network').state, 'missing');
    assert.equal((await withoutTools({ buildNetwork: 'host' }))('network').state, 'missing');
    assert.equal((await withoutTools({ sandboxNetwork: true }))('network').state, 'missing');
    assert.match((await withoutTools({ allowDial: ['0.0.0.0/0'] }))('network').message, /0\.0\.0\.0\/0/);
    if (process.geteuid?.() === 0)
      assert.match((await examined({ runAs: 'root', sandbox: 'off' }))('user').message, /full control/);
  });
});
