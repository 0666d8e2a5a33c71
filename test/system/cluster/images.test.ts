/**
 * Tests images on a real daemon. unit/node/code/images/ tests the details, and external/images.test.ts tests real tools on three
 * nodes.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { OWN_ARCHITECTURE } from '../../../node/code/images/start.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { compileImageProgram } from '../../support/image-program.ts';
import { executable, ImageContent, link, MockRegistry } from '../../support/oci-images.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const registry = await MockRegistry.start();
const cluster = await TestCluster.of(1, [
  '--allow-registry',
  registry.host,
  '--function-urls',
  '127.0.0.1:0',
]);
const node = cluster.first;
const user = new FunctionUser(node);
const api = new TenantCaller(node);
after(async () => {
  registry[Symbol.dispose]();
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const BASE = { 'usr/bin/probe': executable(compileImageProgram(user.directory)), bin: link('usr/bin') };
const CONFIG = {
  Entrypoint: ['probe'],
  Cmd: ['serve'],
  Env: ['PATH=/bin', 'LEVEL=image'],
  WorkingDir: '/app',
};
const server = (data: string, architecture?: string) =>
  registry.image([BASE, { 'app/data': data }], {
    config: { ...CONFIG, ExposedPorts: { '80/tcp': {} } },
    ...(architecture && { architecture }),
  });
const invoke = async () => (await node.post('/functions/app/invoke', {})).json;
const deploy = (image: string, caller = api) => caller.request('POST', '/functions', { image });
const skip =
  !JSON.stringify(await node.inspect()).includes('imageArchitecture') && 'this machine has no sandbox';

test('a private image that exposes a port runs as a server, with the image as its root', {
  skip,
}, async () => {
  registry.login = 'me:the-password';
  const image = await server('one');
  const reference = registry.tag('v1', image);
  assert.equal((await deploy(reference)).status, 422);
  user.write({ password: 'the-password\n' });
  await user.ok('registry', 'login', registry.host, '--username', 'me', '--password-file', 'password');
  const deployed = await user.json('deploy', '--image', reference);
  assert.deepEqual(
    [deployed.name, deployed.deployment.image.digest, deployed.verification, deployed.scaling.concurrency],
    ['app', image.digest, 'loaded', 80],
  );
  const { uid, ...seen } = await invoke();
  assert.notEqual(uid, 0);
  assert.deepEqual(seen, {
    cwd: '/app',
    data: 'one',
    argument: 'serve',
    level: 'image',
    port: '80',
    isReadOnly: NO_SERVER_SANDBOX ? seen.isReadOnly : 0,
    hasTmp: 1,
    seesNode: 0,
  });
  assert.equal((await deploy(reference)).json.created, false);
  assert.doesNotMatch(
    JSON.stringify([await api.ok('GET', '/registries'), await node.inspect(), node.logs]),
    /the-password/,
  );

  await api.ok('PUT', '/tenants/other', {});
  const other = new TenantCaller(node, { actsFor: 'other' });
  assert.equal((await deploy(`${registry.host}/team/app@${image.digest}`, other)).status, 422);
  assert.deepEqual((await other.ok('GET', '/registries')).registries, []);
});

test('a benchmark times the warm calls of an image', { skip }, async () => {
  const { profile } = await user.json('benchmark', 'app', '--event', '{}');
  assert.equal(profile.interference.alone_seconds.length, 4);
});

test('release and one-off commands run in the image, which needs no shell for them', { skip }, async () => {
  assert.match(await user.fails(1, 'update', 'app', '--release', 'probe a && probe b'), /\/bin\/sh/);
  const { stderr } = await user.run('update', 'app', '--release', 'probe migrate');
  assert.match(stderr, /"data":"one","argument":"migrate".*released/s);
  const { cwd, level, argument } = JSON.parse(await user.ok('exec', 'app', '--', 'probe', 'once'));
  assert.deepEqual([cwd, level, argument], ['/app', 'image', 'once']);
  await user.fails(127, 'exec', 'app', '--', 'missing');
  await user.ok('task', 'delete', 'app@2', '--force');
});

test('a new tenant cannot use the cached image layers of a deleted tenant with the same name', {
  skip,
}, async () => {
  const image = await server('private');
  const reference = registry.tag('private', image);
  const team = new TenantCaller(node, { actsFor: 'team' });
  const create = async () => {
    await api.ok('PUT', '/tenants/team', {});
    await user.ok(
      'registry',
      'login',
      registry.host,
      '--tenant',
      'team',
      '--username',
      'me',
      '--password-file',
      'password',
    );
  };
  await create();
  await team.ok('POST', '/functions', { image: reference });
  await user.ok('task', 'delete', 'app', '--tenant', 'team', '--force');
  await api.ok('DELETE', '/tenants/team');
  await create();
  registry.blobs.delete(image.layers[1]?.digest ?? '');
  assert.equal((await deploy(reference, team)).status, 422);
});

test("a tenant cannot use another tenant's stored layers by naming their digest", { skip }, async () => {
  const image = await server('confidential');
  const reference = registry.tag('confidential', image);
  const owned = await api.ok('POST', '/functions', { image: reference, name: 'confidential' });
  assert.deepEqual(owned.deployment.image.stored, [OWN_ARCHITECTURE]);
  // The manifest is readable, but the registry no longer serves the layer.
  registry.blobs.delete(image.layers[1]?.digest ?? '');
  const team = new TenantCaller(node, { actsFor: 'team' });
  assert.equal((await deploy(reference, team)).status, 422);
  const unverified = await team.ok('POST', '/functions', { image: reference, verify: false });
  assert.deepEqual(unverified.deployment.image.stored, []);
  const { status, json } = await team.request('POST', '/functions/app/invoke?durable=true', {});
  assert.ok(status >= 400, JSON.stringify(json));
  assert.deepEqual((await user.json('backup', 'partial.backup')).withoutImage, ['app@1 of team']);
  assert.match((await user.run('backup', '-')).stderr, /app@1 of team/);
  await user.ok('task', 'delete', 'app', '--tenant', 'team', '--force');
});

test('a failed image deploy leaves the live version unchanged, and a moved tag affects only the next deploy', {
  skip,
}, async () => {
  const corrupt = await server('corrupt');
  registry.blobs.set(corrupt.layers[1]?.digest ?? '', Buffer.from('other bytes'));
  const failures = [
    [corrupt, /wrong digest/],
    [await server('foreign', 'mips'), /linux\/mips/],
    [await registry.image([{ 'app/data': '' }], { config: CONFIG }), /no program/],
  ] as const;
  for (const [image, message] of failures) {
    const { status, json } = await deploy(registry.tag('v1', image));
    assert.equal(status, 422);
    assert.match(JSON.stringify(json), message);
  }
  const reference = registry.tag('v1', await server('two'));
  await api.ok('PATCH', '/functions/app', { environment: { LEVEL: 'task' } });
  assert.partialDeepStrictEqual(await invoke(), { data: 'one', level: 'task' });
  await api.ok('PATCH', '/functions/app', { image: reference });
  assert.partialDeepStrictEqual(await invoke(), { data: 'two', level: 'task' });
  registry[Symbol.dispose]();
  assert.match(JSON.stringify((await deploy(reference)).json), /unreachable/);
  await api.ok('POST', '/functions/app/rollback', { version: 1 });
  assert.partialDeepStrictEqual(await invoke(), { data: 'one', level: 'image' });
});

test('an image from a compressed archive runs as a program with an input file, but not under cachegrind', {
  skip,
}, async () => {
  const content = new ImageContent();
  const archive = await content.archive(await content.image([BASE], { config: CONFIG }));
  user.write({ 'tool.tar.gz': gzipSync(archive), 'in.txt': 'input' });
  assert.equal(await user.ok('deploy', '--image', './tool.tar.gz', '--args', '{input.text}'), 'tool@1');
  assert.equal(JSON.parse(await user.ok('invoke', 'tool', '--input', 'text=in.txt')).data, 'input');
  await api.ok('PATCH', '/functions/tool', { args: '{size}' });
  assert.match(await user.fails(1, 'benchmark', 'tool', '1', '--profiler', 'cachegrind'), /image/);
});

/** Programs of this machine with their libraries, as a layer. */
function layerOf(...names: string[]) {
  const programs = names.map((name) =>
    execFileSync('sh', ['-c', `which ${name}`], { encoding: 'utf8' }).trim(),
  );
  const libraries = execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g) ?? [];
  return Object.fromEntries([
    ...programs.map((path) => [`bin/${basename(path)}`, executable(readFileSync(path))]),
    ...libraries.map((path) => [path.slice(1), executable(readFileSync(path))]),
  ]);
}

test("an entrypoint finds its user's home, writes anywhere, and drops privileges without gaining any", {
  skip: skip || NO_SERVER_SANDBOX,
}, async () => {
  const files = {
    'etc/passwd': 'root:x:0:0::/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n',
    'etc/group': 'root:x:0:\napp:x:1000:\n',
    'home/app/.rc': 'MODE=tuned\n',
    'tmp/kept': '',
    'start.sh': `set -e; . ~/.rc; echo MODE=changed > ~/.rc; : > /run/app.pid; test -e "$TMPDIR/kept"
      chown -R app:app /home/app; echo $MODE > /proc/1/fd/1
      exec setpriv --reuid 0 --regid 0 --clear-groups grep -E '^(Uid|CapPrm):' /proc/self/status`,
  };
  const config = { User: 'app', Cmd: ['sh', '/start.sh'] };
  const content = new ImageContent();
  const image = await content.image([layerOf('sh', 'chown', 'setpriv', 'grep'), files], { config });
  user.write({ 'rc.tar': await content.archive(image) });
  await user.ok('deploy', '--image', './rc.tar', '--image-mode', 'program');
  for (const _ of ['first', 'second'])
    assert.match(await user.ok('invoke', 'rc'), /^tuned\nUid:(?:\t[1-9]\d*){4}\nCapPrm:\t0+$/);
});

test('a cluster that is restored without the registry and its credentials starts the image', {
  skip,
}, async () => {
  assert.deepEqual((await user.json('backup', 'cluster.backup')).withoutImage, []);
  await using restored = await TestCluster.create();
  await user.ok('restore', 'cluster.backup', '--data-dir', restored.nextDataDir);
  const founder = await restored.add();
  await restored.master();
  assert.equal((await founder.post('/functions/confidential/invoke', {})).json.data, 'confidential');
});
