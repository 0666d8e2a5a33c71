/** The change counters that nodes gossip, and the committed feature level. */
import type { TableVersions } from '../../../protocols/schema/capacity.ts';
import { BASE_LEVEL } from '../../../protocols/schema/features.ts';
import { hasFeature, type ReplayedFeature } from './levels.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

const NO_CHANGES: TableVersions = { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 };

export class VersionTable implements Table {
  readonly rowTypes = ['versions', 'feature-level'] as const;
  readonly counters = { ...NO_CHANGES };
  featureLevel = BASE_LEVEL;
  /** The feature level at which the cluster was created, which selects defaults. Levels below 4 did not record it. */
  foundedLevel: number | undefined;

  supports(feature: ReplayedFeature): boolean {
    return hasFeature(this.featureLevel, feature);
  }

  /**
   * Returns the snapshot rows for the feature level. There are none at level 1, where snapshots and fingerprints must
   * equal those of releases that predate feature levels.
   */
  levelRows(): RowOf<'feature-level'>[] {
    const { featureLevel: level, foundedLevel } = this;
    return level > BASE_LEVEL
      ? [{ type: 'feature-level', level, ...(foundedLevel && { foundedLevel }) }]
      : [];
  }

  rows(): RowOf<'versions' | 'feature-level'>[] {
    return [{ type: 'versions', versions: { ...this.counters } }, ...this.levelRows()];
  }

  restore(row: RowOf<'versions' | 'feature-level'>): void {
    if (row.type === 'versions') Object.assign(this.counters, row.versions);
    else [this.featureLevel, this.foundedLevel] = [row.level, row.foundedLevel];
  }

  clear(): void {
    Object.assign(this.counters, NO_CHANGES);
    this.featureLevel = BASE_LEVEL;
    this.foundedLevel = undefined;
  }
}
