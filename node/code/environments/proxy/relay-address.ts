/** The address of a build's proxy. Each build has its own network namespace, so the port is always free. */

/**
 * The host is not 127.0.0.1, because requests for the relay's host bypass the proxy. The operator's registry may
 * listen on 127.0.0.1, and a build can reach that registry only through the proxy.
 */
export const RELAY = { host: '127.0.31.28', port: 3128 } as const;
/** The name of the proxy's Unix socket in the build's /tmp. */
export const SOCKET_NAME = '.fsched-proxy';
export const SOCKET_PATH = `/tmp/${SOCKET_NAME}`;
/** At this path, the proxy lists the connections that it refused or that failed, as a JSON array of sentences. */
export const PROBLEMS_PATH = '/problems';

const RELAY_URL = `http://${RELAY.host}:${RELAY.port}`;

export const RELAY_VARIABLES: Readonly<Record<string, string>> = {
  HTTP_PROXY: RELAY_URL,
  HTTPS_PROXY: RELAY_URL,
  NO_PROXY: RELAY.host,
  http_proxy: RELAY_URL,
  https_proxy: RELAY_URL,
  no_proxy: RELAY.host,
  // These variables override the project's .npmrc.
  npm_config_proxy: RELAY_URL,
  npm_config_https_proxy: RELAY_URL,
  npm_config_noproxy: RELAY.host,
  // This variable makes Node's own HTTP clients use the proxy, for example in install scripts.
  NODE_USE_ENV_PROXY: '1',
};
