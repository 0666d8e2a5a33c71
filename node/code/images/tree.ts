/**
 * The file system of an image, in memory. Layers are applied in memory and not on disk, so no name or link in a layer
 * can redirect a write to a path outside the root. Pure.
 */
import { ArchiveError, quoted } from '../bundle/member.ts';

export const MAX_ENTRIES = 1_000_000;
/** MAXSYMLINKS of Linux. */
export const MAX_LINK_HOPS = 40;
/** Bounds the time that chains of long links can cost. */
const MAX_STEPS = 100 * MAX_ENTRIES;
const WHITEOUT = '.wh.';
const OPAQUE = '.wh..wh..opq';

/**
 * One entry of a layer. `path` contains no `..`. A `special` entry is a device, pipe or socket. It is not created, and
 * only hides an earlier entry at the same path.
 */
export type LayerEntry =
  | { readonly kind: 'directory' | 'special'; readonly path: string }
  | { readonly kind: 'file'; readonly path: string; readonly content: number }
  | { readonly kind: 'symlink' | 'hardlink'; readonly path: string; readonly target: string };

export interface Directory {
  readonly kind: 'directory';
  readonly children: Map<string, TreeNode>;
  /** The last layer that contained this directory or an entry in it. */
  layer: number;
  /** The last layer that removed the lower layers' entries from this directory. */
  clearedBy?: number;
}

export type TreeNode =
  | Directory
  /**
   * `source` identifies the content by a layer number and a file number within that layer. It is null for an empty
   * file.
   */
  | { readonly kind: 'file'; readonly layer: number; readonly source: readonly [number, number] | null }
  | { readonly kind: 'symlink'; readonly layer: number; readonly target: string };

export const partsOf = (path: string): string[] =>
  path.split('/').filter((part) => part !== '' && part !== '.');

export class ImageTree {
  readonly root: Directory = { kind: 'directory', children: new Map(), layer: 0 };
  #layer = -1;
  #entries = 0;
  #steps = 0;

  applyLayer(entries: Iterable<LayerEntry>): void {
    this.#layer++;
    for (const entry of entries) this.#apply(entry);
  }

  /** Creates the directory if it is missing, following links. */
  makeDirectory(path: string): void {
    this.#walk(partsOf(path), true);
  }

  /**
   * Makes `path` a directory or file, and removes all symbolic links among its parent directories. The launcher mounts
   * onto this path with the daemon's privileges, so the image must not control where the path leads.
   */
  makeMountPoint(path: string, kind: 'directory' | 'file'): void {
    const parts = partsOf(path);
    let parent = this.root;
    for (const [index, name] of parts.entries()) {
      const found = this.#walk(parts.slice(0, index + 1), false);
      if (kind === 'file' && index === parts.length - 1) {
        const source = found?.node.kind === 'file' ? found.node.source : null;
        return void this.#put(parent, name, { kind, layer: this.#layer, source });
      }
      const isLink = parent.children.get(name)?.kind === 'symlink';
      // When a link to a directory is replaced, the entries of that directory must stay reachable.
      const kept = isLink && found?.node.kind === 'directory' ? [...found.node.children.keys()] : [];
      parent = this.#directory(parent, name);
      for (const child of kept) {
        const target = ['', ...(found?.path ?? []), child].join('/');
        this.#put(parent, child, { kind: 'symlink', layer: this.#layer, target });
      }
    }
  }

  #apply(entry: LayerEntry): void {
    const layer = this.#layer;
    const parts = partsOf(entry.path);
    const name = parts.pop();
    if (name === undefined) return;
    const parent = this.#walk(parts, true)?.node;
    if (parent?.kind !== 'directory')
      throw new ArchiveError(`${quoted(entry.path)} is behind a loop of links`);
    if (name === OPAQUE) this.#clear(parent);
    else if (name.startsWith(WHITEOUT)) this.#hide(parent, name.slice(WHITEOUT.length));
    else if (entry.kind === 'directory') this.#directory(parent, name);
    else if (entry.kind === 'file')
      this.#put(parent, name, { kind: 'file', layer, source: [layer, entry.content] });
    else if (entry.kind === 'symlink')
      this.#put(parent, name, { kind: 'symlink', layer, target: entry.target });
    else if (entry.kind === 'hardlink') this.#put(parent, name, { ...this.#linked(entry), layer });
    else parent.children.delete(name);
  }

  #linked({ path, target }: { readonly path: string; readonly target: string }): TreeNode {
    const parts = partsOf(target);
    const parent = this.#walk(parts.slice(0, -1), false)?.node;
    const node = parent?.kind === 'directory' ? parent.children.get(parts.at(-1) ?? '') : undefined;
    if (node !== undefined && node.kind !== 'directory') return node;
    throw new ArchiveError(`the hard link ${quoted(path)} -> ${quoted(target)} names no file of the image`);
  }

  /** A whiteout removes only what lower layers have added, regardless of its position in its own layer. */
  #hide(parent: Directory, name: string): void {
    const node = parent.children.get(name);
    if (node?.layer !== this.#layer) parent.children.delete(name);
    else if (node.kind === 'directory') this.#clear(node);
  }

  #clear(directory: Directory): void {
    if (directory.clearedBy === this.#layer) return;
    directory.clearedBy = this.#layer;
    for (const name of directory.children.keys()) this.#hide(directory, name);
  }

  /**
   * Resolves a path as the kernel would in the finished root. With `creates`, each missing part becomes a directory.
   */
  #walk(parts: readonly string[], creates: boolean): { node: TreeNode; path: string[] } | null {
    const pending = parts.toReversed();
    const trail: { name: string; directory: Directory }[] = [];
    const path = (): string[] => trail.map(({ name }) => name);
    let hops = 0;
    for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
      if (++this.#steps > MAX_STEPS) throw new ArchiveError('the image has too many links in its paths');
      const parent = trail.at(-1)?.directory ?? this.root;
      const node = parent.children.get(name);
      if (name === '..') trail.pop();
      else if (node?.kind === 'symlink') {
        if (++hops > MAX_LINK_HOPS) return null;
        if (node.target.startsWith('/')) trail.length = 0;
        pending.push(...partsOf(node.target).reverse());
      } else if (creates) trail.push({ name, directory: this.#directory(parent, name) });
      else if (node?.kind === 'directory') trail.push({ name, directory: node });
      else return node !== undefined && pending.length === 0 ? { node, path: [...path(), name] } : null;
    }
    return { node: trail.at(-1)?.directory ?? this.root, path: path() };
  }

  /**
   * Returns the subdirectory `name`. If the entry is missing or is not a directory, a new directory takes its place.
   */
  #directory(parent: Directory, name: string): Directory {
    const found = parent.children.get(name);
    if (found?.kind !== 'directory')
      return this.#put(parent, name, { kind: 'directory', children: new Map(), layer: this.#layer });
    found.layer = this.#layer;
    return found;
  }

  #put<T extends TreeNode>(parent: Directory, name: string, node: T): T {
    if (++this.#entries > MAX_ENTRIES) throw new ArchiveError(`the image has more than ${MAX_ENTRIES} files`);
    parent.children.set(name, node);
    return node;
  }
}
