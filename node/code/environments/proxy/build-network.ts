/** Whether a node's builds go through the proxy. With `auto`, they do if the node has a sandbox. */
export type BuildNetwork = 'auto' | 'proxy' | 'host';

export const NEEDS_SANDBOX =
  'dependency builds are refused, because --build-network proxy needs a sandbox and this node has none; start it with --sandbox on, or with --build-network host';
