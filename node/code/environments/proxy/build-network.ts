/** Decides whether a node's builds go through the proxy, and builds the operator's warning if they do not. */

export type BuildNetwork = 'auto' | 'proxy' | 'host';

/** With `preferred`, builds use the proxy if the node has a sandbox, and the host's network otherwise. */
export type ProxyUse = 'off' | 'preferred' | 'required';

/**
 * Resolves the `buildNetwork` setting.
 * @param predatesProxy whether the cluster was created by a release without the proxy. The builds of such a cluster
 * may rely on the host's network.
 */
export function proxyUseOf(setting: BuildNetwork, predatesProxy: boolean): ProxyUse {
  if (setting === 'auto') return predatesProxy ? 'off' : 'preferred';
  return setting === 'proxy' ? 'required' : 'off';
}

export const NEEDS_SANDBOX =
  'dependency builds are refused, because --build-network proxy needs a sandbox and this node has none; start it with --sandbox on, or with --build-network host';

export function buildNetworkWarning(
  { builds, buildNetwork }: { readonly builds: boolean; readonly buildNetwork: BuildNetwork },
  { predatesProxy, sandboxed }: { readonly predatesProxy: boolean; readonly sandboxed: boolean },
): string | null {
  if (!builds || buildNetwork === 'host') return null;
  const risk = 'dependency builds can reach everything that this node reaches';
  if (!sandboxed)
    return buildNetwork === 'proxy'
      ? NEEDS_SANDBOX
      : `${risk}, because it has no sandbox; start it with --sandbox on, or accept that with --build-network host`;
  return proxyUseOf(buildNetwork, predatesProxy) === 'off'
    ? `${risk}; restrict them with --build-network proxy, or accept that with --build-network host`
    : null;
}
