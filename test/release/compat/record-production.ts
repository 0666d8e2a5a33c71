/**
 * Records the fixture of production.ts with a real daemon of an earlier commit. It needs root, Pebble and restic:
 *
 *     node test/release/compat/record-production.ts COMMIT
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmod, mkdtempDisposable, rename, writeFile } from 'node:fs/promises';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { FunctionUser } from '../../support/function-user.ts';
import { UNSHARE } from '../../support/loopback-only.ts';
import { startPebble } from '../../support/pebble.ts';
import { startAny } from './any-daemon.ts';
import { build, checkOut } from './checkout.ts';
import { pack } from './fixture.ts';
import { backupsIn, deployProduction, openPorts, PRODUCTION_FLAGS } from './production.ts';

const LISTEN = '/ip4/127.0.0.1/tcp/8399';
const TWENTY_YEARS_S = 20 * 365 * 86_400;

async function record(commit: string): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const scratch = stack.use(await mkdtempDisposable(join(tmpdir(), 'fsched-record-'))).path;
  await chmod(scratch, 0o755);
  const bundle = await build(checkOut(commit, scratch));
  const pebble = await startPebble(stack, { validitySeconds: TWENTY_YEARS_S });
  await openPorts(stack);
  process.env.NODE_EXTRA_CA_CERTS = pebble.authority.caFile;
  const node = stack.use(
    await startAny(bundle, join(scratch, 'data'), ['--listen', LISTEN, ...PRODUCTION_FLAGS]),
  );
  const user = stack.use(new FunctionUser(node));
  user.program = bundle;
  const production = await deployProduction(user, pebble.root);
  await user.ok('backups', 'setup', ...backupsIn(user, scratch), '--keep', '3650d');
  await node.kill('SIGTERM');
  await rename(join(scratch, 'repository'), join(node.dataDir, 'repository'));
  await writeFile(join(node.dataDir, 'recorded.json'), JSON.stringify({ listen: LISTEN, production }));
  pack(`${commit}-production`, node.dataDir, ['blobs', 'repository']);
}

const commit = process.argv[2] ?? assert.fail('name the commit to record');
if (Object.keys(networkInterfaces()).join() === 'lo' && process.argv[3] === 'inside') await record(commit);
else
  execFileSync('unshare', [...UNSHARE, process.execPath, import.meta.filename, commit, 'inside'], {
    stdio: 'inherit',
  });
