/**
 * Builds the releases from git history, and upgrades real clusters from them:
 *
 *     npm run test:upgrade -- [--last]
 *
 * `--last` builds only the last release, and tests only its rolling upgrade and its command line.
 */
import { spawnSync } from 'node:child_process';
import { chmod, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import pMap from 'p-map';
import { changedSince, isProduct } from '../../affected.ts';
import { expand } from '../../suites.ts';
import { buildRelease, ROOT } from './checkout.ts';
import { LAST_RELEASE, RELEASES } from './releases.ts';

const { last } = parseArgs({ options: { last: { type: 'boolean' } } }).values;
const changes = changedSince(LAST_RELEASE.commit);
const isSame = changes?.every((file) => !isProduct(file) && !file.startsWith('package')) ?? false;
if (isSame)
  console.log(`Left out: the upgrade from ${LAST_RELEASE.name}, whose product is that of this tree`);
const wanted = RELEASES.filter((each) => (each === LAST_RELEASE ? !isSame : !last));
if (wanted.length === 0) process.exit(0);

await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-releases-'));
await chmod(scratch.path, 0o755);
const built = await pMap(
  wanted,
  async (each) => ({ ...each, program: await buildRelease(each.commit, scratch.path) }),
  { concurrency: 2 },
);
const env = { ...process.env, TEST_RELEASES: JSON.stringify(built) };
const tests = expand(last ? 'release/compat/{rolling,clients}-upgrade' : 'release/compat/*-upgrade');
const args = ['test/run.ts', '--concurrency', '4', ...tests];
process.exitCode = spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: 'inherit' }).status ?? 1;
