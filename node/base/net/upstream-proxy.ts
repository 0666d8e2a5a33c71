/** Connections through the operator's own HTTP, HTTPS or SOCKS proxy. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { connect as connectTls } from 'node:tls';
import { matchesWildcard } from '../lib/wildcard.ts';
import { formatHostPort, type HostPort, parseHostPort, unbracket } from './addresses.ts';
import { networks } from './dial-rules.ts';
import { endpointOf } from './endpoints.ts';

/** The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY. An empty string means unset. */
export interface UpstreamSettings {
  http: string;
  https: string;
  noProxy: string;
}

/** Reads the proxy variables, in lower or upper case. ALL_PROXY is the default for both protocols. */
export function upstreamOf(env: NodeJS.ProcessEnv): UpstreamSettings {
  const read = (name: string): string => env[name] || env[name.toUpperCase()] || '';
  const http = read('http_proxy') || read('all_proxy');
  const https = read('https_proxy') || read('all_proxy');
  return { http, https, noProxy: read('no_proxy') };
}

const SOCKS_PORT = 1080;

/** Whether a NO_PROXY entry matches: a domain, a pattern with `*`, an address or a network, with an optional port. */
function matches(entry: string, { host, port }: HostPort): boolean {
  const parsed = parseHostPort(entry.replace(/^\*?\./, ''));
  if (parsed.ok && parsed.value.port !== port) return false;
  const name = (parsed.ok ? parsed.value.host : unbracket(entry).replace(/^\*?\./, '')).toLowerCase();
  if (name.includes('*')) return matchesWildcard(name, host);
  if (isIP(host) !== 0) return networks([name]).check(host, isIP(host) === 4 ? 'ipv4' : 'ipv6');
  return host === name || host.endsWith(`.${name}`);
}

/**
 * Returns the proxy to use for `target`, or null for a direct connection.
 * @throws if the setting is not the URL of a supported proxy
 */
export function upstreamFor({ http, https, noProxy }: UpstreamSettings, target: URL): URL | null {
  const text = target.protocol === 'https:' ? https : http;
  const exceptions = noProxy.split(/[\s,|]+/).filter(Boolean);
  if (text === '' || exceptions.some((entry) => matches(entry, endpointOf(target)))) return null;
  const url = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (url !== null && /^(?:https?|socks(?:4a?|5h?)?):$/.test(url.protocol)) return url;
  throw new Error("the node's proxy setting is not an HTTP, HTTPS or SOCKS URL");
}

export const isSocks = ({ protocol }: URL): boolean => protocol.startsWith('socks');

export const authorizationFor = ({ username, password }: URL): Record<string, string> =>
  username === ''
    ? {}
    : { 'proxy-authorization': `Basic ${Buffer.from(decode(`${username}:${password}`)).toString('base64')}` };

/**
 * Resolves with the socket once it has connected. Aborting the signal destroys the socket, even after it has
 * connected.
 */
export async function established(socket: Socket, signal: AbortSignal, event = 'connect'): Promise<Socket> {
  socket.on('error', () => undefined);
  const destroy = (): void => void socket.destroy();
  signal.addEventListener('abort', destroy);
  socket.once('close', () => signal.removeEventListener('abort', destroy));
  if (signal.aborted) destroy();
  await once(socket, event, { signal });
  return socket;
}

/**
 * Opens a TLS connection to the host.
 * @param socket an open connection to use; by default a new connection is made
 */
export const secured = ({ host, port }: HostPort, signal: AbortSignal, socket?: Socket): Promise<Socket> =>
  established(
    connectTls({ host, port, socket, ...(isIP(host) === 0 && { servername: host }) }),
    signal,
    'secureConnect',
  );

export function connectToUpstream(proxy: URL, signal: AbortSignal): Promise<Socket> {
  const endpoint = { ...endpointOf(proxy), ...(isSocks(proxy) && proxy.port === '' && { port: SOCKS_PORT }) };
  return proxy.protocol === 'https:' ? secured(endpoint, signal) : established(connect(endpoint), signal);
}

/**
 * Opens a tunnel to `target` through the proxy. The proxy resolves the host name, because a proxy's access rules are
 * usually written for names.
 */
export async function tunnelThrough(proxy: URL, target: HostPort, signal: AbortSignal): Promise<Socket> {
  const socket = await connectToUpstream(proxy, signal);
  if (isSocks(proxy)) {
    const { SocksClient } = await import('socks');
    const credentials = { userId: decode(proxy.username), password: decode(proxy.password) };
    await SocksClient.createConnection({
      command: 'connect',
      destination: target,
      proxy: { ...endpointOf(proxy), ...credentials, type: proxy.protocol.startsWith('socks4') ? 4 : 5 },
      existing_socket: socket,
    }).catch(({ message }: Error) => {
      // Do not attach the library's error as the cause, because that error contains the proxy credentials.
      throw new Error(message);
    });
    return socket;
  }
  const path = formatHostPort(target);
  const headers = { host: path, ...authorizationFor(proxy) };
  const asked = request({ method: 'CONNECT', path, headers, createConnection: () => socket });
  asked.on('error', () => undefined).end();
  const [{ statusCode }, , head] = (await once(asked, 'connect', { signal })) as [
    IncomingMessage,
    Socket,
    Buffer,
  ];
  if (statusCode !== 200) throw new Error(`the node's proxy answered ${statusCode}`);
  socket.unshift(head);
  return socket;
}
