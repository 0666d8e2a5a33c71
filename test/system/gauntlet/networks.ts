/**
 * Gives each node a network namespace with two links: one to the other nodes and one to the clients. Taking a link
 * down resets no connection, so the node just stops responding.
 *
 * Call `enterNamespaces` first. All links and mounts then live in this process's namespaces, and the kernel removes
 * them with the last process, no matter how this process exits. Never use the other exports while `isInNamespaces` is
 * false, because they would change the host's network.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';

/** This range is reserved for network tests (RFC 2544). */
const MESH_SUBNET = '198.18.0';
const CLIENT_SUBNET = '198.18.1';
const SERVICE_SUBNET = '198.18.2';
/** Addresses of this process that every node reaches through its link to the clients. */
export const SERVICE_ADDRESSES = [
  `${SERVICE_SUBNET}.1`,
  `${SERVICE_SUBNET}.2`,
  `${SERVICE_SUBNET}.3`,
] as const;
export const MESH_PORT = 8300;
export const meshAddressOf = (node: number): string => `${MESH_SUBNET}.${node + 1}`;
/** The node's address on its link to the clients. */
export const doorAddressOf = (node: number): string => `${CLIENT_SUBNET}.${2 * node + 1}`;
const NAMES = '/run/netns';
const MARK = 'GAUNTLET_IS_APART';

export const isInNamespaces = (): boolean => process.env[MARK] !== undefined;

/** Re-executes this process in new network and mount namespaces. Does nothing without root or `ip`. */
export function enterNamespaces(): void {
  if (isInNamespaces()) {
    ip('link set lo up');
    mkdirSync(NAMES, { recursive: true });
    run('mount', '-t', 'tmpfs', 'fsched-test', NAMES);
    return;
  }
  const unshare = ['unshare', '--net', '--mount'];
  if (spawnSync('env', [...unshare, 'ip', 'link', 'set', 'lo', 'up']).status !== 0) return;
  const command = [...unshare, process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve?.('/usr/bin/env', ['env', ...command], { ...process.env, [MARK]: 'yes' });
}

/** The packets that one node never gets from another. */
export interface Loss {
  readonly from: number;
  readonly to: number;
  readonly overBytes?: number;
  /** As `Networks.connections` names them. */
  readonly only?: readonly number[];
  readonly except?: readonly number[];
}

export class Networks implements Disposable {
  readonly #count: number;

  constructor(count: number) {
    this.#count = count;
    // The CLI reaches the nodes over these links.
    process.env.FSCHED_ALLOW_PLAIN_HTTP = 'on';
    ip('link add mesh type bridge');
    ip(`address add ${MESH_SUBNET}.254/24 dev mesh`);
    for (const address of SERVICE_ADDRESSES) ip(`address add ${address}/32 dev mesh`);
    ip('link set mesh up');
    for (let node = 0; node < count; node += 1) {
      const inside = `-n ${nameOf(node)}`;
      ip(`netns add ${nameOf(node)}`);
      ip(`link add mesh-${node} master mesh type veth peer name mesh netns ${nameOf(node)}`);
      ip(`link add door-${node} type veth peer name door netns ${nameOf(node)}`);
      ip(`address add ${CLIENT_SUBNET}.${2 * node}/31 dev door-${node}`);
      ip(`${inside} address add ${doorAddressOf(node)}/31 dev door`);
      ip(`${inside} address add ${meshAddressOf(node)}/24 dev mesh`);
      for (const link of ['lo', 'mesh', 'door']) ip(`${inside} link set ${link} up`);
      for (const link of ['mesh', 'door']) ip(`link set ${link}-${node} up`);
      ip(`${inside} route add ${SERVICE_SUBNET}.0/24 via ${CLIENT_SUBNET}.${2 * node}`);
    }
  }

  /** The command prefix that runs a program in the node's namespace. */
  command(node: number): readonly string[] {
    return ['nsenter', `--net=${NAMES}/${nameOf(node)}`];
  }

  flags(node: number): readonly string[] {
    return [
      '--listen',
      `/ip4/${meshAddressOf(node)}/tcp/${MESH_PORT}`,
      '--rest',
      `${doorAddressOf(node)}:8200`,
      '--allow-plain-http',
    ];
  }

  /** Disconnects the node from the other nodes. Clients can still reach it. */
  cut(node: number): void {
    ip(`link set mesh-${node} down`);
  }

  reconnect(node: number): void {
    ip(`link set mesh-${node} up`);
  }

  /** Drops the packets between these nodes, or stops doing so. Each of them still reaches all other nodes. */
  setSeparated(nodes: readonly number[], isSeparated: boolean): void {
    for (const node of nodes)
      ip(`link set mesh-${node} type bridge_slave isolated ${isSeparated ? 'on' : 'off'}`);
  }

  /** The connections between two nodes, each named by the port of the end that has dialled. */
  connections(node: number, peer: number): number[] {
    const listed = this.#inside(node, `ss -Htn state established dst ${meshAddressOf(peer)}`);
    const ports = Array.from(listed.matchAll(/:(\d+)\s/g), ([, port]) => Number(port));
    return ports.filter((port) => port !== MESH_PORT);
  }

  /** Starts or stops a loss. The receiver drops the packets, so that the sender gets no error. It needs `iptables`. */
  setLoss({ from, to, overBytes = 0, only, except }: Loss, isOn: boolean): void {
    const rule = [
      `iptables ${isOn ? '-A' : '-D'} INPUT -p tcp -s ${meshAddressOf(from)}`,
      `-m length ! --length 0:${overBytes}`,
      ...(only ? [`-m multiport --ports ${only}`] : []),
      ...(except ? [`-m multiport ! --ports ${except}`] : []),
      '-j DROP',
    ];
    this.#inside(to, rule.join(' '));
  }

  #inside(node: number, words: string): string {
    return run('env', ...this.command(node), ...words.split(' '));
  }

  /** Makes the node's connections to one of the `SERVICE_ADDRESSES` fail at once, or stops doing so. */
  setUnreachable(node: number, address: string, isUnreachable: boolean): void {
    ip(`-n ${nameOf(node)} route ${isUnreachable ? 'add' : 'delete'} unreachable ${address}/32`);
  }

  [Symbol.dispose](): void {
    for (let node = 0; node < this.#count; node += 1) {
      ip(`link delete mesh-${node}`);
      ip(`link delete door-${node}`);
      ip(`netns delete ${nameOf(node)}`);
    }
    ip('link delete mesh');
  }
}

const nameOf = (node: number): string => `node-${node + 1}`;
const ip = (words: string): string => run('ip', ...words.split(' '));

function run(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${stderr || error?.message}`);
  return stdout;
}
