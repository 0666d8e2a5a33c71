/** The lines of a `schemata` or `size` file as data (kernel documentation, filesystems/resctrl.rst). */
import { formatMask } from '../masks.ts';

export interface SchemataLine {
  /** `L3`, `L3DATA`, `L3CODE`, `L2`, `MB`, or a resource that a future kernel adds. */
  readonly resource: string;
  /** By domain id, in file order: capacity masks, percentages or bandwidths. */
  readonly values: ReadonlyMap<number, number>;
}

/** Masks are hexadecimal. Bandwidths (`MB`, `SMBA`) and Arm's percentages (`L3_MAX`, `L3_MIN`) are decimal. */
const isMask = (resource: string): boolean => /^L\d(CODE|DATA)?$/.test(resource);

/** Returns the lines of a `schemata` file that are masks of the level-3 cache: one, or two with CDP. */
export const parseL3Masks = (text: string): SchemataLine[] =>
  parseSchemata(text).filter(({ resource }) => isMask(resource) && resource.startsWith('L3'));

/**
 * Parses a `schemata` file, and never fails. Skips non-numeric values, such as `L3:uninitialized` in a group that is
 * being pseudo-locked.
 */
export function parseSchemata(text: string): SchemataLine[] {
  return parseLines(text, (resource) => (isMask(resource) ? 16 : 10));
}

/** Parses a `size` file, which gives the size of each domain's mask in bytes. All values are decimal. */
export function parseSizes(text: string): SchemataLine[] {
  return parseLines(text, () => 10);
}

/** Formats a write to `schemata`. Every line ends with a newline, including the last. */
export function formatSchemata(lines: readonly SchemataLine[]): string {
  return lines
    .map(({ resource, values }) => {
      const format = isMask(resource) ? formatMask : String;
      const fields = [...values].map(([domain, value]) => `${domain}=${format(value)}`);
      return `${resource}:${fields.join(';')}\n`;
    })
    .join('');
}

function parseLines(text: string, baseOf: (resource: string) => 10 | 16): SchemataLine[] {
  return text.split('\n').flatMap((line) => {
    const colon = line.indexOf(':');
    if (colon < 0) return [];
    const resource = line.slice(0, colon).trim();
    const values = new Map<number, number>();
    for (const field of line.slice(colon + 1).split(';')) {
      const match = /^\s*(\d+)\s*=\s*([0-9a-f]+)\s*$/i.exec(field);
      const value = Number.parseInt(match?.[2] ?? '', baseOf(resource));
      if (match !== null && !Number.isNaN(value)) values.set(Number(match[1]), value);
    }
    return [{ resource, values }];
  });
}
