/**
 * Gives each process's endpoint to one gateway, and to another when that one ends. The daemon keeps the socket open, so
 * connections wait in the kernel meanwhile.
 */
import type { InstanceApi, InstanceApis, Origin } from '../../../worker/process/instance-apis.ts';
import type { GatewayLink } from '../gateway-link.ts';

type Link = Pick<GatewayLink, 'isOpen' | 'serveInstance' | 'send' | 'originsOf'>;

interface Assignment {
  /** Null while no gateway has the socket. */
  link: Link | null;
  /** Resolves when the socket is no longer on its way, and may be closed. */
  sent: Promise<unknown>;
}

export interface EndpointOwnersDependencies {
  readonly apis: Pick<InstanceApis, 'all' | 'get'>;
  /** Returns a gateway that takes calls. */
  readonly next: () => Link | undefined;
  readonly links: () => Iterable<Link>;
}

export class EndpointOwners {
  readonly #deps: EndpointOwnersDependencies;
  readonly #assigned = new Map<InstanceApi, Assignment>();

  constructor(dependencies: EndpointOwnersDependencies) {
    this.#deps = dependencies;
  }

  /** Call this when a process or a gateway has come or gone. */
  review(): void {
    const { apis, next } = this.#deps;
    for (const [api, { link, sent }] of this.#assigned) {
      if (apis.get(api.identity.id) === api) continue;
      this.#assigned.delete(api);
      link?.send({ type: 'instance-ended', instance: api.identity.id });
      void sent.then(() => api.handle.close());
    }
    for (const api of apis.all()) {
      const assignment = this.#assigned.get(api) ?? { link: null, sent: Promise.resolve() };
      this.#assigned.set(api, assignment);
      const link = assignment.link?.isOpen ? undefined : next();
      if (link === undefined) continue;
      const sent = link.serveInstance(api.identity, api.handle).then((error) => {
        if (error !== undefined && assignment.link === link) assignment.link = null;
      });
      Object.assign(assignment, { link, sent: Promise.all([assignment.sent, sent]) });
    }
  }

  /** The calls in progress in a process that the daemon and the gateways other than `asker` have sent. */
  async originsOf(instance: string, asker: Link): Promise<Origin[]> {
    const { apis, links } = this.#deps;
    const own = apis.get(instance)?.ownOrigins() ?? [];
    const others = await Promise.all(
      [...links()].map((link) => (link === asker ? [] : link.originsOf(instance))),
    );
    return [...own, ...others.flat()];
  }
}
