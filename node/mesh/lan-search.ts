/**
 * Finds nodes on the LAN by multicast DNS, and lets them find this one. Anybody there may answer: what is heard are
 * addresses to try, and whoever is there has to prove itself.
 */
import type { Logger as Libp2pLogger, PeerId, PeerInfo } from '@libp2p/interface';
import { mdns } from '@libp2p/mdns';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Clock, Logger } from '../lib/ports.ts';

/** Its own, so that other programs on libp2p are not taken for nodes. */
const SERVICE = '_fsched._udp.local';
/** Nodes answer a question each 10 s. */
const FORGET_AFTER_MS = 60_000;
const MOST_NODES = 64;
const MOST_ADDRESSES = 8;

export interface LanSearchOptions {
  readonly self: PeerId;
  /** By which this node is reached; only those of private networks are told. */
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
    // Of the components of a host it uses these.
    this.#service = mdns({ serviceTag: SERVICE })(
      components as unknown as Parameters<ReturnType<typeof mdns>>[0],
    );
    this.#service.addEventListener('peer', ({ detail }) => {
      if (!detail.id.equals(self)) this.#hear(detail);
    });
  }

  async start(): Promise<void> {
    await startOf(this.#service).start();
  }

  async stop(): Promise<void> {
    await startOf(this.#service).stop();
  }

  /** Multiaddrs with peer ids, of the nodes that were heard lately. */
  found(): readonly string[] {
    const since = this.#clock.monotonicMs() - FORGET_AFTER_MS;
    for (const [id, { atMs }] of this.#heard) if (atMs < since) this.#heard.delete(id);
    return [...this.#heard].flatMap(([id, { addresses }]) =>
      addresses.map((address) => `${address}/p2p/${id}`),
    );
  }

  #hear({ id, multiaddrs }: PeerInfo): void {
    const name = id.toString();
    if (!this.#heard.has(name) && this.#heard.size >= MOST_NODES) return;
    const addresses = multiaddrs.slice(0, MOST_ADDRESSES).map(String);
    this.#heard.set(name, { addresses, atMs: this.#clock.monotonicMs() });
  }
}

/** Its type tells of the search alone; libp2p starts it as it does any part. */
const startOf = (service: unknown) =>
  service as { readonly start: () => Promise<void>; readonly stop: () => Promise<void> };
