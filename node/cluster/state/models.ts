/** The table of predictor models: the current version, earlier versions, and the candidates that were dropped. */

import type { BlobRef } from '../../../protocols/schema/files.ts';
import { type DroppedModel, type ModelVersion, SHIPPED_VERSION } from '../../../protocols/schema/model.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

/** The number of versions that can be rolled back to. The weights of older versions are deleted. */
export const KEPT_MODELS = 16;
const KEPT_DROPPED = 16;

export class ModelTable implements Table {
  readonly rowTypes = ['models'] as const;
  #current = SHIPPED_VERSION;
  #last = SHIPPED_VERSION;
  /** Oldest first. */
  #versions: readonly ModelVersion[] = [];
  #dropped: readonly DroppedModel[] = [];

  /** The version that every node should use; 0 is the model that ships with fsched. */
  get current(): number {
    return this.#current;
  }
  /** The retained versions, oldest first. */
  get versions(): readonly ModelVersion[] {
    return this.#versions;
  }
  /** The latest candidates that did not improve the model, oldest first. */
  get dropped(): readonly DroppedModel[] {
    return this.#dropped;
  }

  version(version: number): ModelVersion | undefined {
    return this.#versions.find((known) => known.version === version);
  }

  /** The latest training, whether its candidate was accepted or dropped. */
  lastTraining(): Pick<ModelVersion, 'learned' | 'trainedAtMs'> | null {
    const put = this.#versions.at(-1);
    const dropped = this.#dropped.at(-1);
    if (put === undefined || dropped === undefined) return put ?? dropped ?? null;
    return dropped.trainedAtMs > put.trainedAtMs ? dropped : put;
  }

  /**
   * Adds a model and returns its version number. Returns null unless the model was trained from the current version
   * and compared with it.
   */
  put(model: Omit<ModelVersion, 'version'>): number | null {
    if (model.base !== this.#current) return null;
    const version = this.#last + 1;
    this.#versions = [...this.#versions, { version, ...model }].slice(-KEPT_MODELS);
    this.#last = version;
    this.#current = version;
    return version;
  }

  drop(model: DroppedModel): void {
    this.#dropped = [...this.#dropped, model].slice(-KEPT_DROPPED);
  }

  /** Makes a version current. Returns false if the version is unknown or no longer retained. */
  select(version: number): boolean {
    if (version !== SHIPPED_VERSION && !this.version(version)) return false;
    this.#current = version;
    return true;
  }

  rows(): RowOf<'models'>[] {
    const { current, versions, dropped } = this;
    return [{ type: 'models', current, last: this.#last, versions, dropped }];
  }

  restore({ current, last, versions, dropped }: RowOf<'models'>): void {
    this.#current = current;
    this.#last = last;
    this.#versions = versions;
    this.#dropped = dropped;
  }

  blobs(): Iterable<BlobRef> {
    return this.#versions;
  }

  clear(): void {
    this.#current = this.#last = SHIPPED_VERSION;
    this.#versions = [];
    this.#dropped = [];
  }

  toJSON(): unknown {
    return [this.#current, this.#last, this.#versions, this.#dropped];
  }
}
