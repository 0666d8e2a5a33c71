/** Compares glibc's lookups under network rules with those on the host's network, for name servers that misbehave. */

import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import dns from 'dns-packet';
import { framed, messagesIn } from '../../../node/worker/firewall/dns-exchange.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NEEDS_LAB } from '../../support/lab-options.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';
import { NetworkLab, PUBLIC_HOST } from '../../support/network-lab.ts';

const PROGRAM = String.raw`from socket import *
def resolve():
    try: return getaddrinfo("db.cloud.test.", 80, AF_INET, SOCK_STREAM)[0][4][0]
    except gaierror as error: return {EAI_AGAIN: "failed", EAI_NONAME: "unknown"}[error.errno]
def pipeline(count):
    server = open("/etc/resolv.conf").read().split()[1]
    with create_connection((server, 53), 60) as link:
        query = b"\1\0\0\1\0\0\0\0\0\0\2db\5cloud\4test\0\0\1\0\1"
        link.sendall(b"".join((2 + len(query)).to_bytes(2, "big") + id.to_bytes(2, "big") + query for id in range(count)))
        link.shutdown(SHUT_WR)
        stream, ids = link.makefile("rb"), set()
        while length := stream.read(2):
            reply = stream.read(int.from_bytes(length, "big"))
            if reply[3] & 15 == 0: ids.add(reply[:2])
        return len(ids)
def handler(event, context): return eval(event)
`;
/** The flags with which each server replies. `large` answers only over TCP, and `stopped` does not listen. */
const SERVERS = {
  good: 0,
  other: 0,
  large: dns.TRUNCATED_RESPONSE,
  servfail: 2,
  nxdomain: 3,
  refused: 5,
  silent: null,
  mute: null,
  stopped: null,
};
type Server = keyof typeof SERVERS;
const hostOf = (server: string): string => `127.0.1.${1 + Object.keys(SERVERS).indexOf(server)}`;

const CASES: readonly { servers: Server[]; options: string; result: string; asked: Server[] }[] = [
  { servers: ['silent', 'good'], options: 'timeout:1', result: PUBLIC_HOST, asked: ['silent', 'good'] },
  {
    servers: ['silent', 'mute', 'good'],
    options: 'timeout:1 attempts:1',
    result: PUBLIC_HOST,
    asked: ['silent', 'mute', 'good'],
  },
  {
    servers: ['silent', 'mute'],
    options: 'timeout:1 attempts:2',
    result: 'failed',
    asked: ['silent', 'mute', 'silent', 'mute'],
  },
  {
    servers: ['silent', 'large'],
    options: 'timeout:1',
    result: PUBLIC_HOST,
    asked: ['silent', 'large', 'large'],
  },
  {
    servers: ['servfail', 'refused', 'good'],
    options: '',
    result: PUBLIC_HOST,
    asked: ['servfail', 'refused', 'good'],
  },
  { servers: ['nxdomain', 'good'], options: '', result: 'unknown', asked: ['nxdomain'] },
  { servers: ['stopped', 'good'], options: 'attempts:1', result: PUBLIC_HOST, asked: ['good'] },
  { servers: ['stopped', 'good'], options: 'use-vc', result: PUBLIC_HOST, asked: ['good'] },
  {
    servers: ['stopped', 'servfail', 'refused', 'good'],
    options: 'attempts:1',
    result: 'failed',
    asked: ['servfail', 'refused'],
  },
];

testOnLoopback(
  'lookups under rules and on the host',
  { ...NEEDS_LAB, file: import.meta.filename },
  async (t) => {
    using lab = await NetworkLab.open();
    const asked: string[] = [];
    for (const [server, flags] of Object.entries(SERVERS)) {
      if (server === 'stopped') continue;
      const replyTo = (query: Buffer, own: number): Buffer => {
        const { id, questions = [] } = dns.decode(query);
        const answers = own === 0 ? [{ type: 'A' as const, name: 'db.cloud.test', data: PUBLIC_HOST }] : [];
        return dns.encode({ type: 'response', id, flags: dns.RECURSION_AVAILABLE | own, questions, answers });
      };
      const udp = createSocket('udp4', (query, { port, address }) => {
        asked.push(server);
        if (flags !== null) udp.send(replyTo(query, flags), port, address);
      });
      const tcp = createServer(async (socket) => {
        for await (const query of messagesIn(socket)) {
          asked.push(server);
          socket.write(framed(replyTo(query, 0)));
        }
      });
      t.after(() => [udp, tcp].map((each) => each.close()));
      await once(udp.bind(53, hostOf(server)), 'listening');
      await once(tcp.listen(53, hostOf(server)), 'listening');
    }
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
    user.write({ 'app.py': PROGRAM });
    const TENANTS = { free: 'host', ruled: '*.cloud.test:80' };
    for (const [tenant, rules] of Object.entries(TENANTS)) {
      await user.ok('tenants', 'set', tenant, '--network', rules);
      await user.ok(
        'deploy',
        'app.py',
        '--name',
        'app',
        '--tenant',
        tenant,
        '--network',
        '--timeout',
        '120s',
      );
    }
    const evaluate = async (code: string, tenant: string) =>
      (await node.post('/functions/app/invoke', JSON.stringify(code), { 'fsched-tenant': tenant })).json;

    /** Runs `check` for each tenant, once its function sees these settings. */
    const compare = (servers: Server[], options: string, check: (tenant: string) => Promise<void>) => {
      const title = `${servers.join(', ')}; ${options || 'no options'}`;
      return t.test(title, async () => {
        const lines = servers.map((server) => `nameserver ${hostOf(server)}\n`);
        lab.replaceResolvConf(node.pid, `${lines.join('')}options ${options}\n# ${title}\n`);
        for (const tenant of Object.keys(TENANTS)) {
          const read = () => evaluate('open("/etc/resolv.conf").read()', tenant);
          await eventually('the settings', async () => (await read()).endsWith(`# ${title}\n`));
          asked.length = 0;
          await check(tenant);
        }
      });
    };

    for (const { servers, options, ...expected } of CASES)
      await compare(servers, options, async (tenant) => {
        const result = await evaluate('resolve()', tenant);
        assert.deepEqual({ tenant, result, asked }, { tenant, ...expected });
      });

    await compare(['good', 'other'], 'rotate', async (tenant) => {
      await evaluate('[resolve() for _ in range(4)]', tenant);
      assert.deepEqual(asked.toSorted(), ['good', 'good', 'other', 'other'], tenant);
    });

    await compare(['good'], '', async (tenant) => {
      assert.equal(await evaluate('pipeline(500)', tenant), 500, `the pipelined queries of ${tenant}`);
    });
  },
);
