import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';

const NAMESPACE = ['--pid', '--fork', '--mount-proc', '--kill-child'];
const skip =
  (process.getuid?.() !== 0 || spawnSync('unshare', [...NAMESPACE, 'true']).status !== 0) &&
  'it needs root and a PID namespace';

async function survivorsOf(helper: string, ...privileges: string[]): Promise<unknown> {
  const host = [process.execPath, join(import.meta.dirname, 'user-killer-host.ts'), helper];
  const words = [...NAMESPACE, 'setpriv', ...privileges, '--', ...host];
  return JSON.parse((await promisify(execFile)('unshare', words)).stdout);
}

for (const helper of ['shell', 'protected helper'])
  describe(`the ${helper} that kills a user's processes`, { skip }, () => {
    const onlyOwn = { reached: true, own: false, root: true };

    test("spares root's processes", async () => assert.deepEqual(await survivorsOf(helper), onlyOwn));

    test('spares them under NoNewPrivileges, as the systemd unit sets it', async () =>
      assert.deepEqual(await survivorsOf(helper, '--no-new-privs'), onlyOwn));

    test('sends no signal if it cannot drop its capabilities', async () => {
      const kept = ['--securebits', '+no_setuid_fixup', '--inh-caps', '+kill', '--ambient-caps', '+kill'];
      assert.deepEqual(await survivorsOf(helper, ...kept), { reached: false, own: true, root: true });
    });
  });
