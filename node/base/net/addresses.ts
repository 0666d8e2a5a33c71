/** Parses and classifies the addresses that users write: listen addresses, dial targets and loopback hosts. */

import { BlockList, isIP } from 'node:net';
import type { Multiaddr } from '@multiformats/multiaddr';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { orNull } from '../lib/or-null.ts';

export const DEFAULT_MESH_PORT = 8300;

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/**
 * The consecutive addresses at which functions under network rules find their tenant's name server. Each forwards to
 * one of the machine's servers, of which glibc, musl and Go use three.
 */
export const NAME_SERVERS: readonly string[] = ['127.53.0.53', '127.53.0.54', '127.53.0.55'];

const HOST_NAME = /^(?!-)[\w-]{1,63}(?<!-)(\.(?!-)[\w-]{1,63}(?<!-))*\.?$/;

/**
 * Whether `host` is an IP address or a host name. Text of only digits and dots, such as 300.1.1.1, is not a host name.
 */
export const isHost = (host: string) => isIP(host) !== 0 || (HOST_NAME.test(host) && !/^[0-9.]+$/.test(host));

/** Parses `127.0.0.1:8200`, `example.org:8200` or `[::1]:8200`. The returned host has no brackets. */
export function parseHostPort(text: string): Outcome<HostPort, string> {
  const [, bracketed, plain, digits] = /^(?:\[([^\]]*)\]|([^:[\]]*)):([0-9]{1,5})$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? '';
  if (bracketed === undefined ? !isHost(host) : isIP(host) !== 6) {
    return fail(`write HOST:PORT such as 127.0.0.1:8200 or [::1]:8200, not ${JSON.stringify(text)}`);
  }
  const port = Number(digits);
  return port <= 65_535 ? succeed({ host, port }) : fail(`write a port from 0 to 65535, not ${digits}`);
}

export const formatHostPort = ({ host, port }: HostPort): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

export const unbracket = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

/** Whether only programs on this machine can reach `host`: 127.0.0.0/8, ::1 (with or without brackets), localhost. */
export function isLoopback(host: string): boolean {
  // A `BlockList` is slow, and this runs for every call.
  if (host === '127.0.0.1' || isIP(host) === 4) return host.startsWith('127.');
  const bare = unbracket(host).toLowerCase();
  const version = isIP(bare);
  return version === 0 ? bare === 'localhost' : loopback.check(bare, version === 4 ? 'ipv4' : 'ipv6');
}

/** An IPv6 host often controls a whole /64, which is the first four of the eight groups. */
const PREFIX_GROUPS = 4;

/** The key for per-client limits: an IPv4 address (also if it is IPv4-mapped), or the /64 of an IPv6 address. */
export function networkOf(address: string): string {
  if (!address.includes(':')) return address;
  const plain = address.replace(/%.*$/, '').replace(/^::ffff:(?=\d+\.)/i, '');
  if (isIP(plain) !== 6) return plain;
  const [groups = [], rest = []] = plain
    .split('::')
    .map((part) => part.split(':').filter((each) => each !== ''));
  while (groups.length + rest.length < 8) groups.push('0');
  return `${[...groups, ...rest].slice(0, PREFIX_GROUPS).join(':')}::/64`;
}

/** Parses a multiaddr, or returns null if it is invalid. The library is slow to load, so it is imported on demand. */
async function parseMultiaddr(text: string): Promise<Multiaddr | null> {
  const { multiaddr } = await import('@multiformats/multiaddr');
  return orNull(() => multiaddr(text));
}

const TCP_ADDRESS = /^(?:\/ip6zone\/[\w.-]+)?\/(ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/([0-9]{1,5})$/;

/** Whether `text` is a TCP multiaddr without /p2p, the form in which members advertise their addresses. */
export function isDialable(text: string): boolean {
  const [, kind, host = '', port = ''] = TCP_ADDRESS.exec(text) ?? [];
  if (kind === undefined || Number(port) < 1 || Number(port) > 65_535) return false;
  return kind.startsWith('dns') ? isHost(host) : isIP(host) === Number(kind.at(-1));
}

/** Returns the host in a multiaddr such as /ip4/10.0.0.1/tcp/8300, or '' if the multiaddr has no host. */
export const hostOf = (address: string): string => address.split('/')[2] ?? '';

/** The port in a multiaddr, or 0 if there is none. */
export const portOf = (address: string): number => Number(address.split('/')[4] ?? 0);

/** Parses a listen address (a multiaddr, or HOST:PORT with an IP address or `localhost`) into a multiaddr. */
export async function parseListen(text: string): Promise<Outcome<string, string>> {
  if (text.startsWith('/')) {
    const components = (await parseMultiaddr(text))?.getComponents();
    return components?.[1]?.name === 'tcp'
      ? succeed(text)
      : fail(`write a TCP multiaddr such as /ip4/192.0.2.1/tcp/8300, not ${JSON.stringify(text)}`);
  }
  const parsed = parseHostPort(text);
  if (!parsed.ok) {
    return fail(`write a multiaddr such as /ip4/0.0.0.0/tcp/8300 or HOST:PORT, not ${JSON.stringify(text)}`);
  }
  const host = parsed.value.host === 'localhost' ? '127.0.0.1' : parsed.value.host;
  const family = isIP(host);
  if (family === 0) return fail(`write an IP address of this machine to listen on, not the name ${host}`);
  return succeed(`/ip${family}/${host}/tcp/${parsed.value.port}`);
}

/** Parses a dial target: HOST, HOST:PORT (IPv4, [IPv6] or a name) or a multiaddr, with or without /p2p. */
export async function parseTarget(target: string): Promise<Outcome<Multiaddr, string>> {
  const text = target.trim();
  const address = await parseMultiaddr(text.startsWith('/') ? text : toMultiaddr(text));
  if (address?.getComponents().some(({ name }) => name === 'tcp')) return succeed(address);
  const example = `/ip4/192.0.2.1/tcp/${DEFAULT_MESH_PORT}`;
  return fail(
    `write HOST, HOST:PORT, [IPv6]:PORT or a TCP multiaddr such as ${example}, not ${JSON.stringify(target)}`,
  );
}

/** Wildcard addresses can be listened on, but not dialled. */
const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

/** Parses an advertised address, in any form that `parseTarget` accepts, into a multiaddr. */
export async function parseAnnounced(target: string): Promise<Outcome<string, string>> {
  const parsed = await parseTarget(target);
  if (!parsed.ok) return parsed;
  const address = parsed.value.toString();
  return isDialable(address) && !WILDCARDS.includes(hostOf(address))
    ? succeed(address)
    : fail(
        `write an address at which others reach this node, without its peer id, not ${JSON.stringify(target)}`,
      );
}

/**
 * Converts HOST[:PORT] to a multiaddr. Returns '' for an invalid host or port 0. An IPv6 address without a port needs
 * no brackets.
 */
function toMultiaddr(text: string): string {
  for (const candidate of [text, `${text}:${DEFAULT_MESH_PORT}`, `[${text}]:${DEFAULT_MESH_PORT}`]) {
    const parsed = parseHostPort(candidate);
    if (!parsed.ok || parsed.value.port === 0) continue;
    const { host, port } = parsed.value;
    return `/${isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`}/${host}/tcp/${port}`;
  }
  return '';
}
