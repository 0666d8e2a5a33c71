/**
 * The group of everything that isn't ours. While we hold ways of a domain it keeps to the reserve; then it gets back
 * what it had, but for ways that others hold by then. What it had, and what we made of it, are noted where they outlive
 * a crash: a mask that isn't as we left it is what root's owner wants, in a new mount too.
 */
import { readFile, rm } from 'node:fs/promises';
import { writeDurably } from '../../os/durable-file.ts';
import { readBootId } from '../../os/procfs.ts';
import { type Span, spanMask, spansOf } from '../allocation/spans.ts';
import type { DomainState } from '../allocation/types.ts';
import { fullMask, without } from '../masks.ts';
import type { ResctrlFs } from '../resctrl/port.ts';
import type { ResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { parseSchemata } from '../resctrl/schemata.ts';
import { type Masks, schemataOf } from './survey.ts';

/** Keeps a text over a crash of the node, and forgets it when the machine boots. */
export interface RootNote {
  load(): Promise<string | null>;
  /** Durable when it resolves; null forgets. */
  save(text: string | null): Promise<void>;
}

interface RootGroupParts {
  readonly fs: ResctrlFs;
  readonly topology: ResctrlTopology;
  readonly note: RootNote;
}

export interface EarlierLives {
  /** Whether there are groups of this node. */
  readonly ours: boolean;
  /** Whether another node may have narrowed root. */
  readonly kin: boolean;
}

export class RootGroup {
  readonly #parts: RootGroupParts;
  /** What its owner wants it to have. */
  #original: Masks;
  /** As we left it. */
  #left: Masks;
  #now: Masks;
  /** What the note says. */
  #noted: string | null;

  private constructor(parts: RootGroupParts, original: Masks, now: Masks, noted: string | null) {
    this.#parts = parts;
    this.#original = original;
    this.#left = now;
    this.#now = now;
    this.#noted = noted;
  }

  static async open(parts: RootGroupParts, now: Masks, { ours, kin }: EarlierLives): Promise<RootGroup> {
    const noted = await parts.note.load();
    const [original, left] = parseSchemata(noted ?? '').map(({ values }) => values);
    const full = fullMask(parts.topology.ways);
    const wanted = [...now].map(([id, mask]): [number, number] => {
      const isNarrowed = kin || (left === undefined ? ours : left.get(id) === mask);
      return [id, isNarrowed ? (original?.get(id) ?? full) : mask];
    });
    return new RootGroup(parts, new Map(wanted), now, noted);
  }

  original(domain: number): number {
    return this.#original.get(domain) ?? fullMask(this.#parts.topology.ways);
  }

  /** Takes over what was read. */
  seen(now: Masks): void {
    this.#now = now;
  }

  /** Nothing is lent: what root has now, and not from us, is what somebody wants it to have. */
  adopt(): void {
    const wanted = [...this.#now].filter(([id, mask]) => this.#left.get(id) !== mask);
    this.#original = new Map([...this.#original, ...wanted]);
    this.#left = this.#now;
  }

  /** Before ways are lent: keeps to the reserve where `domains` hold any. */
  async shrink(domains: readonly DomainState[]): Promise<void> {
    const masks = domains.filter(isBusy).map(({ id, reserve }) => [id, spanMask(reserve)] as const);
    const changed = this.#changedBy(masks);
    // The note comes first: it must know of whatever we leave.
    if (changed.size > 0) await this.#keepNote(new Map([...this.#now, ...changed]));
    await this.#write(changed);
  }

  /** After ways were given back. Ways that others hold are left to them, unless root shared them all the time. */
  async grow(domains: readonly DomainState[]): Promise<void> {
    const narrowed = domains.filter(
      (domain) => !isBusy(domain) && this.#now.get(domain.id) !== this.original(domain.id),
    );
    const masks = narrowed.map(({ id, reserve, foreignMask }) => {
      const open = without(this.original(id), foreignMask);
      return [id, spanMask(longest(open) ?? reserve)] as const;
    });
    await this.#write(this.#changedBy(masks));
    await this.#keepNote(this.#now);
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

  /** In the kernel's own notation: what root had, and what we leave it. None is needed where these are the same. */
  async #keepNote(left: Masks): Promise<void> {
    const isWhole = [...left].every(([id, mask]) => mask === this.original(id));
    const text = isWhole ? null : schemataOf(['L3'], this.#original) + schemataOf(['L3'], left);
    if (text === this.#noted) return;
    await this.#parts.note.save(text);
    this.#noted = text;
  }
}

function isBusy({ partitions, pool }: DomainState): boolean {
  return partitions.length > 0 || pool !== null;
}

/** @param path of a file in the data directory of the node */
export function fileNote(path: string): RootNote {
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
      await writeDurably(path, boot + text);
    },
  };
}

function longest(mask: number): Span | null {
  return spansOf(mask).toSorted((a, b) => b.count - a.count || b.start - a.start)[0] ?? null;
}
