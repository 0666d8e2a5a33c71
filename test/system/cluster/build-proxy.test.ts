/**
 * Tests which addresses a dependency build can reach. The daemon and all listeners run in a private network namespace.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { Authority, noCertificates } from '../../support/certificates.ts';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';
import { startRegistry } from '../../support/package-registry.ts';

const PUBLIC = '192.0.2.2';
const PRIVATE = '10.9.0.2';
const LISTED = '10.9.0.3';

/** An install script that tries to reach several addresses. The path of each URL identifies the attempt. */
const probe = (api: string): string => `
const { spawnSync } = require('child_process');
const attempt = (url) => fetch(url).then((response) => response.status, () => 'failed');
(async () => {
  for (const url of ['http://${PUBLIC}/public', 'http://${PRIVATE}/private', 'http://${LISTED}/listed',
    'http://${LISTED}:81/other-port', 'http://${PUBLIC}/redirect']) await attempt(url);
  require('fs').writeFileSync('index.js', 'module.exports = ' + JSON.stringify(await attempt('${api}/cluster')));
  for (const host of ['${PUBLIC}', '${PRIVATE}']) spawnSync('git', ['ls-remote', 'https://' + host + '/git']);
  require('http').get('http://${PUBLIC}/direct', { agent: new (require('http').Agent)() }, (response) => response.resume())
    .on('error', () => process.exit(require('./package.json').version === '2.0.0' ? 1 : 0));
})();`;

const skip = NO_NAMESPACE || noCertificates || (RUN_AS.length > 0 && 'builds do not run as root');
const options = { file: import.meta.filename, prepare: async () => {}, skip };

testOnLoopback('a build reaches only public addresses and registries', options, async (t) => {
  // These addresses are added as local routes. If they were assigned to an interface, the node would treat them as its
  // own addresses.
  for (const address of [PUBLIC, PRIVATE, LISTED])
    execFileSync('ip', ['route', 'add', 'local', address, 'dev', 'lo']);
  using authority = new Authority();
  const reached = new Set<string>();
  const serve: RequestListener = ({ url = '', socket }, response) => {
    reached.add(`${socket.localAddress} ${url.split('/')[1]}`);
    response.writeHead(url === '/redirect' ? 302 : 200, { location: `http://${PRIVATE}/redirected` }).end();
  };
  const listen = (server: Server, port: number) => {
    t.after(() => void server.close());
    return once(server.listen(port, '0.0.0.0'), 'listening');
  };
  const { certFile, keyFile } = authority.issue({ names: `IP:${PUBLIC},IP:${PRIVATE}` });
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  await Promise.all([80, 81].map((port) => listen(createServer(serve), port)));
  await listen(createTlsServer(tls, serve), 443);
  const registry = await startRegistry(t, undefined, { isPublic: true });
  for (const name of Object.keys(process.env))
    if (/proxy$|^npm_config_/i.test(name)) delete process.env[name];
  process.env.npm_config_registry = `http://${registry.host}`;
  process.env.GIT_SSL_CAINFO = authority.caFile;

  await using cluster = await TestCluster.of(1, ['--allow-registry', LISTED, '--allow-dial', '127.0.0.0/8']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  const install = `node -e "eval(atob('${btoa(probe(node.rest))}'))"`;
  const deploy = async (version: string, files = {}) => {
    await registry.addTarball('probe', version, { scripts: { install } });
    user.write({
      'f/package.json': JSON.stringify({ dependencies: { probe: version } }),
      'f/index.js': 'exports.handler = async () => require("probe");',
      ...files,
    });
    return user.run('deploy', 'f');
  };

  const { exitCode, stderr } = await deploy('1.0.0');
  assert.equal(exitCode, 0, stderr);
  const expected = [`${LISTED} listed`, `${PUBLIC} git`, `${PUBLIC} public`, `${PUBLIC} redirect`];
  assert.deepEqual([...reached].sort(), expected);
  assert.match(String((await node.post('/functions/f/invoke', {})).json), /^(?:failed|403)$/);
  for (const refused of [`${PRIVATE}:80`, `${PRIVATE}:443`, `${LISTED}:81`])
    assert.match(stderr, new RegExp(`--allow-registry\\s+${refused}\\b`));
  assert.ok(stderr.includes(`${new URL(node.rest).host} is the cluster's API: keep it closed`), stderr);

  assert.match((await deploy('2.0.0')).stderr, /--build-network\s+host/);

  const own = await deploy('3.0.0', { 'f/.npmrc': `registry=http://${PRIVATE}:81\nnoproxy=${PRIVATE}` });
  assert.equal(own.exitCode, 1);
  assert.match(own.stderr, new RegExp(`--allow-registry\\s+${PRIVATE}:81`));
  assert.deepEqual([...reached].sort(), expected);
});
