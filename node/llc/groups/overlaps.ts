/** Tracks other programs' groups that can fill this node's partitions, which are then not isolated. */
import type { Logger } from '../../base/lib/ports.ts';
import { allocatableMask } from '../allocation/domain.ts';
import type { DomainState } from '../allocation/types.ts';
import { intersect } from '../masks.ts';
import type { GroupNames } from './group-names.ts';
import type { Survey } from './survey.ts';

interface Dependencies {
  readonly names: GroupNames;
  readonly logger: Logger;
}

export class Overlaps {
  readonly #deps: Dependencies;
  #groups: Survey['overlapping'] = new Map();
  #warnedOf = new Set<string>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Adopts a survey. Warns of a group once, however often its threads come and go. */
  update({ foreign, overlapping }: Survey, domains: readonly DomainState[]): void {
    const { names, logger } = this.#deps;
    this.#groups = overlapping;
    this.#warnedOf = this.#warnedOf.intersection(new Set(foreign));
    for (const [group, masks] of overlapping) {
      const overlaps = domains.some(
        (each) => intersect(allocatableMask(each), masks.get(each.id) ?? 0) !== 0,
      );
      // Another fsched node narrows its groups by itself.
      if (!overlaps || this.#warnedOf.has(group) || names.hasSiblingNode([group])) continue;
      this.#warnedOf.add(group);
      logger.warn(
        { group },
        "another program's resctrl group can fill this node's partitions; narrow its mask",
      );
    }
  }

  /** The name of a group that can fill some of these ways, or null. */
  groupIn(domain: number, mask: number): string | null {
    for (const [name, masks] of this.#groups) if (intersect(mask, masks.get(domain) ?? 0) !== 0) return name;
    return null;
  }
}
