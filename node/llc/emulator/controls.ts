/** The control values of the emulated hardware: a mask or a bandwidth for each resource, domain and CLOSID. */
import { formatMask, fullMask, intersect, lowestRun, popCount, unite, without } from '../masks.ts';
import type { ControlGroup } from './groups.ts';
import type { CompleteMachine, EmulatedDomain } from './machine.ts';

export interface Schema {
  readonly name: string;
  readonly kind: 'cache' | 'bandwidth';
  readonly closids: number;
  /** With CDP, the other resource of the L3DATA and L3CODE pair, which covers the same ways. */
  readonly peer: string | null;
}

const FULL_BANDWIDTH = 100;

/** Returns the machine's resources, in the order of the schemata file. */
export function schemasOf(machine: CompleteMachine, cdp: boolean): Schema[] {
  const closids = cdp ? machine.closids / 2 : machine.closids;
  const cache = (name: string, peer: string | null): Schema => ({ name, kind: 'cache', closids, peer });
  const bandwidth: Schema[] =
    machine.mba === null ? [] : [{ name: 'MB', kind: 'bandwidth', closids: machine.mba.closids, peer: null }];
  const caches = cdp ? [cache('L3DATA', 'L3CODE'), cache('L3CODE', 'L3DATA')] : [cache('L3', null)];
  return [...bandwidth, ...caches];
}

export class Controls {
  readonly schemas: readonly Schema[];
  readonly #machine: CompleteMachine;
  readonly #domains: () => readonly EmulatedDomain[];
  /**
   * The control values, keyed by resource, domain and CLOSID. A missing value means all cache ways or full bandwidth.
   */
  readonly #values = new Map<string, number>();

  /** @param domains returns the online domains */
  constructor(machine: CompleteMachine, cdp: boolean, domains: () => readonly EmulatedDomain[]) {
    this.#machine = machine;
    this.#domains = domains;
    this.schemas = schemasOf(machine, cdp);
  }

  get(schema: Pick<Schema, 'name' | 'kind'>, domain: number, closid: number): number {
    return this.#values.get(`${schema.name}:${domain}:${closid}`) ?? this.default(schema);
  }

  set(schema: Schema, domain: number, closid: number, value: number): void {
    this.#values.set(`${schema.name}:${domain}:${closid}`, value);
  }

  /** Returns every value that has been written, with its key. */
  written(): [string, number][] {
    return [...this.#values];
  }

  restore(written: readonly (readonly [string, number])[]): void {
    for (const [key, value] of written) this.#values.set(key, value);
  }

  /** Gives every group all ways and full bandwidth in a domain. */
  reset(domain: number): void {
    for (const key of this.#values.keys()) if (key.split(':')[1] === String(domain)) this.#values.delete(key);
  }

  default(schema: Pick<Schema, 'kind'>): number {
    return schema.kind === 'bandwidth' ? FULL_BANDWIDTH : fullMask(this.#machine.ways);
  }

  /**
   * Whether `mask` overlaps another group's ways or the ways shared with I/O. With `exclusive`, only groups in
   * exclusive mode count. With CDP, the other groups' code and data masks both count, but the group's own masks never
   * do.
   */
  overlaps(
    schema: Schema,
    domain: number,
    mask: number,
    closid: number,
    groups: Iterable<ControlGroup>,
    exclusive: boolean,
  ): boolean {
    if (!exclusive && intersect(mask, this.#machine.shareableBits) !== 0) return true;
    for (const group of groups) {
      if (group.closid === closid || (exclusive && group.mode !== 'exclusive')) continue;
      if (intersect(mask, this.#used(schema, domain, group.closid)) !== 0) return true;
    }
    return false;
  }

  /** A new group's mask: all shareable or unused ways, reduced to the lowest contiguous span on most kernels. */
  newMask(schema: Schema, domain: number, groups: Iterable<ControlGroup>): number {
    let shareable = this.#machine.shareableBits;
    let used = shareable;
    for (const group of groups) {
      const mask = this.#used(schema, domain, group.closid);
      used = unite(used, mask);
      if (group.mode === 'shareable') shareable = unite(shareable, mask);
    }
    const all = unite(shareable, without(fullMask(this.#machine.ways), used));
    const isCut = this.#machine.kernel.cutsNewMasks || !this.#machine.sparseMasks;
    return isCut ? lowestRun(all) : all;
  }

  /** `info/L3/bit_usage`, the highest way first. */
  formatBitUsage(schema: Schema, groups: Iterable<ControlGroup>): string {
    const all = [...groups];
    const fields = this.#domains().map(({ id }) => {
      const maskOf = (mode: ControlGroup['mode']) =>
        all
          .filter((group) => group.mode === mode)
          .reduce((mask, group) => unite(mask, this.get(schema, id, group.closid)), 0);
      const shared = maskOf('shareable');
      const exclusive = maskOf('exclusive');
      let letters = '';
      for (let way = this.#machine.ways - 1; way >= 0; way--) {
        letters += usageOf(2 ** way, this.#machine.shareableBits, shared, exclusive);
      }
      return `${id}=${letters}`;
    });
    return `${fields.join(';')}\n`;
  }

  formatSchemata(closid: number): string {
    // Values are padded to the width of the widest resource's values.
    const widest = Math.max(Math.ceil(this.#machine.ways / 4), this.#machine.mba === null ? 0 : 3);
    const width = this.#machine.kernel.padsValues ? widest : 0;
    return this.#formatLines((schema, domain) => {
      const value = this.get(schema, domain, closid);
      if (schema.kind === 'bandwidth') return String(value).padStart(width);
      return formatMask(value).padStart(width, '0');
    });
  }

  formatSizes(closid: number): string {
    return this.#formatLines((schema, domain) => {
      const value = this.get(schema, domain, closid);
      return String(schema.kind === 'bandwidth' ? value : popCount(value) * this.#machine.wayBytes);
    });
  }

  #formatLines(format: (schema: Schema, domain: number) => string): string {
    // The name of a CDP-capable cache is padded to the width that it has with CDP on.
    const nameWidth = Math.max(
      ...this.schemas.map(({ name }) => name.length + (name === 'L3' && this.#machine.cdpCapable ? 4 : 0)),
    );
    const lines = this.schemas.map((schema) => {
      const fields = this.#domains().map(({ id }) => `${id}=${format(schema, id)}`);
      return `${schema.name.padStart(nameWidth)}:${fields.join(';')}\n`;
    });
    return lines.join('');
  }

  #used(schema: Schema, domain: number, closid: number): number {
    const own = this.get(schema, domain, closid);
    return schema.peer === null
      ? own
      : unite(own, this.get({ ...schema, name: schema.peer }, domain, closid));
  }
}

function usageOf(bit: number, byDevices: number, shared: number, exclusive: number): string {
  const device = intersect(bit, byDevices) !== 0;
  const software = intersect(bit, shared) !== 0;
  if (device) return software ? 'X' : 'H';
  if (software) return 'S';
  return intersect(bit, exclusive) !== 0 ? 'E' : '0';
}
