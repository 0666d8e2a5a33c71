/** The address of a build's proxy. Each build has its own network namespace, so the port is always free. */

/**
 * The host is not 127.0.0.1, because the operator's registry may listen on that address. Requests for 127.0.0.1 must
 * therefore go through the proxy.
 */
export const RELAY = { host: '127.0.31.28', port: 3128 } as const;
/** The name of the proxy's Unix socket in the build's /tmp. */
export const SOCKET_NAME = '.fsched-proxy';
export const SOCKET_PATH = `/tmp/${SOCKET_NAME}`;
/** At this path, the proxy lists the connections that it refused or that failed, as a JSON array of sentences. */
export const PROBLEMS_PATH = '/problems';

const RELAY_URL = `http://${RELAY.host}:${RELAY.port}`;

export const RELAY_VARIABLES: Readonly<Record<string, string>> = {
  ...{ HTTP_PROXY: RELAY_URL, HTTPS_PROXY: RELAY_URL, NO_PROXY: RELAY.host },
  ...{ http_proxy: RELAY_URL, https_proxy: RELAY_URL, no_proxy: RELAY.host },
  // These variables override the project's .npmrc.
  ...{ npm_config_proxy: RELAY_URL, npm_config_https_proxy: RELAY_URL, npm_config_noproxy: RELAY.host },
  // For install scripts that use Node's own HTTP clients.
  NODE_USE_ENV_PROXY: '1',
};
