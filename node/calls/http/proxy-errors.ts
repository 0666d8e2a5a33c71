/** Explains the error pages of a reverse proxy, for the CLI and the dashboard. Pure. */
const PROBLEMS: Readonly<Record<number, string>> = {
  413: 'refused the request as too large; raise its limit (nginx: client_max_body_size, 1 MiB by default)',
  502: 'cannot reach the node, or lost its connection; check that the node is running',
  503: 'has no available node; check that the nodes are running',
  504: "timed out waiting for the node; check the node, and set its --proxy-timeout to the proxy's timeout (nginx: proxy_read_timeout)",
};

/**
 * Returns an explanation of the status of a response that is not an API error. Returns null if a proxy does not
 * typically produce the status.
 */
export const explainProxyError = (status: number, url: string): string | null =>
  status in PROBLEMS ? `HTTP ${status}: the proxy at ${url} ${PROBLEMS[status]}` : null;
