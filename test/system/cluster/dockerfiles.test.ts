/** Dockerfiles and kept settings on a real daemon. buildah has storage of its own, and downloads nothing. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const skip =
  (process.getuid?.() !== 0 || spawnSync('which', ['buildah', 'cc']).status !== 0) &&
  'it needs root, buildah and cc';

const SERVER = String.raw`#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
int main(void) {
  struct sockaddr_in address = {AF_INET, htons(8080), {htonl(INADDR_LOOPBACK)}};
  int server = socket(AF_INET, SOCK_STREAM, 0);
  char bytes[4096];
  if (bind(server, (void *)&address, sizeof address) || listen(server, 9)) return 1;
  for (int client; (client = accept(server, 0, 0)) >= 0; close(client)) {
    if (read(client, bytes, sizeof bytes) <= 0) continue;
    dprintf(client, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n[%s,%s,%s]", getenv("A"), getenv("B"), getenv("C"));
    shutdown(client, SHUT_WR);
    while (read(client, bytes, sizeof bytes) > 0) {}
  }
}`;
const dockerfile = (value: number) =>
  `FROM scratch\nCOPY server /\nENV A=${value}\nEXPOSE 8080\nCMD ["/server"]\n`;

test('a directory with a Dockerfile', { skip }, async (t) => {
  await using cluster = await TestCluster.of(1, []);
  using user = new FunctionUser(cluster.first);
  const at = (name: string) => join(user.directory, name);
  user.write({
    'bin/docker': '#!/bin/sh\nexit 1',
    'bin/podman': '#!/bin/sh\nexit 1',
    'storage.conf': `[storage]\ndriver = "vfs"\ngraphroot = "${at('images')}"\nrunroot = "${at('run')}"\n`,
    'app/Dockerfile': dockerfile(1),
    'app/fsched.json': '{"environment": {"B": "2"}}',
    secret: '3',
  });
  for (const tool of ['bin/docker', 'bin/podman']) chmodSync(at(tool), 0o755);
  execFileSync('cc', ['-static', '-o', at('app/server'), '-xc', '-'], { input: SERVER });
  const env = {
    ...cluster.first.environment,
    PATH: `${at('bin')}:${process.env.PATH}`,
    CONTAINERS_STORAGE_CONF: at('storage.conf'),
  };
  Object.defineProperty(cluster.first, 'environment', { value: env });
  const invoke = () => user.ok('invoke', 'app', '{}');

  await t.test('is built if nothing else is detected', async () => {
    assert.equal(await user.ok('deploy', 'app', '--secret-env', 'C=secret', '--port', '8080'), 'app@1');
    assert.equal(await invoke(), '[1,2,3]');
  });

  await t.test('gives the builder no excluded file, unless .fschedignore includes it', async () => {
    user.write({ 'local/Dockerfile': `${dockerfile(1)}COPY .env /\n`, 'local/.env': 'A=1' });
    copyFileSync(at('app/server'), at('local/server'));
    const deploy = ['deploy', 'local', '--dockerfile', 'Dockerfile'];
    assert.match(await user.fails(1, ...deploy), /!\/\.env/);
    user.write({ 'local/.fschedignore': '!/.env', 'local/.git/HEAD': '' });
    await user.ok(...deploy);
    assert.match(await user.ok('invoke', 'local', '{}'), /\[1,/);
  });

  await t.test('is built again after a maintenance page', async () => {
    user.write({ 'paused/Dockerfile': dockerfile(7), 'paused/maintenance/index.html': 'back soon' });
    copyFileSync(at('app/server'), at('paused/server'));
    for (const flags of [[], ['--static', 'maintenance'], []]) await user.ok('deploy', 'paused', ...flags);
    assert.match(await user.ok('invoke', 'paused', '{}'), /\[7,/);
  });

  await t.test('is built again after another image', async () => {
    const buildah = (...words: string[]) => execFileSync('buildah', words, { env, stdio: 'ignore' });
    user.write({ 'paused/Other': dockerfile(8) });
    buildah('build', '--file', at('paused/Other'), '--tag', `oci-archive:${at('other.tar')}`, at('paused'));
    await user.ok('deploy', '--image', './other.tar', '--name', 'paused');
    assert.match(await user.ok('invoke', 'paused', '{}'), /\[8,/);
    assert.equal((await user.json('task', 'show', 'paused')).start_status, 'temporary');
    await user.ok('deploy', 'paused');
    assert.match(await user.ok('invoke', 'paused', '{}'), /\[7,/);
  });

  await t.test('is built whatever characters its path, its name and TMPDIR have', async () => {
    user.write({ 'a, "b"/c,d': dockerfile(1), 't:m,p/keep': '' });
    copyFileSync(at('app/server'), at('a, "b"/server'));
    Object.assign(env, { TMPDIR: at('t:m,p') });
    const { stdout, stderr } = await user.run('deploy', 'a, "b"', '--dockerfile', 'c,d', '--name', 'odd');
    Object.assign(env, { TMPDIR: tmpdir() });
    assert.equal(stdout.trim(), 'odd@1', stderr);
  });

  await t.test('is a server even without EXPOSE, unless another mode is kept', async () => {
    user.write({ 'bare/Dockerfile': dockerfile(1).replace('EXPOSE 8080', 'ENV B=2 C=3') });
    copyFileSync(at('app/server'), at('bare/server'));
    await user.ok('deploy', 'bare');
    assert.equal(await user.ok('invoke', 'bare', '{}'), '[1,2,3]');
    await user.ok('update', 'bare', '--image-mode', 'program');
    await user.ok('deploy', 'bare');
    assert.equal((await user.json('task', 'show', 'bare')).settings.image_mode, 'program');
  });

  await t.test('stays a server if it loses EXPOSE, and inherits no mode with --reset', async () => {
    assert.equal((await user.json('deploy', 'app', '--name', 'exposed')).probe.status, 200);
    await user.ok('deploy', 'bare', '--name', 'exposed');
    await user.ok('deploy', 'bare', '--reset');
    for (const name of ['exposed', 'bare']) assert.equal(await user.ok('invoke', name, '{}'), '[1,2,3]');
  });

  await t.test('is built on every save, and keeps its settings through a failed build', async () => {
    using watch = spawn(process.execPath, [BUNDLE, 'deploy', at('app'), '--watch'], {
      env,
    });
    let output = '';
    for (const stream of [watch.stdout, watch.stderr])
      stream.on('data', (bytes) => {
        output += bytes;
      });
    await eventually('the first deploy', () => output.includes('watching'));
    user.write({ 'app/Dockerfile': 'FROM scratch\nCOPY missing /' });
    await eventually('the failure', () => output.includes('nothing was deployed'));
    user.write({ 'app/Dockerfile': dockerfile(4) });
    await eventually('the new image', async () => (await invoke()) === '[4,2,3]');
    assert.equal((await user.json('task', 'show', 'app')).settings.port, 8080);
  });

  await t.test('is built beside several handlers, but not beside one', async () => {
    const code = 'def handler(event):\n    return 5\n';
    user.write({ 'app/a.py': code, 'app/b.py': code });
    assert.match((await user.run('deploy', 'app', '--name', 'new', '--dry-run')).stderr, /with buildah/);
    user.write({ 'app/b.py': 'DEBUG = True', 'app/.dockerignore': 'b.py' });
    assert.match(
      (await user.run('deploy', 'app', '--name', 'new')).stderr,
      /--dockerfile Dockerfile.*deployed: b\.py;/s,
    );
    await user.ok('deploy', 'app', '--no-dockerfile');
    assert.equal(await invoke(), '5');
  });

  await t.test('that fails to build leaves the other candidates as the last lines', async () => {
    user.write({
      'two/a/app.py': 'from flask import Flask\napp = Flask(__name__)',
      'two/b/app.py': 'from flask import Flask\napp = Flask(__name__)',
      'two/Dockerfile': 'FROM scratch\nCOPY missing /',
    });
    const [, commands] = (await user.run('deploy', 'two')).stderr.split(/with buildah.*other candidates:\n/s);
    assert.match(commands ?? '', /^ {2}# a\/app\.py\n {2}fsched deploy two .* b\.app:app'\n$/s);
  });

  await t.test('does not take a Node server out of production mode', async () => {
    user.write({
      'development/package.json': JSON.stringify({ scripts: { start: 'exit 1' } }),
      'development/Dockerfile': dockerfile(6),
    });
    const stderr = await user.fails(1, 'deploy', 'development');
    assert.match(stderr, /NODE_ENV=production.*--dockerfile Dockerfile/);
    assert.doesNotMatch(stderr, /with buildah/);
  });

  for (const stage of ['build', 'start'])
    await t.test(`replaces a derived ${stage} command that fails`, async () => {
      user.write({
        [`${stage}/package.json`]: JSON.stringify({ scripts: { start: 'exit 1', [stage]: 'exit 1' } }),
        [`${stage}/Dockerfile`]: `${dockerfile(6)}ENV NODE_ENV=production\nCOPY server /data/\nVOLUME /data /more\nCMD ["/data/server"]`,
      });
      copyFileSync(at('app/server'), at(`${stage}/server`));
      const deploy = ['deploy', stage, '--volume', `${stage}:/data:32M`];
      if (stage === 'build') assert.match((await user.run(...deploy)).stderr, /NAME:\/more.*--yes/s);
      const { stderr } = await user.run(...deploy, '--yes');
      assert.match(stderr, /npm start.*with buildah.*--volume NAME:\/more/s);
      assert.match(stderr, /created the volume .* not replicated/);
      assert.doesNotMatch((await user.run('deploy', stage, '--env', 'B=7')).stderr, /npm start/);
      assert.match(await user.ok('invoke', stage, '{}'), /\[6,7,/);
    });
});
