/**
 * Manages the root group, which contains every thread without a partition, including the shared cache class. Cache
 * ways that leases own are removed from the root group's mask. Later the root group gets its original mask back, minus
 * any ways that other programs hold by then. The original mask and the mask that this node wrote are saved in a note,
 * a file that survives a crash. A mask that differs from the written mask is treated as the operator's choice, even
 * after a remount.
 */
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { readBootId } from '../../base/os/procfs.ts';
import { spanMask } from '../allocation/spans.ts';
import type { DomainState } from '../allocation/types.ts';
import { unownedSpan } from '../classes/plan.ts';
import { type Masks, schemataOf } from '../groups/survey.ts';
import { fullMask } from '../masks.ts';
import type { ResctrlFs } from '../resctrl/port.ts';
import type { ResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { parseSchemata } from '../resctrl/schemata.ts';

/** Stores text that survives a crash of the node but not a reboot. */
export interface RootMaskStore {
  load(): Promise<string | null>;
  /** Replaces the stored text atomically. Passing null deletes the text. */
  save(text: string | null): Promise<void>;
}

export interface RootGroupParts {
  readonly fs: ResctrlFs;
  readonly topology: ResctrlTopology;
  readonly note: RootMaskStore;
}

export interface ExistingGroups {
  /** Whether groups of this node exist. */
  readonly ours: boolean;
  /** Whether another node may have narrowed the root group. */
  readonly hasSiblingNode: boolean;
}

export class RootGroup {
  readonly #parts: RootGroupParts;
  /** The masks that the operator intends the root group to have. */
  #original: Masks;
  /** The root group's masks as they were after this node's last change. */
  #left: Masks;
  #now: Masks;
  /** The text that is currently saved in the `RootMaskStore`. */
  #noted: string | null;

  private constructor(parts: RootGroupParts, original: Masks, now: Masks, noted: string | null) {
    this.#parts = parts;
    this.#original = original;
    this.#left = now;
    this.#now = now;
    this.#noted = noted;
  }

  static async open(
    parts: RootGroupParts,
    now: Masks,
    { ours, hasSiblingNode }: ExistingGroups,
  ): Promise<RootGroup> {
    const noted = await parts.note.load();
    const [original, ...left] = parseSchemata(noted ?? '').map(({ values }) => values);
    const full = fullMask(parts.topology.ways);
    const wanted = [...now].map(([id, mask]): [number, number] => {
      const isNarrowed =
        hasSiblingNode || (left.length === 0 ? ours : left.some((masks) => masks.get(id) === mask));
      return [id, isNarrowed ? (original?.get(id) ?? full) : mask];
    });
    return new RootGroup(parts, new Map(wanted), now, noted);
  }

  original(domain: number): number {
    return this.#original.get(domain) ?? fullMask(this.#parts.topology.ways);
  }

  /** Returns the root group's mask as last read or written, or 0 for an offline domain. */
  mask(domain: number): number {
    return this.#now.get(domain) ?? 0;
  }

  /** Records masks that were read from the kernel. */
  seen(now: Masks): void {
    this.#now = now;
  }

  /**
   * Treats changes that other programs made to the root group's masks as the operator's intended masks. Call this only
   * while no cache ways are allocated.
   */
  adopt(): void {
    const wanted = [...this.#now].filter(([id, mask]) => this.#left.get(id) !== mask);
    this.#original = new Map([...this.#original, ...wanted]);
    this.#left = this.#now;
  }

  /**
   * Sets the root group's masks to exclude the owned ways. Other programs' ways are excluded too, unless the root
   * group has always shared those ways.
   */
  async fit(owned: ReadonlyMap<DomainState, number>): Promise<void> {
    const masks = [...owned]
      .filter(([{ id }, mask]) => mask !== 0 || this.#now.get(id) !== this.original(id))
      .map(
        ([domain, mask]) =>
          [domain.id, spanMask(unownedSpan(domain, this.original(domain.id), mask))] as const,
      );
    const changed = this.#changedBy(masks);
    // Save both the old and the new masks before writing, because a crash may leave either in place.
    if (changed.size > 0) await this.#saveMasks(new Map([...this.#now, ...changed]), this.#now);
    await this.#write(changed);
    if (this.#isWhole(this.#now) || this.#noted === null) await this.#saveMasks(this.#now);
  }

  #isWhole(masks: Masks): boolean {
    return [...masks].every(([id, mask]) => mask === this.original(id));
  }

  #changedBy(masks: Iterable<readonly [number, number]>): Masks {
    return new Map([...masks].filter(([id, mask]) => this.#now.get(id) !== mask));
  }

  async #write(changed: Masks): Promise<void> {
    if (changed.size === 0) return;
    await this.#parts.fs.write('schemata', schemataOf(this.#parts.topology.caches, changed));
    this.#now = new Map([...this.#now, ...changed]);
    this.#left = new Map([...this.#left, ...changed]);
  }

  /**
   * Saves the root group's original masks and the masks that this node wrote (`left`) in schemata format. Deletes the
   * saved text if the written masks equal the original masks.
   */
  async #saveMasks(...left: readonly Masks[]): Promise<void> {
    const isWhole = left.every((masks) => this.#isWhole(masks));
    const text = isWhole
      ? null
      : [this.#original, ...left].map((masks) => schemataOf(['L3'], masks)).join('');
    if (text === this.#noted) return;
    await this.#parts.note.save(text);
    this.#noted = text;
  }
}

/** Creates a store that uses the file `path`, which is in the node's data directory. */
export function fileMaskStore(path: string): RootMaskStore {
  const boot = `${readBootId()}\n`;
  return {
    async load() {
      try {
        const text = await readFile(path, 'utf8');
        return text.startsWith(boot) ? text.slice(boot.length) : null;
      } catch (error) {
        if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
        throw error;
      }
    },
    async save(text) {
      if (text === null) return rm(path, { force: true });
      // Skip fsync, because it would delay a call and the file is invalid after a reboot anyway.
      await writeFile(`${path}.new`, boot + text, { mode: 0o600 });
      await rename(`${path}.new`, path);
    },
  };
}
