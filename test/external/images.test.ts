/**
 * Tests images on three nodes. buildah builds them from Dockerfiles, and Debian's registry serves them with
 * authentication.
 */

import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Authority, noCertificates } from '../support/certificates.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { EXAMPLES, FunctionUser } from '../support/function-user.ts';
import { Boto3, installClients } from '../support/lambda/clients.ts';
import { ownPort } from '../support/own-port.ts';
import { SmallDisk } from '../support/small-disk.ts';
import { TenantCaller } from '../support/tenant-caller.ts';

const run = promisify(execFile);
const TOOLS = ['buildah', 'docker-registry', 'busybox', 'go'];
const skip =
  (process.getuid?.() !== 0 || TOOLS.some((tool) => spawnSync('which', [tool]).status !== 0)) &&
  `it needs root, and ${TOOLS.join(', ')}`;
/** The password is "the-password". */
const HTPASSWD = 'me:$2y$05$qNuxil4CZq3HV4eRjpkmPOqVrLtZaQQ2cSgXxrnYyasUnfEmo9WxG';

const CUT_BYTES = 256 * 1024;

const BASE = `FROM scratch
COPY --chmod=755 busybox /usr/bin/busybox
RUN ["/usr/bin/busybox", "sh", "-c", "busybox --install /usr/bin && ln -s usr/bin /bin"]
RUN mkdir -p /opt/cache /etc && echo old > /opt/cache/old && echo gone > /opt/gone && echo 'app:x:1000:1000::/:/bin/sh' > /etc/passwd
`;
const CLIENT = `FROM localhost/base
RUN rm -r /opt/gone /opt/cache && mkdir /opt/cache && echo new > /opt/cache/new
COPY bootstrap /usr/local/bin/
RUN chmod 700 /usr/local/bin/bootstrap
WORKDIR /var/task
ENTRYPOINT ["bootstrap"]
CMD ["app.handler"]
`;
const BOOTSTRAP = String.raw`#!/bin/sh
api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while true; do
  id=$(wget -qS -O /tmp/event $api/next 2>&1 | sed -n 's/.*Request-Id: *//p')
  wget -q -O /dev/null $api/$id/response --post-data "{\"event\": $(cat /tmp/event), \"handler\": \"$1 $_HANDLER\",
    \"files\": \"$(echo $(find /opt -type f))\", \"cwd\": \"$PWD\", \"users\": \"$(whoami) $(id -u app)\"}"
done
`;

test('a cluster runs images that buildah has built', { skip }, async (t) => {
  await using stack = new AsyncDisposableStack();
  const host = `127.0.0.1:${await ownPort()}`;
  const relayHost = `127.0.0.1:${await ownPort()}`;
  const flags = ['--allow-registry', host, '--allow-registry', relayHost, '--function-urls', '127.0.0.1:0'];
  const cluster = stack.use(await TestCluster.create(flags));
  await cluster.add(['--label', 'node=node-1']);
  for (const name of ['node-2', 'node-3']) await cluster.join(['--label', `node=${name}`]);
  await cluster.untilVoters(3);
  const user = stack.use(new FunctionUser(await cluster.follower()));
  const { directory } = user;
  const storage = [
    '--root',
    join(directory, 'storage'),
    '--runroot',
    join(directory, 'run'),
    '--storage-driver',
    'vfs',
  ];
  const buildah = (...words: string[]) => run('buildah', [...storage, ...words], { cwd: directory });
  const build = (name: string, ...more: string[]) =>
    buildah('bud', '--pull-never', '--isolation', 'chroot', '--layers', '-t', name, ...more, name);
  const push = (name: string, tag: string, ...more: string[]) =>
    buildah(
      'push',
      '--tls-verify=false',
      '--creds',
      'me:the-password',
      ...more,
      name,
      `docker://${host}/${tag}`,
    );

  user.write({
    htpasswd: `${HTPASSWD}\n`,
    password: 'the-password',
    'registry.yml': JSON.stringify({
      version: '0.1',
      storage: { filesystem: { rootdirectory: join(directory, 'registry') } },
      http: { addr: host },
      auth: { htpasswd: { realm: 'test', path: join(directory, 'htpasswd') } },
    }),
    'base/Dockerfile': BASE,
    'base/busybox': readFileSync('/bin/busybox'),
    'client/Dockerfile': CLIENT,
    'client/bootstrap': BOOTSTRAP,
  });
  const registry = spawn('docker-registry', ['serve', join(directory, 'registry.yml')], { stdio: 'ignore' });
  stack.defer(() => void registry.kill());
  await eventually(
    'the registry',
    async () => (await fetch(`http://${host}/v2/`).catch(() => null))?.status === 401,
  );
  cpSync(join(EXAMPLES, 'container'), join(directory, 'container'), { recursive: true });
  const env = { ...process.env, CGO_ENABLED: '0', GOFLAGS: '-buildvcs=false' };
  await run('go', ['build', '-o', 'server'], { cwd: join(directory, 'container'), env });
  for (const name of ['container', 'base', 'client']) await build(name);

  const call = async (node: DaemonProcess, name: string) =>
    (await node.post(`/functions/${name}/invoke`, { name: 'Ada' })).json;
  const GREETING = { message: 'Hello, Ada!' };
  /** Runs the function `web` once on every node, and checks the result. */
  async function runEverywhere(): Promise<void> {
    for (const { name } of cluster.nodes) {
      const { result } = await user.json(
        'submit',
        'web',
        '{"name":"Ada"}',
        '--wait',
        '2m',
        '--requires',
        `node=${name}`,
      );
      assert.deepEqual(result.value, GREETING);
    }
  }

  await t.test('the example image runs as a web server on each node', async () => {
    await push('container', 'team/web:v1', '--format', 'v2s2');
    assert.match(await user.fails(1, 'deploy', '--image', `${host}/team/web:v1`), /registry login/);
    await user.ok('registry', 'login', host, '--username', 'me', '--password-file', 'password');
    t.diagnostic((await user.run('deploy', '--image', `${host}/team/web:v1`, '--url', 'public')).stderr);
    for (const node of cluster.nodes) assert.deepEqual(await call(node, 'web'), GREETING);
    await runEverywhere();
    t.diagnostic(await user.ok('benchmark', 'web', '--event', '{}'));
  });

  await t.test(
    'a Runtime API client runs from a multi-platform zstd image, an OCI archive and a Docker archive',
    async () => {
      await buildah('manifest', 'create', 'index');
      await build('container', '--no-cache', '--arch', 's390x', '-t', 'foreign');
      await push('client', 'team/client:own', '--compression-format', 'zstd');
      await push('foreign', 'team/client:foreign');
      const remote = ['--tls-verify=false', '--creds', 'me:the-password'];
      for (const tag of ['foreign', 'own'])
        await buildah('manifest', 'add', ...remote, 'index', `docker://${host}/team/client:${tag}`);
      await buildah('manifest', 'push', ...remote, 'index', `docker://${host}/team/client:v1`);
      await buildah('push', 'client', 'oci-archive:oci.tar');
      await buildah('push', 'client', 'docker-archive:docker.tar');
      const images = { client: `${host}/team/client:v1`, oci: './oci.tar', docker: 'docker.tar' };
      for (const [name, image] of Object.entries(images)) {
        assert.equal(await user.ok('deploy', '--image', image), `${name}@1`);
        assert.deepEqual(await call(cluster.first, name), {
          event: { name: 'Ada' },
          handler: 'app.handler app.handler',
          files: '/opt/cache/new',
          cwd: '/var/task',
          users: 'fsched-run 1000',
        });
      }
      await user.ok('update', 'client', '--handler', 'other.handler');
      assert.equal((await call(cluster.first, 'client')).handler, 'other.handler other.handler');
      await user.ok('update', 'client', '--command', 'cat /opt/cache/new');
      assert.equal(await user.ok('invoke', 'client'), 'new');
      assert.match(
        await user.fails(1, 'update', 'web', '--image', `${host}/team/client:foreign`),
        /linux\/s390x/,
      );
    },
  );

  await t.test("images can be deployed through Lambda's API and through projects", async () => {
    const ImageUri = `${host}/team/client:v1`;
    await installClients();
    using boto3 = new Boto3();
    const { json: key } = await cluster.first.post('/tokens', { kind: 'api', aws: true, scope: 'operate' });
    const aws = (operation: string, fields: object = {}) =>
      boto3.call(cluster.first.rest, [key.aws_access_key_id, key.aws_secret_access_key], operation, {
        FunctionName: 'made',
        ...fields,
      });
    const fields = {
      Role: 'arn:aws:iam::000000000000:role/r',
      PackageType: 'Image',
      Code: { ImageUri },
      Timeout: 60,
    };
    const refused = await aws('create_function', { ...fields, Runtime: 'python3.13' });
    assert.equal(refused.Error.Code, 'InvalidParameterValueException');
    assert.partialDeepStrictEqual(await aws('create_function', fields), { PackageType: 'Image' });
    await aws('update_function_configuration', { ImageConfig: { Command: ['new.handler'] } });
    await aws('update_function_code', { ImageUri: `${host}/team/client:own` });
    assert.partialDeepStrictEqual(await aws('get_function'), {
      Configuration: { ImageConfigResponse: { ImageConfig: { Command: ['new.handler'] } } },
      Code: { ImageUri: `${host}/team/client:own` },
    });
    assert.equal((await aws('invoke', { Payload: '{}' })).Payload.handler, 'new.handler new.handler');

    const Properties = { FunctionName: 'sam', PackageType: 'Image', ImageUri };
    user.write({
      'template.yaml': JSON.stringify({
        Transform: 'AWS::Serverless-2016-10-31',
        Resources: { Fn: { Type: 'AWS::Serverless::Function', Properties } },
      }),
      'serverless.yml': JSON.stringify({
        service: 's',
        provider: { name: 'aws' },
        functions: { f: { name: 'sls', image: ImageUri } },
      }),
      'fsched.json': JSON.stringify({
        name: 'own',
        functions: { pulled: { image: ImageUri }, saved: { image: './oci.tar' } },
      }),
    });
    for (const file of ['template.yaml', 'serverless.yml', 'fsched.json']) await user.ok('deploy', file);
    for (const name of ['sam', 'sls', 'pulled', 'saved'])
      assert.equal((await call(cluster.first, name)).cwd, '/var/task');
  });

  await t.test('the errors for a full disk and for a node without a sandbox name the cause', async () => {
    using disk = new SmallDisk(128 * 1024 ** 2);
    await using small = await TestCluster.create(flags);
    const node = await small.add([], disk.path);
    await small.master();
    using owner = new FunctionUser(node);
    await owner.ok(
      'registry',
      'login',
      host,
      '--username',
      'me',
      '--password-file',
      join(directory, 'password'),
    );
    await small.join(['--sandbox', 'off']);
    await eventually('the warning', async () =>
      /node-2 \(no sandbox\)/.test((await owner.run('deploy', '--image', `${host}/team/web:v1`)).stderr),
    );
    mkdirSync(join(directory, 'large'));
    user.write({
      'large/Dockerfile': 'FROM localhost/base\nRUN head -c 150000000 /dev/zero > /large\nCMD ["true"]\n',
    });
    await build('large');
    await push('large', 'team/web:large');
    const refusal = await owner.run('deploy', '--image', `${host}/team/web:large`);
    t.diagnostic(refusal.stderr);
    assert.notEqual(refusal.exitCode, 0);
    assert.match(refusal.stderr, /disk|space/);
    await eventually('the live version', async () => (await call(node, 'web')).message === GREETING.message);
  });

  await t.test('a layer download that breaks off is resumed from the registry', async () => {
    const ranges: unknown[] = [];
    // This relay cuts each blob response after 256 KiB.
    await using relay = createServer(({ url = '', headers }, response) => {
      get(`http://${host}${url}`, { headers }, (answer) => {
        if (headers.range !== undefined && answer.statusCode !== 401) ranges.push(answer.statusCode);
        response.writeHead(answer.statusCode ?? 500, answer.headers);
        void buffer(answer).then((body) =>
          body.length > CUT_BYTES
            ? response.write(body.subarray(0, CUT_BYTES), () => response.socket?.end())
            : response.end(body),
        );
      });
    });
    const [, port] = relayHost.split(':');
    await once(relay.listen(Number(port), '127.0.0.1'), 'listening');
    await new TenantCaller(cluster.first).ok('PUT', '/tenants/flaky', {});
    const tenant = ['--tenant', 'flaky'];
    await user.ok(
      'registry',
      'login',
      relayHost,
      '--username',
      'me',
      '--password-file',
      'password',
      ...tenant,
    );
    assert.equal(await user.ok('deploy', '--image', `${relayHost}/team/web:v1`, ...tenant), 'web@1');
    assert.ok(ranges.length > 1);
    assert.deepEqual(new Set(ranges), new Set([206]));
  });

  await t.test("a node pulls over TLS through the operator's proxy", { skip: noCertificates }, async () => {
    await using own = new AsyncDisposableStack();
    const authority = own.use(new Authority());
    const { certFile: certificate, keyFile: key } = authority.issue({ names: 'DNS:registry.test' });
    const port = await ownPort();
    const storage = { filesystem: { rootdirectory: join(directory, 'registry') } };
    const http = { addr: `127.0.0.1:${port}`, tls: { certificate, key } };
    user.write({ 'tls.yml': JSON.stringify({ version: '0.1', storage, http }) });
    const secure = spawn('docker-registry', ['serve', join(directory, 'tls.yml')], { stdio: 'ignore' });
    own.defer(() => void secure.kill());
    // Only this proxy knows where the two names lead.
    const proxy = own.use(createServer()).on('connect', (_request, client) => {
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(client, connect(port, '127.0.0.1'), client, () => undefined);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const names = ['registry.test', 'impostor.test'].flatMap((name) => ['--allow-registry', name]);
    const proxied = own.use(await TestCluster.create(names));
    const { env: before } = process;
    const HTTPS_PROXY = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    process.env = { ...before, HTTPS_PROXY, NODE_EXTRA_CA_CERTS: authority.caFile };
    const node = await proxied.add().finally(() => Object.assign(process, { env: before }));
    await proxied.master();
    const owner = own.use(new FunctionUser(node));
    await eventually(
      'the deploy',
      async () => (await owner.run('deploy', '--image', 'registry.test/team/web:v1')).exitCode === 0,
    );
    assert.deepEqual(await call(node, 'web'), GREETING);
    assert.match(await owner.fails(1, 'deploy', '--image', 'impostor.test/team/web:v1'), /certificate/);
  });

  await t.test('with the registry down, a deploy fails and every node still starts the image', async () => {
    registry.kill('SIGKILL');
    await eventually('its end', async () => registry.signalCode !== null);
    assert.match(await user.fails(1, 'deploy', '--image', `${host}/team/web:v1`), /unreachable/);
    assert.equal(await user.ok('update', 'web', '--idle-timeout', '0s'), 'web@2');
    await runEverywhere();
  });

  await t.test('without the registry, a new node and a restored cluster start the image', async () => {
    await cluster.join(['--label', 'node=node-4']);
    await runEverywhere();
    assert.partialDeepStrictEqual(await user.json('backup', 'cluster.backup'), { missingFiles: 0 });
    await using restored = await TestCluster.create(flags);
    await run(process.execPath, [
      BUNDLE,
      'restore',
      join(directory, 'cluster.backup'),
      '--data-dir',
      restored.nextDataDir,
    ]);
    // The registry's credentials cannot be decrypted, because the cluster key is not copied.
    const node = await restored.add();
    await eventually(
      'the restored function',
      async () => (await call(node, 'web')).message === GREETING.message,
    );
  });
});
