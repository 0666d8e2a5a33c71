/** Input and output files on real daemons. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { storedZip } from '../../support/builders/archives.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(2, ['--max-upload-bytes', '1MiB', '--max-file-bytes', '4MiB']);
const node = await cluster.follower();
// Each file then travels between the nodes.
await node.post(`/cluster/workers/${cluster.first.peer}/drain`, { drained: true });
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

user.write({ 'twice.sh': 'echo "$1"; cat "$2" "$2" > "$3"', ab: 'ab' });
const TWICE = [
  'deploy',
  'twice.sh',
  '--size-from',
  'input.data',
  '--args',
  '{size} {input.data} {output.out/größe.bin}',
];

test('a run reads an input file, and its output is stored on the voter when it succeeds', async () => {
  await user.ok(...TWICE);
  const data = randomBytes(2 * 1024 ** 2);
  user.write({ data, huge: Buffer.alloc(4 * 1024 ** 2 + 1) });
  const { result } = await user.json('invoke', 'twice', '--input', 'data', '--output-dir', 'got');
  assert.ok(existsSync(join(cluster.first.dataDir, 'blobs', result.files[0].sha256)));
  assert.ok(user.read('got/out/größe.bin').equals(Buffer.concat([data, data])));
  assert.match(await user.fails(5, 'invoke', 'twice', '--input', 'data=huge'), /4194304/);
  assert.match(await user.fails(5, 'invoke', 'twice'), /input\.data/);
});

test('a run receives the output files of the runs that it depends on', async () => {
  user.write({ 'join.sh': 'cat after/0/out/* after/1/out/*' });
  await user.ok(...TWICE);
  await user.ok('task', 'upload', 'join.sh');
  const gate = await user.ok('submit', 'join', '--requires', 'absent');
  const first = await user.ok('submit', 'twice', '--input', 'data=ab', '--after', gate, '--after-any-end');
  const second = await user.ok(
    'submit',
    'twice',
    '--input',
    `data=run:${first}/out/größe.bin`,
    '--after',
    first,
  );
  const last = await user.ok('submit', 'join', '--after', `${first},${second}`, '--after-outputs');
  await user.ok('cancel', gate);
  assert.equal(await user.ok('watch', last), 'ab'.repeat(6));
  assert.equal(await user.ok('logs', second), '4');
  await user.ok('files', 'delete', first);
  assert.match(await user.fails(6, 'submit', 'join', '--after', first, '--after-outputs'), /deleted/);
});

test('a run fails if its output file is a symbolic link', async () => {
  user.write({ 'link.sh': `ln -s ${join(user.directory, 'ab')} out` });
  await user.ok('task', 'upload', 'link.sh', '--output', 'out');
  const { result } = (await node.post('/submit?wait=300', { function_name: 'link' })).json;
  assert.deepEqual([result.state, result.files], ['failed', []]);
  assert.match(result.error, /link/);
});

test('files belong to one tenant and count against its quota', async () => {
  const red = ['--tenant', 'red'];
  const blue = ['--tenant', 'blue'];
  await user.ok('tenants', 'set', 'red', '--stored', '5KiB');
  await user.ok('tenants', 'set', 'blue');
  for (const tenant of [red, blue]) await user.ok(...TWICE, ...tenant);
  user.write({ x: 'x'.repeat(1000), y: 'y'.repeat(1000), z: 'z'.repeat(2000) });
  const hash = await user.ok('files', 'upload', 'x', ...red);
  const { run_id: id, result } = await user.json('invoke', 'twice', '--input', `data=${hash}`, ...red);

  await user.fails(6, 'invoke', 'twice', '--input', `data=${hash}`, ...blue);
  await user.fails(6, 'invoke', 'twice', '--input', `data=run:${id}`, ...blue);
  await user.fails(6, 'files', 'delete', hash, ...blue);
  assert.deepEqual((await user.json('files', 'list', ...blue)).files, []);
  const headers = { 'fsched-tenant': 'blue' };
  assert.equal((await node.fetch(result.files[0].url, { headers })).status, 404);
  assert.equal((await node.fetch(`/runs/${id}/files`, { method: 'DELETE', headers })).status, 404);
  assert.equal(
    (await node.post('/functions', { sha256: hash.slice(7), file_name: 'x.sh' }, headers)).status,
    404,
  );

  assert.match(await user.fails(1, 'invoke', 'twice', '--input', 'data=y', ...red), /red may store 5120/);
  assert.match(await user.fails(5, 'files', 'upload', 'z', ...red), /red may store 5120/);
  await user.ok('files', 'delete', id, ...red);
  await user.ok('invoke', 'twice', '--input', 'data=y', ...red);
  await cluster.untilStatesAreEqual();
});

test('an archive is unpacked for its runs', async () => {
  const archive = storedZip({ 'src/main.sh': 'cat src/word; echo " $MODE"', 'src/word': 'unpacked' });
  const fields = { command: 'sh', entry: 'src/main.sh', environment: '{"MODE": "fast"}' };
  const task = await node.upload('words.zip', archive, fields);
  assert.equal((await node.get(`/tasks/${task}`)).json.entry, 'src/main.sh');
  assert.equal(
    (await node.post('/submit?wait=300', { function_name: 'words' })).json.result.stdout,
    'unpacked fast\n',
  );
});
