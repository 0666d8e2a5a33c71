/** Describes what is missing from the logs, requests or statistics that one node has for a function. */

export interface Gap {
  readonly node: string;
  readonly reason: 'dropped' | 'deleted' | 'damaged' | 'unread' | 'sampled';
  readonly at: string | null;
  readonly count: number | null;
}

/** Adds the gaps of a page to those of earlier pages, with one gap for each node and reason. */
export function addGaps(known: Map<string, Gap>, gaps: readonly Gap[]): void {
  for (const gap of gaps) {
    const key = `${gap.node} ${gap.reason}`;
    known.set(key, { ...gap, count: gap.count && gap.count + (known.get(key)?.count ?? 0) });
  }
}

export function describeGap(
  { node, reason, at, count }: Gap,
  what: 'logs' | 'requests' | 'statistics',
): string {
  switch (reason) {
    case 'dropped':
      return `node ${node} dropped ${count} of its records of these ${what}, the last at ${at}: its disk was full or too slow`;
    case 'deleted':
      return `node ${node} has deleted its ${what} up to ${at}; to keep more, raise --keep-logs-for or --keep-logs-bytes`;
    case 'damaged':
      return `node ${node} lost some of its ${what} from before ${at} in a crash or to a disk fault`;
    case 'sampled':
      return `node ${node} left out about ${count} ${what} that may match, the last at ${at}: they were above the rate that it logs`;
    case 'unread':
      return `node ${node} had no time to read its ${what} before ${at}; ask for a shorter range`;
  }
}
