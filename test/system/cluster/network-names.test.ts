/** Tests the names in network rules against the kernel, with the resolvers of several languages. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { HISTORY } from '../../../node/worker/firewall/table.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NEEDS_LAB } from '../../support/lab-options.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';
import { NetworkLab, OWN_PORTS, OWN_PUBLIC_ADDRESS, POOL, PUBLIC_HOST } from '../../support/network-lab.ts';

const CONNECTIONS = 1000;
const SHELL = `import errno, subprocess, time
from socket import *
def dial(host, port): return create_connection((host, port), 60).close() or "reached"
def handler(event, context):
    try: return eval(event)
    except gaierror: return "unresolved"
    except OSError as error: return errno.errorcode.get(error.errno, str(error))
`;
const C = `#include <netdb.h>
#include <stdio.h>
#include <unistd.h>
int main(int count, char **words) {
  int reached = 0;
  for (int i = 0; i < ${CONNECTIONS}; i++) {
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM};
    if (getaddrinfo(words[1], "80", &hints, &found)) continue;
    int fd = socket(found->ai_family, SOCK_STREAM, 0);
    reached += !connect(fd, found->ai_addr, found->ai_addrlen);
    close(fd);
  }
  printf("%d", reached);
}`;
const SOURCES = {
  'client.c': C,
  'client.go': `package main
import ("fmt"; "net"; "os")
func main() {
  reached := 0
  for i := 0; i < ${CONNECTIONS}; i++ {
    if link, err := net.Dial("tcp", os.Args[1]+":80"); err == nil { reached++; link.Close() }
  }
  fmt.Print(reached)
}`,
  'Client.java': `class Client {
  public static void main(String[] words) {
    java.security.Security.setProperty("networkaddress.cache.ttl", "0");
    int reached = 0;
    for (int i = 0; i < ${CONNECTIONS}; i++)
      try (var link = new java.net.Socket(words[0], 80)) { reached++; } catch (Exception refused) {}
    System.out.print(reached);
  }
}`,
  'client.cjs': `const dial = () => new Promise((done) => {
  const link = require('net').connect(80, process.argv[2], () => done(link.destroy() && 1)).on('error', () => done(0));
});
(async () => {
  let reached = 0;
  for (let i = 0; i < ${CONNECTIONS}; i++) reached += await dial();
  process.stdout.write(String(reached));
})();`,
};
const CLIENTS = {
  glibc: { build: 'cc -o glibc client.c', run: './glibc' },
  musl: { build: 'musl-gcc -static -o musl client.c', run: './musl' },
  go: { build: 'CGO_ENABLED=0 go build -o go client.go', run: './go' },
  java: { build: 'javac Client.java', run: 'java -Xmx64m -XX:+UseSerialGC -cp . Client' },
  node: { build: 'true', run: 'node client.cjs' },
};
const lacks = (build: string): boolean =>
  spawnSync('sh', ['-c', `command -v ${build.replace(/^\w+=\S+ /, '').split(' ')[0]}`]).status !== 0;

const options = { ...NEEDS_LAB, file: import.meta.filename };

testOnLoopback('names in network rules', options, async (t) => {
  using lab = await NetworkLab.open();
  await using cluster = await TestCluster.create([
    '--llc',
    'emulated',
    '--allow-network',
    '--share-with',
    'free',
  ]);
  const node = await cluster.add([], undefined, lab.command);
  await cluster.master();
  using user = new FunctionUser(node);
  user.write({
    'shell/app.py': SHELL,
    ...Object.fromEntries(Object.entries(SOURCES).map(([name, text]) => [`shell/${name}`, text])),
  });
  for (const { build } of Object.values(CLIENTS))
    if (!lacks(build)) execFileSync('sh', ['-c', build], { cwd: join(user.directory, 'shell') });
  const setRules = (tenant: string, rules: string) => user.ok('tenants', 'set', tenant, '--network', rules);
  const evaluate = async (code: string, tenant = 'acme') =>
    (await node.post('/functions/shell/invoke', JSON.stringify(code), { 'fsched-tenant': tenant })).json;
  const dial = (host: string, port: number, tenant?: string) => evaluate(`dial("${host}", ${port})`, tenant);
  const logOf = (tenant: string) => user.ok('logs', '--function', 'shell', '--tenant', tenant);
  const RULES = `*.cloud.test:80,*.cloud.test:${OWN_PORTS.acme},listed.internal:80`;
  for (const [tenant, rules] of Object.entries({ acme: RULES, beta: RULES, closed: 'none', free: 'host' })) {
    await setRules(tenant, rules);
    await user.ok(
      'deploy',
      'shell',
      '--runtime',
      'python',
      '--handler',
      'app.handler',
      '--tenant',
      tenant,
      '--network',
      '--max-instances',
      '1',
      '--timeout',
      '120s',
    );
  }

  await t.test(
    'an address is closed until the tenant itself has resolved a name of its rules to it',
    async () => {
      lab.names.set('a.b.cloud.test', `${POOL}.201`).set('other.test', `${POOL}.202`);
      assert.equal(await dial(`${POOL}.201`, 80), 'ECONNREFUSED');
      assert.equal(await dial('a.b.cloud.test', 80), 'reached');
      assert.equal(await dial(`${POOL}.201`, 80), 'reached');
      assert.equal(await dial('a.b.cloud.test', 6379), 'ECONNREFUSED');
      assert.equal(await dial(`${POOL}.201`, 80, 'beta'), 'ECONNREFUSED');
      assert.equal(await dial('other.test', 80), 'ECONNREFUSED');
      await eventually('the advice', async () => /\+other\.test:80/.test(await logOf('acme')));
    },
  );

  for (const [name, { build, run }] of Object.entries(CLIENTS))
    await t.test(
      `${name} connects to rotating addresses`,
      { skip: lacks(build) && 'its compiler is not installed' },
      async () => {
        // A rule of its own starts with no address.
        let answers = 0;
        lab.names.set(`s3.${name}.test`, () => `${POOL}.${1 + (answers++ % 200)}`);
        lab.names.set(`ready.${name}.test`, PUBLIC_HOST);
        await setRules('beta', `*.${name}.test:80`);
        await eventually(
          'the rule',
          async () => (await dial(`ready.${name}.test`, 80, 'beta')) === 'reached',
        );
        assert.equal(
          await evaluate(`subprocess.getoutput("${run} s3.${name}.test")`, 'beta'),
          String(CONNECTIONS),
        );
        assert.ok(answers >= CONNECTIONS, `${answers} answers`);
      },
    );

  await t.test(
    "a table is replaced before nft's history slows it, and keeps its addresses and connections",
    async () => {
      let answers = 0;
      lab.names.set('many.cloud.test', () => `10.8.${++answers >> 8}.${answers & 255}`);
      const before = lab.tables();
      await evaluate('globals().update(link=create_connection(("a.b.cloud.test", 80)))');
      const lookups = `sum(bool(gethostbyname("many.cloud.test")) for _ in range(${HISTORY.maxChanges}))`;
      assert.equal(await evaluate(lookups), HISTORY.maxChanges);
      assert.equal(lab.tables().length, 1);
      assert.notDeepEqual(lab.tables(), before);
      assert.equal(await evaluate('link.send(b"x") and link.recv(1).decode()'), 'x');
      assert.equal(await dial(`${POOL}.201`, 80), 'reached');
    },
  );

  await t.test('an answer that needs TCP counts too, also behind a stateful firewall', async () => {
    const chains = ['input', 'output'].map(
      (hook) => `chain ${hook} { type filter hook ${hook} priority filter; ct state invalid drop; }`,
    );
    execFileSync('nft', ['-f', '-'], { input: `table inet stateful {\n${chains.join('\n')}\n}\n` });
    lab.names.set('large.cloud.test', () => Array.from({ length: 40 }, (_, at) => `${POOL}.${210 + at}`));
    assert.equal(await evaluate('len(getaddrinfo("large.cloud.test", 80, type=SOCK_STREAM))'), 40);
    assert.equal(await dial(`${POOL}.249`, 80), 'reached');
  });

  await t.test('a wildcard leads neither to a metadata service nor to the machine', async () => {
    for (const [address, port] of [
      ['169.254.169.254', 80],
      ['127.0.0.1', OWN_PORTS.acme],
      [OWN_PUBLIC_ADDRESS, OWN_PORTS.acme],
    ] as const) {
      lab.names.set('near.cloud.test', address);
      assert.equal(await dial('near.cloud.test', port), 'ECONNREFUSED', address);
    }
  });

  await t.test('the names of /etc/hosts work as on the machine', async () => {
    assert.equal(await dial('listed.internal', 80), 'reached');
    const addresses = 'sorted(each[4][0] for each in getaddrinfo("localhost", 80, type=SOCK_STREAM))';
    for (const tenant of ['acme', 'free'])
      assert.deepEqual(await evaluate(addresses, tenant), ['127.0.0.1', '::1']);
  });

  await t.test('with none, no query leaves the node', async () => {
    const asked = lab.asked.length;
    assert.equal(await dial('secret.test', 80, 'closed'), 'unresolved');
    assert.equal(
      await evaluate('socket(type=SOCK_DGRAM).sendto(b"x", ("127.0.0.53", 53))', 'closed'),
      'EPERM',
    );
    assert.equal(lab.asked.length, asked);
    await eventually('the cause', async () => /allow nothing, so a DNS query/.test(await logOf('closed')));
  });

  await t.test('public judges the IPv4 address within one of NAT64', async () => {
    await setRules('beta', 'public');
    await eventually(
      'the rule',
      async () => (await dial(`64:ff9b::${PUBLIC_HOST}`, 80, 'beta')) === 'reached',
    );
    for (const host of ['10.0.3.5', '169.254.169.254', OWN_PUBLIC_ADDRESS])
      assert.equal(await dial(`64:ff9b::${host}`, 80, 'beta'), 'ECONNREFUSED', host);
  });

  await t.test('running instances follow a replaced /etc/resolv.conf, with and without rules', async () => {
    const identity = (tenant: string) => evaluate('globals().setdefault("id", time.time())', tenant);
    const before = [await identity('acme'), await identity('free')];
    await lab.addResolver('127.0.0.54', new Map([['new.cloud.test', `${POOL}.203`]]));
    lab.replaceResolvConf(node.pid, 'nameserver 127.0.0.54\nsearch cloud.test\n');
    for (const tenant of ['acme', 'free'])
      await eventually(`the name in ${tenant}`, async () => (await dial('new', 80, tenant)) === 'reached');
    assert.deepEqual([await identity('acme'), await identity('free')], before);
  });

  await t.test('a flood of queries is refused, and the log says why', async () => {
    const flood =
      '[own.sendto(b"x", ("127.53.0.53", 53)) for own in [socket(type=SOCK_DGRAM)] for _ in range(10**6)]';
    assert.equal(await evaluate(flood, 'beta'), 'EPERM');
    await eventually('the cause', async () => /sends too many/.test(await logOf('beta')));
    assert.equal(await dial('new.cloud.test', 80), 'reached');
  });
});
