/**
 * The cache class of a function on a node without resctrl. The function shares the whole cache with everything else.
 */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import type { Topology } from '../types.ts';
import type { GuaranteeHolder } from './guarantees.ts';
import type { ClassMember, ClassRequest } from './types.ts';

export function unenforcedCache({ domain }: ClassRequest, topology: Pick<Topology, 'domains'>): CallCache {
  const ways = topology.domains.find(({ id }) => id === domain)?.ways ?? 0;
  return { class: 'shared', ways, mask: null, enforcement: 'unenforced' };
}

/** Creates a class member that enforces nothing. `count` accounts for the ways of the function's guarantee, if any. */
export function unenforcedMember(
  request: ClassRequest,
  topology: Pick<Topology, 'domains'>,
  count: (holder: GuaranteeHolder) => void,
): ClassMember {
  const cache = unenforcedCache(request, topology);
  const span = { end: (): CallCache => cache };
  const holder = { request, isClosed: false, lease: null };
  count(holder);
  return {
    enter: null,
    cache,
    leave: () => undefined,
    beginCall: () => span,
    update: async (next) => count(Object.assign(holder, { request: next })),
    close: async () => count(Object.assign(holder, { isClosed: true })),
  };
}
