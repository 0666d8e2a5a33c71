/**
 * Surrounds a loopback-only network namespace with stand-ins: a second namespace holds a public host, private hosts and
 * a metadata service. Neither has a route to anything else. Every stand-in echoes over TCP and UDP.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import dns from 'dns-packet';
import { framed, messagesIn } from '../../node/worker/firewall/dns-exchange.ts';

export const NO_NFTABLES = spawnSync('nft', ['--version']).status !== 0 && 'nftables is not installed';
export const PUBLIC_HOST = '203.0.113.10';
/** The public address of the machine itself. */
export const OWN_PUBLIC_ADDRESS = '203.0.113.1';
/** The first three bytes of 256 public addresses, which echo only over TCP. So does the range of NAT64. */
export const POOL = '198.51.100';
const NXDOMAIN = 3;
const RESOLVER = '127.0.0.53';
const FAR_V4 = [PUBLIC_HOST, '10.0.3.5', '10.0.4.5', '10.0.5.5', '10.0.5.6', '169.254.169.254'];
const FAR_V6 = ['2001:db8::10', 'fd00::5', 'fd00:ec2::254'];
/** The addresses of the link to the machine of `addMachine`. */
export const PRIVATE_LINK = { near: '10.0.9.1', far: '10.0.9.2' };
/** The ports of the two tenants' services on the machine itself. */
export const OWN_PORTS = { acme: 7001, beta: 7002 };

/** A datagram's reply must come from the address that it went to, so each address has its own socket. */
const ECHO = `
const [hosts, ports] = JSON.parse(process.argv[1]);
const ready = ports.flatMap((port) => [
  require('net').createServer((peer) => peer.on('error', () => {}).pipe(peer)).listen(port),
  ...hosts.map((host) => {
    const socket = require('dgram').createSocket(host.includes(':') ? 'udp6' : 'udp4');
    return socket.on('message', (bytes, peer) => socket.send(bytes, peer.port, peer.address)).bind(port, host);
  }),
]);
Promise.all(ready.map((each) => require('events').once(each, 'listening'))).then(() => console.log('up'));
process.stdin.resume().on('end', () => process.exit());`;

const WEB = `
require('http').createServer((_request, response) => response.writeHead(418).end()).listen(80, () => console.log('up'));
process.stdin.resume().on('end', () => process.exit());`;

const shell = (script: string, ...prefix: string[]): void => {
  const [program = '', ...words] = [...prefix, 'sh', '-ec', script];
  execFileSync(program, words);
};

export class NetworkLab implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'fsched-lab-'));
  readonly #children: ChildProcess[] = [];
  readonly #servers: { close(): void }[] = [];
  /** The name of each query. */
  readonly asked: string[] = [];
  /** The IPv4 addresses that the name server knows. */
  readonly names = new Map<string, string | (() => string | string[])>([['db.internal', '10.0.5.5']]);

  static async open(): Promise<NetworkLab> {
    assert.deepEqual(Object.keys(networkInterfaces()), ['lo']);
    const lab = new NetworkLab();
    const { pid } = await lab.#start('unshare', '--net', 'sh', '-c', 'echo up && exec cat');
    const far = ['nsenter', `--net=/proc/${pid}/ns/net`];
    shell(`ip link add near type veth peer name far netns ${pid}
      ip address add ${OWN_PUBLIC_ADDRESS} dev near; ip address add 2001:db8::1 dev near nodad; ip link set near up
      ${[...FAR_V4, ...FAR_V6].map((host) => `ip route add ${host} dev near`).join('\n')}`);
    shell(
      `${FAR_V4.map((host) => `ip address add ${host} dev far`).join('\n')}
      ${FAR_V6.map((host) => `ip address add ${host} dev far nodad`).join('\n')}
      ip link set far up; ip route add ${OWN_PUBLIC_ADDRESS} dev far; ip route add 2001:db8::1 dev far`,
      ...far,
    );
    const echo = (hosts: string[], ports: number[]) => [
      process.execPath,
      '-e',
      ECHO,
      JSON.stringify([hosts, ports]),
    ];
    await lab.#start(...far, ...echo([...FAR_V4, ...FAR_V6], [80, 6379]));
    await lab.#start(
      ...echo(['127.0.0.1', '127.0.0.2', '::1', OWN_PUBLIC_ADDRESS], Object.values(OWN_PORTS)),
    );
    shell(
      `ip route add ${POOL}.0/24 via ${PUBLIC_HOST}; ip route add 64:ff9b::/96 via 2001:db8::10 dev near onlink`,
    );
    shell(
      `ip link set lo up; ip route add local ${POOL}.0/24 dev lo; ip route add local 64:ff9b::/96 dev lo`,
      ...far,
    );
    await lab.addResolver(RESOLVER, lab.names);
    writeFileSync(join(lab.#folder, 'resolv.conf'), `nameserver ${RESOLVER}\n`);
    writeFileSync(
      join(lab.#folder, 'hosts'),
      '::1 localhost\n127.0.0.1 localhost\n10.0.3.5 listed.internal\n',
    );
    return lab;
  }

  async addResolver(host: string, names: NetworkLab['names']): Promise<void> {
    const udp = createSocket('udp4', (query, { port, address }) =>
      udp.send(this.#answer(query, false, names), port, address),
    );
    const tcp = createServer(async (socket) => {
      socket.on('error', () => undefined);
      const { value } = await messagesIn(socket.iterator({ destroyOnReturn: false })).next();
      socket.resume().end(framed(this.#answer(value, true, names)));
    });
    this.#servers.push(udp, tcp);
    await Promise.all([once(udp.bind(53, host), 'listening'), once(tcp.listen(53, host), 'listening')]);
  }

  /** Gives the process that was started with `command` another file as /etc/resolv.conf. */
  replaceResolvConf(pid: number, text: string): void {
    const file = join(this.#folder, 'other.conf');
    writeFileSync(file, text);
    execFileSync('nsenter', [`--mount=/proc/${pid}/ns/mnt`, 'mount', '--bind', file, '/etc/resolv.conf']);
  }

  /** Adds a machine with a web server on port 80 of all its addresses. `command` is a prefix that execs a program there. */
  async addMachine(): Promise<{ command: readonly string[]; addAddresses(hosts: readonly string[]): void }> {
    const { pid } = await this.#start('unshare', '--net', 'sh', '-c', 'echo up && exec cat');
    const command = ['nsenter', `--net=/proc/${pid}/ns/net`];
    shell(`ip link add second type veth peer name first netns ${pid}
      ip address add ${PRIVATE_LINK.near}/24 dev second; ip link set second up`);
    shell(
      `ip link set lo up; ip address add ${PRIVATE_LINK.far}/24 dev first; ip link set first up
      ip route add 2001:db8::1 dev first`,
      ...command,
    );
    shell('ip address add 2001:db8::1 dev second nodad');
    await this.#start(...command, process.execPath, '-e', WEB);
    const batch = (lines: readonly string[], ...prefix: string[]): void =>
      shell(`ip -batch - <<END\n${lines.join('\n')}\nEND`, ...prefix);
    const addAddresses = (hosts: readonly string[]): void => {
      batch(
        hosts.map((host) => `address add ${host} dev first ${host.includes(':') ? 'nodad' : ''}`),
        ...command,
      );
      batch(hosts.map((host) => `route add ${host} dev second`));
    };
    return { command, addAddresses };
  }

  /** A command prefix that execs a program with the lab's name server. */
  get command(): readonly string[] {
    const script =
      'mount --bind "$0/resolv.conf" /etc/resolv.conf && mount --bind "$0/hosts" /etc/hosts && exec "$@"';
    return ['unshare', '--mount', 'sh', '-c', script, this.#folder];
  }

  /** Does what `systemctl reload nftables` does with Debian's configuration. */
  reloadFirewall(): void {
    const input =
      'flush ruleset\ntable inet filter {\nchain output { type filter hook output priority filter; }\n}\n';
    execFileSync('nft', ['-f', '-'], { input });
  }

  tables(): string[] {
    return execFileSync('nft', ['list', 'tables'], { encoding: 'utf8' }).match(/fsched_\w+/g) ?? [];
  }

  [Symbol.dispose](): void {
    for (const child of this.#children) child.kill('SIGKILL');
    for (const server of this.#servers) server.close();
    rmSync(this.#folder, { recursive: true });
  }

  async #start(...[program = '', ...words]: string[]): Promise<ChildProcess> {
    const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#children.push(child);
    await once(child.stdout, 'data');
    return child;
  }

  #answer(message: Buffer, isOverTcp: boolean, names = this.names): Buffer {
    const { id, questions = [] } = dns.decode(message);
    const { name = '', type } = questions[0] ?? {};
    this.asked.push(name);
    const known = names.get(name);
    const addresses = type !== 'A' ? [] : [(typeof known === 'function' ? known() : known) ?? []].flat();
    const isTruncated = !isOverTcp && addresses.length > 16;
    const flags =
      dns.RECURSION_AVAILABLE | (known ? 0 : NXDOMAIN) | (isTruncated ? dns.TRUNCATED_RESPONSE : 0);
    const answers = isTruncated ? [] : addresses.map((data) => ({ type: 'A' as const, name, ttl: 0, data }));
    return dns.encode({ type: 'response', id, flags, questions, answers });
  }
}
