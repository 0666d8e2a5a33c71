/** A `--batch` file after parsing, whatever its format. */

export interface BatchItem {
  /** JSON text. */
  readonly parameters: string;
  /** Counted from 1, as an editor shows it. */
  readonly line: number;
}

export interface Batch {
  readonly items: readonly BatchItem[];
  /** How the file was understood, where that is not obvious. */
  readonly notes: readonly string[];
}
