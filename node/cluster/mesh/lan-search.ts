/**
 * Discovers nodes on the LAN by multicast DNS, and advertises this node. Responses are not authenticated: they only
 * supply addresses to try, and the peer at such an address must still authenticate.
 */
import type { Logger as Libp2pLogger, PeerId, PeerInfo } from '@libp2p/interface';
import { mdns } from '@libp2p/mdns';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Clock, Logger } from '../../base/lib/ports.ts';

/** A dedicated service name, so that other libp2p programs are not mistaken for nodes. */
const SERVICE = '_fsched._udp.local';
/** How long a discovered node is remembered. Nodes respond to a query every 10 s. */
const FORGET_AFTER_MS = 60_000;
const MAX_NODES = 64;
const MAX_ADDRESSES = 8;

export interface LanSearchOptions {
  readonly self: PeerId;
  /** Returns this node's addresses. Only addresses in private networks are advertised. */
  readonly addresses: () => Multiaddr[];
}

export class LanSearch {
  readonly #service: ReturnType<ReturnType<typeof mdns>>;
  readonly #clock: Clock;
  readonly #heard = new Map<string, { readonly addresses: readonly string[]; readonly atMs: number }>();

  constructor(
    options: LanSearchOptions,
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#clock = clock;
    const { self, addresses } = options;
    const log: Libp2pLogger = Object.assign(() => {}, {
      enabled: false,
      trace: () => {},
      newScope: () => log,
      error: (_: unknown, error: unknown) =>
        logger.debug({ reason: String(error) }, 'the search on the LAN failed'),
    });
    const components = {
      peerId: self,
      addressManager: { getAddresses: addresses },
      logger: { forComponent: () => log },
    };
    // The mDNS service expects all components of a libp2p host, but uses only the ones given here.
    this.#service = mdns({ serviceTag: SERVICE })(
      components as unknown as Parameters<ReturnType<typeof mdns>>[0],
    );
    this.#service.addEventListener('peer', ({ detail }) => {
      if (!detail.id.equals(self)) this.#onDiscovered(detail);
    });
  }

  async start(): Promise<void> {
    await startOf(this.#service).start();
  }

  async stop(): Promise<void> {
    await startOf(this.#service).stop();
  }

  /** Multiaddrs, including peer ids, of recently discovered nodes. */
  found(): readonly string[] {
    const since = this.#clock.monotonicMs() - FORGET_AFTER_MS;
    for (const [id, { atMs }] of this.#heard) if (atMs < since) this.#heard.delete(id);
    return [...this.#heard].flatMap(([id, { addresses }]) =>
      addresses.map((address) => `${address}/p2p/${id}`),
    );
  }

  #onDiscovered({ id, multiaddrs }: PeerInfo): void {
    const name = id.toString();
    if (!this.#heard.has(name) && this.#heard.size >= MAX_NODES) return;
    const addresses = multiaddrs.slice(0, MAX_ADDRESSES).map(String);
    this.#heard.set(name, { addresses, atMs: this.#clock.monotonicMs() });
  }
}

/**
 * Exposes the mDNS service's `start` and `stop` methods. Its type omits them, because normally only libp2p calls them.
 */
const startOf = (service: unknown) =>
  service as { readonly start: () => Promise<void>; readonly stop: () => Promise<void> };
