/**
 * Builds the releases from git history, and upgrades real clusters from them:
 *
 *     npm run test:upgrade -- [--recent]
 *
 * `--recent` skips the upgrades from releases before 0.2.0. Their CLIs are still tested.
 */
import { spawnSync } from 'node:child_process';
import { chmod, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import pMap from 'p-map';
import { expand } from '../../suites.ts';
import { buildRelease, ROOT } from './checkout.ts';

const COMMITS = {
  FSCHED_0_6: '92d7a418',
  FSCHED_0_6_1: 'b9bed238',
  FSCHED_0_5_1: '580e13bd',
  FSCHED_0_5: '98d3eb2c',
  FSCHED_0_4: '4082e716',
  FSCHED_0_3: '617ceed5',
  FSCHED_0_2: '52570b05',
  FSCHED_PREVIOUS: 'b2ef38a6',
  FSCHED_OLDER: '6155459',
  FSCHED_OLDEST: '83533c5',
};

const { recent } = parseArgs({ options: { recent: { type: 'boolean' } } }).values;
await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-releases-'));
await chmod(scratch.path, 0o755);
const bundles = await pMap(
  Object.entries(COMMITS),
  async ([variable, commit]) => [variable, await buildRelease(commit, scratch.path)],
  { concurrency: 2 },
);
const env = { ...process.env, ...Object.fromEntries(bundles), TEST_RECENT_RELEASES: recent ? '1' : '0' };
const tests = [...expand('release/compat/*-upgrade'), ...(recent ? [] : expand('system/cluster/update'))];
const args = ['test/run.ts', '--concurrency', '4', ...tests];
process.exitCode = spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: 'inherit' }).status ?? 1;
