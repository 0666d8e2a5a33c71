/** Tests the daemon's own lookups against glibc, in namespaces with their own name server and files. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import dns from 'dns-packet';
import { LOOKUPS_PER_TENANT } from '../../../node/base/net/lookup.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';

const ZONE = new Map([
  ['db.example', ['192.0.2.1', '2001:db8::1']],
  ['db.example.corp.test', ['192.0.2.2']],
  ['db.corp.test', ['192.0.2.3']],
  ['cache.lab.test', ['2001:db8::4']],
  ['broken.lab.test', ['192.0.2.5']],
  ['silent.lab.test', ['192.0.2.6']],
  ['listed.example', ['192.0.2.7']],
  ['hook.example', ['127.0.0.1']],
]);
const HOSTS =
  '127.0.0.1 localhost\n# 10.0.0.9 db\n10.0.0.1\tfirst  Listed.example # cache\n10.0.0.2 db.examples\n';
const NAMES =
  'db db.example DB.example. db. cache broken broken.corp.test. missing.example listed.example first localhost';
const SERVFAIL = 2;
const NXDOMAIN = 3;
const MODULES = `
const { lookUp } = await import('${import.meta.resolve('../../../node/base/net/lookup.ts')}');
const { postBy } = await import('${import.meta.resolve('../../../node/base/net/http-client.ts')}');
const { aPermit } = await import('${import.meta.resolve('../../support/builders/permits.ts')}');
const post = postBy({ timeoutMs: 20_000 }, aPermit({ allowed: ['127.0.0.0/8'] }));
const ask = (name, tenant) =>
  lookUp(name, tenant).then((found) => found.map(({ address }) => address).sort(), ({ code }) => code);
const report = (value) => process.stdout.write(JSON.stringify(value), () => process.kill(process.pid, 'SIGTERM'));`;

const options = { file: import.meta.filename, prepare: async () => undefined, skip: NO_NAMESPACE };

testOnLoopback("the daemon's lookups", options, async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'fsched-lookups-'));
  const silent = new Set();
  const server = createSocket('udp4', (query, { port, address }) => {
    const { id, questions = [] } = dns.decode(query);
    const name = questions[0]?.name.toLowerCase() ?? '';
    const type = questions[0]?.type === 'A' ? ('A' as const) : ('AAAA' as const);
    if (/^silent.*\.corp\.test$/.test(name)) return void silent.add(name);
    const code = name === 'broken.corp.test' ? SERVFAIL : ZONE.has(name) ? 0 : NXDOMAIN;
    const answers = (ZONE.get(name) ?? [])
      .filter((data) => data.includes(':') === (type === 'AAAA'))
      .map((data) => ({ type, name, ttl: 0, data }));
    const flags = dns.RECURSION_AVAILABLE | code;
    server.send(dns.encode({ type: 'response', id, flags, questions, answers }), port, address);
  });
  t.after(() => server.close());
  await once(server.bind(53, '127.0.0.53'), 'listening');
  await using receiver = createServer((_request, response) => response.end());
  await once(receiver.listen(80, '127.0.0.1'), 'listening');

  const run = async (settings: string, program: string) => {
    writeFileSync(join(folder.path, 'resolv.conf'), settings);
    writeFileSync(join(folder.path, 'hosts'), HOSTS);
    const script =
      'mount --bind "$0/resolv.conf" /etc/resolv.conf && mount --bind "$0/hosts" /etc/hosts && exec "$@"';
    const node = [process.execPath, '--input-type=module', '-e', MODULES + program];
    const words = ['--mount', 'sh', '-c', script, folder.path, ...node];
    const { stdout, stderr } = await promisify(execFile)('unshare', words).catch((ended) => ended);
    assert.notEqual(stdout, '', stderr);
    return JSON.parse(stdout);
  };

  for (const settings of [
    'nameserver 127.0.0.53',
    'nameserver 127.0.0.53\nsearch corp.test lab.test',
    'nameserver 127.0.0.53\nsearch corp.test lab.test\noptions ndots:5',
    'nameserver 127.0.0.54\nnameserver 127.0.0.53\ndomain lab.test\noptions ndots:0 timeout:1',
  ])
    await t.test(`a tenant gets what glibc gets with ${JSON.stringify(settings)}`, async () => {
      const { tenant, glibc } = await run(
        `${settings}\n`,
        `const names = '${NAMES}'.split(' ');
        const all = async (tenant) =>
          Object.fromEntries(await Promise.all(names.map(async (name) => [name, await ask(name, tenant)])));
        report({ tenant: await all('acme'), glibc: await all(null) });`,
      );
      assert.deepEqual(tenant, glibc);
      assert.deepEqual(tenant['DB.example.'], ZONE.get('db.example'));
    });

  await t.test('a name without a reply is not taken for one in the next search domain', async () => {
    const settings = 'nameserver 127.0.0.53\nsearch corp.test lab.test\noptions timeout:1 attempts:1\n';
    assert.equal(await run(settings, "report(await ask('silent', 'acme'));"), 'EAI_AGAIN');
  });

  await t.test("a tenant's names without a reply stall neither the operator nor another tenant", async () => {
    silent.clear();
    const outcomes = await run(
      'nameserver 127.0.0.53\noptions timeout:30\n',
      `for (let i = 0; i < 100; i++) void post('http://silent' + (i % 50) + '.corp.test/', {}, '', 'acme');
      await new Promise((done) => setTimeout(done, 500));
      const send = async (tenant) => (await post('http://hook.example/', {}, '', tenant)).ok;
      report({ operator: await send(null), beta: await send('beta') });`,
    );
    assert.deepEqual(outcomes, { operator: true, beta: true });
    assert.equal(silent.size, LOOKUPS_PER_TENANT);
  });
});
