/** Describes what is missing from the logs or statistics that one node has for a function. */

interface Gap {
  readonly node: string;
  readonly reason: 'dropped' | 'deleted' | 'damaged' | 'unread';
  readonly at: string | null;
  readonly count: number | null;
}

export function describeGap({ node, reason, at, count }: Gap, what: 'logs' | 'statistics'): string {
  switch (reason) {
    case 'dropped':
      return `node ${node} dropped ${count} of its records of these ${what}, the last at ${at}: its disk was full or too slow`;
    case 'deleted':
      return `node ${node} has deleted its ${what} up to ${at}; to keep more, raise --keep-logs-for or --keep-logs-bytes`;
    case 'damaged':
      return `node ${node} lost some of its ${what} from before ${at} in a crash or to a disk fault`;
    case 'unread':
      return `node ${node} had no time to read its ${what} before ${at}; ask for a shorter range`;
  }
}
