/** A `--batch` file after parsing, whatever its format. */

export interface BatchItem {
  /** The item's parameters as JSON text. */
  readonly parameters: string;
  /** The item's line number in the file, counted from 1. */
  readonly line: number;
}

export interface Batch {
  readonly items: readonly BatchItem[];
  /** Notes for the user about how the file was interpreted, where that is not obvious. */
  readonly notes: readonly string[];
}
