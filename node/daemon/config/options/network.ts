/** The options for a node's identity and addresses, and for access to its API. */

import { succeed } from '../../../../protocols/schema/outcome.ts';
import { parseAnnounced, parseHostPort, parseListen } from '../../../base/net/addresses.ts';
import { parseDomainName } from '../../../base/net/domain-names.ts';
import { FIXED_DEFAULTS } from '../config.ts';
import { parseCount, parseDuration, parseOrNone, parseSwitch, parseText, textOf } from '../values.ts';
import { type NodeOption, option } from './option.ts';
import {
  parseAddresses,
  parseConsent,
  parseDirectory,
  parseDomain,
  parseFile,
  parseHostNames,
  parseHttpsUrl,
  parseIpAddress,
  parseJoin,
  parseLabels,
  parseNetworks,
  parseOrigin,
  parseProxies,
  parseRegistries,
} from './parsers.ts';

export const NETWORK_OPTIONS: readonly NodeOption[] = [
  option('name', 'NAME', 'display name of this node', parseText('a name', 64), {
    default: 'the host name',
  }),
  option('dataDir', 'DIR', "directory for this node's persistent data", parseDirectory, {
    default: '$XDG_STATE_HOME/fsched',
  }),
  option(
    'listen',
    'ADDRESS',
    'mesh listen address (multiaddr or HOST:PORT); port 0 picks a free port; repeatable',
    parseAddresses(parseListen),
    { repeats: true, default: FIXED_DEFAULTS.listen[0] },
  ),
  option(
    'announce',
    'ADDRESS',
    'address advertised to other nodes, for example behind NAT (HOST:PORT or multiaddr); repeatable',
    parseAddresses(parseAnnounced),
    { repeats: true, default: 'the listen addresses' },
  ),
  option('rest', 'HOST:PORT', 'REST listen address; port 0 picks a free port', (value) =>
    parseHostPort(textOf(value)),
  ),
  option('functionUrls', 'HOST:PORT', 'serve function URLs at this address', (value) =>
    parseHostPort(textOf(value)),
  ),
  option('functionDomain', 'NAME', 'domain under which each function URL has its host name', parseDomain),
  option(
    'functionPublicUrl',
    'URL',
    'address of the function domain behind a reverse proxy, such as https://apps.example.net; printed URLs get its scheme and port',
    parseOrigin,
  ),
  option(
    'join',
    'TARGET',
    'member to join through: HOST:PORT, a multiaddr, dns:NAME (every address of NAME) or mdns (LAN discovery); repeatable',
    parseJoin,
    { repeats: true },
  ),
  option(
    'mdns',
    'on|off',
    'advertise this node on the LAN with mDNS; joining still needs a token',
    parseSwitch,
    {
      default: 'off',
      bare: 'on',
    },
  ),
  option(
    'allowDial',
    'NETWORK',
    'allow connections to members, webhooks, brokers and OpenID providers in this normally blocked network (CIDR); repeatable',
    parseNetworks,
    { repeats: true },
  ),
  option(
    'allowRegistry',
    'HOST[:PORT]',
    'let dependency builds and image pulls reach this private registry or Git server; repeatable',
    parseRegistries,
    { repeats: true },
  ),
  option(
    'label',
    'LABEL',
    'node label for constraints and affinity, such as gpu=a100; repeatable',
    parseLabels,
    {
      repeats: true,
    },
  ),
  option('tokenFile', 'FILE', 'file with the join token; not needed after the node has joined', parseFile, {
    default: 'DATA-DIR/join-token',
  }),
  option(
    'foundingTokenTtl',
    'TIME',
    "lifetime of a new cluster's first join token, or none for no expiry",
    parseOrNone(parseDuration(1000, 10 * 365 * 86_400_000)),
    { default: '24h' },
  ),
  option(
    'apiTokenFile',
    'FILE',
    "file with this node's API token, which has the node's permissions",
    parseFile,
    { default: 'DATA-DIR/api-token' },
  ),
  option(
    'https',
    'accept-terms|off',
    "serve ports 443 and 80 with certificates by ACME, and accept the certificate authority's terms",
    parseConsent,
    { default: 'off' },
  ),
  option('httpsListen', 'ADDRESS', 'IP address of the ports of --https', parseIpAddress, { default: 'all' }),
  option('acmeDirectory', 'URL', 'ACME directory of the certificate authority for --https', parseHttpsUrl, {
    default: "Let's Encrypt",
  }),
  option('apiDomain', 'NAME', 'host name at which --https serves the API and the dashboard', (value) =>
    parseDomainName(textOf(value)),
  ),
  option(
    'tlsCert',
    'FILE',
    'HTTPS certificate chain (PEM) for REST and function URLs; reloaded on SIGHUP',
    parseFile,
  ),
  option('tlsKey', 'FILE', 'private key (PEM) of --tls-cert', parseFile),
  option(
    'allowPlainHttp',
    'on|off',
    'serve REST beyond loopback without TLS, because a VPN or a private network protects it',
    parseSwitch,
    { default: 'off', bare: 'on' },
  ),
  option(
    'allowedHost',
    'NAME',
    'additional host name of the REST API, such as that of a reverse proxy; repeatable',
    parseHostNames,
    { repeats: true },
  ),
  option(
    'trustedProxy',
    'CIDR',
    "network or address of a reverse proxy whose X-Forwarded-For gives the client's address; repeatable",
    parseProxies,
    { repeats: true },
  ),
  option(
    'proxyTimeout',
    'TIME',
    'read timeout of the reverse proxy, or none; auto: 60s for HTTP/1.0 requests (the nginx default), except on /submit and /controller/task/*',
    (value, host) =>
      value === 'auto' ? succeed(value) : parseOrNone(parseDuration(1000, 86_400_000))(value, host),
  ),
  option(
    'rateLimit',
    'N',
    'requests per second for each token and each address, or none',
    parseOrNone(parseCount(1, 1_000_000)),
  ),
  option(
    'gateways',
    'N',
    'processes that serve HTTP and direct calls; auto starts one, and more under load; 0 serves inside the daemon',
    (value) => (value === 'auto' ? succeed(value) : parseCount(0, 64)(value)),
  ),
];
