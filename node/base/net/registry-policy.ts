/**
 * Where dependency builds and image pulls may connect: to public addresses, and to the registries that the operator
 * has named. A registry is a host and a port, so allowing a registry does not allow any other port or host.
 */
import { formatHostPort, type HostPort, parseHostPort, unbracket } from './addresses.ts';
import type { DialRules } from './dial-rules.ts';
import { type ClusterMachines, exposuresOf, keepClosed } from './exposure.ts';
import type { AddressRule } from './permitted-lookup.ts';

/** Returns a URL's host, without brackets, and port. The URL parser has already normalized the host's spelling. */
export const endpointOf = ({ protocol, hostname, port }: URL): HostPort => ({
  host: unbracket(hostname),
  port: Number(port || (protocol === 'https:' ? 443 : 80)),
});

/** Parses `HOST:PORT`, an HTTP or HTTPS URL, or `HOST` (ports 80 and 443). Returns an empty list for anything else. */
export function parseRegistry(text: string): HostPort[] {
  const isUrl = /^https?:\/\//i.test(text);
  const hasPort = parseHostPort(text).ok;
  if (!isUrl && !hasPort && !parseHostPort(`${text}:1`).ok) return [];
  const urls = isUrl ? [text] : [`http://${text}`, ...(hasPort ? [] : [`https://${text}`])];
  return urls.flatMap((each) => URL.parse(each) ?? []).map(endpointOf);
}

export class RegistryPolicy {
  readonly #listed: ReadonlySet<string>;
  readonly #rules: DialRules;
  readonly #machines: Pick<ClusterMachines, 'apis'>;

  /** @param registries the listed registries, in any form that `parseRegistry` accepts */
  constructor(registries: readonly string[], rules: DialRules, machines: Pick<ClusterMachines, 'apis'>) {
    this.#listed = new Set(registries.flatMap(parseRegistry).map(formatHostPort));
    this.#rules = rules;
    this.#machines = machines;
  }

  lists(endpoint: HostPort): boolean {
    return this.#listed.has(formatHostPort(endpoint));
  }

  /**
   * Returns the address rule for a URL. Apply the rule to the address that is actually dialled, because a host name
   * can resolve differently each time.
   */
  rulesFor(url: URL): AddressRule {
    if (!this.lists(endpointOf(url))) return this.#rules;
    return { permitsOutside: (address) => this.#rules.permitsRegistry(address) };
  }

  /** Explains the refusal of an endpoint that has these addresses. */
  refusalOf(endpoint: HostPort, addresses: readonly string[]): string {
    const shown = formatHostPort(endpoint);
    const [exposure] = exposuresOf(addresses, endpoint.port, this.#machines.apis());
    if (exposure) return `${shown} ${keepClosed(exposure)}`;
    return addresses.some((address) => this.#rules.permitsRegistry(address))
      ? `${shown} is not a public address outside the cluster, or a registry of the nodes: to allow it, start the nodes with --allow-registry ${shown}`
      : `${shown} is a link-local, multicast or reserved address: if a registry is there, start the nodes with --allow-dial and its address`;
  }
}
