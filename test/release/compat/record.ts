/**
 * Records a fixture with a real daemon of an earlier commit:
 *
 *     node test/release/compat/record.ts COMMIT [--interface] [--secret] [--snapshot] [--backup] [--handler] [--services]
 *       [--background] [--volumes]
 *
 * With --services, the files are in an S3 store, and the fixture also has the functions of services.ts.
 * --background and --volumes add those of the files with these names, and need --services.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { withDummyKeys } from '../../support/dummy-aws-keys.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { MockS3 } from '../../support/mock-s3.ts';
import { startAny } from './any-daemon.ts';
import { deployBackground } from './background.ts';
import { build, checkOut } from './checkout.ts';
import { pack } from './fixture.ts';
import { listInterface } from './interface.ts';
import { deployServices, serviceFlags, untilInBucket } from './services.ts';
import { deployVolumes } from './volumes.ts';

/** A synchronous call would block the S3 mock in this process. */
const run = promisify(execFile);
const flag = { type: 'boolean' } as const;
const { values, positionals } = parseArgs({
  options: {
    interface: flag,
    secret: flag,
    snapshot: flag,
    backup: flag,
    handler: flag,
    services: flag,
    background: flag,
    volumes: flag,
  },
  allowPositionals: true,
});
const [commit] = positionals;
assert.ok(commit, 'name the commit to record');
const target = join(import.meta.dirname, 'fixtures', commit);

await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-record-'));
const tree = checkOut(commit, scratch.path);
// A node dials its previous address at startup, so tests that use the fixture will dial this address. Nothing else
// listens on it.
const host = `127.${Buffer.from(commit.slice(0, 6), 'hex').join('.')}`;
const listen = `/ip4/${host}/tcp/8399`;
const flags = ['--listen', listen, ...(values.snapshot ? ['--compact-after', '10'] : [])];
process.env = withDummyKeys();
using bucket = values.services ? await MockS3.start(host) : null;
if (bucket) flags.push(...serviceFlags(bucket));
await using node = await startAny(await build(tree), join(scratch.path, 'data'), flags);
if (bucket) await untilInBucket(node);

const PROGRAM = `case $1 in
  1) echo failed >&2; exit 3 ;;
  2) yes | head -c 20000 ;;
  3) cat "$FSCHED_SECRETS_DIR/word" ;;
  *) echo "größe $1" ;;
esac
`;
const secrets = values.secret ? { secrets: JSON.stringify({ word: btoa('sealed') }) } : {};
const task = await node.upload('sample.sh', PROGRAM, { command: 'sh', ...secrets });
const benchmark = { task_id: task, command: 'sh', input_size: 7, profiler: 'wallclock' };
assert.equal((await node.post('/controller/task/benchmark', benchmark)).status, 200);
const paths = [`/tasks/${task}`];
for (const size of [1, 2, 7]) {
  const body = { function_name: 'sample', parameters: { input_size: size } };
  const { json } = await node.post('/submit?wait=120', body, { 'idempotency-key': `size-${size}` });
  assert.equal(json.state, size === 1 ? 'failed' : 'succeeded', JSON.stringify(json));
  paths.push(`/runs/${json.run_id}`);
}
if (values.handler) {
  using user = new FunctionUser(node);
  user.write({ 'double.py': 'def handler(event):\n    return 2 * event["n"]\n' });
  const deploy = [node.bundle, 'deploy', 'double.py', '--min-instances', '1'];
  await run(process.execPath, deploy, { env: node.environment, cwd: user.directory });
  assert.equal((await node.post('/functions/double/invoke', { n: 1 })).json, 2);
}
if (values.volumes) await deployVolumes(node);
const background = values.background && (await deployBackground(node));
const services = bucket && (await deployServices(node, bucket));
const responses: Record<string, unknown> = {};
for (const path of paths) responses[path] = (await node.get(path)).json;
const clusterId = (await node.get('/cluster')).json.cluster_id;
const recorded = {
  listen,
  peer: node.peer,
  clusterId,
  responses,
  ...(services && { services }),
  ...(background && { background }),
  hasVolumes: values.volumes,
};
await writeFile(join(node.dataDir, 'recorded.json'), JSON.stringify(recorded));

if (values.interface) await writeFile(`${target}.txt`, `${(await listInterface(tree, node)).join('\n')}\n`);
if (values.backup)
  await run(process.execPath, [node.bundle, 'backup', join(node.dataDir, 'backup')], {
    env: node.environment,
  });
// A graceful stop would remove the record of the handler's instance.
await node.kill(values.handler ? 'SIGKILL' : 'SIGTERM');

// Without the local copies, the files can only come from the S3 store.
pack(commit, node.dataDir, bucket ? [] : ['blobs']);
