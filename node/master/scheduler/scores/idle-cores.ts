/**
 * Prefers a domain with an idle core to a domain where only SMT siblings of busy cores are free. Within a domain, the
 * kernel already prefers idle cores.
 */
import { reservedCpus } from '../../../cluster/state/cpus.ts';
import type { Score } from '../types.ts';

export const idleCores: Score = {
  kind: 'exact',
  code: 'smt-sibling',
  text: 'had only SMT siblings of busy cores free',
  create: ({ offers, resources }) => ({
    prepare: (demand) => {
      const { smt, idleCore } = offers().counts;
      // Skip a demand with `spread`, because this exact score would outweigh the spreading that the caller requested.
      if (smt === 0 || idleCore === 0 || demand.spread) return null;
      return (domain) => {
        const siblings = domain.cpus - (domain.cores ?? domain.cpus);
        return resources.freeCpus(domain) - siblings >= reservedCpus(demand) ? 0 : 1;
      };
    },
  }),
};
