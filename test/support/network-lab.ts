/**
 * Surrounds a loopback-only network namespace with stand-ins: a second namespace holds a public host, private hosts and
 * a metadata service. Neither has a route to anything else. Every stand-in echoes over TCP and UDP.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';

export const NO_NFTABLES = spawnSync('nft', ['--version']).status !== 0 && 'nftables is not installed';
export const PUBLIC_HOST = '203.0.113.10';
/** The public address of the machine itself. */
export const OWN_PUBLIC_ADDRESS = '203.0.113.1';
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
  readonly #resolver = createSocket('udp4');
  /** The IPv4 addresses that the name server knows. */
  readonly names = new Map([['db.internal', '10.0.5.5']]);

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
    lab.#resolver.on('message', (query, { port, address }) =>
      lab.#resolver.send(lab.#answer(query), port, address),
    );
    await once(lab.#resolver.bind(53, RESOLVER), 'listening');
    writeFileSync(join(lab.#folder, 'resolv.conf'), `nameserver ${RESOLVER}\n`);
    return lab;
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
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
    return ['unshare', '--mount', 'sh', '-c', script, join(this.#folder, 'resolv.conf')];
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
    this.#resolver.close();
    rmSync(this.#folder, { recursive: true });
  }

  async #start(...[program = '', ...words]: string[]): Promise<ChildProcess> {
    const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#children.push(child);
    await once(child.stdout, 'data');
    return child;
  }

  /** RFC 1035, section 4.1. */
  #answer(query: Buffer): Buffer {
    const labels = [];
    let at = 12;
    for (; query[at]; at += query.readUInt8(at) + 1)
      labels.push(query.toString('latin1', at + 1, at + 1 + query.readUInt8(at)));
    const address = this.names.get(labels.join('.'));
    const records = address && query.readUInt16BE(at + 1) === 1 ? [address.split('.').map(Number)] : [];
    return Buffer.from([
      ...query.subarray(0, 2),
      ...[0x81, address ? 0x80 : 0x83, 0, 1, 0, records.length, 0, 0, 0, 0],
      ...query.subarray(12, at + 5),
      ...records.flatMap((bytes) => [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...bytes]),
    ]);
  }
}
