/** `npm run test:upgrade`: builds the releases from git history and upgrades real clusters from them. */
import { spawnSync } from 'node:child_process';
import { chmod, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build, checkOut, ROOT } from './checkout.ts';

await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-releases-'));
await chmod(scratch.path, 0o755);
const env = {
  ...process.env,
  FSCHED_0_3: build(checkOut('617ceed5', scratch.path)),
  FSCHED_0_2: build(checkOut('52570b05', scratch.path)),
  FSCHED_PREVIOUS: build(checkOut('b2ef38a6', scratch.path)),
  FSCHED_OLDER: build(checkOut('6155459', scratch.path)),
  FSCHED_OLDEST: build(checkOut('83533c5', scratch.path)),
};
const tests = [
  'test/release/compat/redeploy-upgrade.test.ts',
  'test/release/compat/guarantee-upgrade.test.ts',
  'test/release/compat/rolling-upgrade.test.ts',
  'test/release/compat/revision-upgrade.test.ts',
  'test/release/compat/image-upgrade.test.ts',
  'test/release/compat/tenant-upgrade.test.ts',
  'test/system/cluster/update.test.ts',
  'test/release/compat/full-stop-upgrade.test.ts',
  'test/release/compat/clients-upgrade.test.ts',
];
const args = ['--test', '--test-concurrency=2', '--test-reporter=spec', ...tests];
process.exitCode = spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: 'inherit' }).status ?? 1;
