/** The columns from which `fsched node` and `fsched peers` choose. */
import type { Worker } from '../client/index.ts';
import { nodeHealth } from '../node/api/ui/shared/node-health.ts';
import { formatAge, formatBytes } from './format.ts';
import { SHORTEST_ID } from './ids.ts';
import type { Column } from './table.ts';

const known = <T>(value: T | null, show: (value: T) => string = String): string =>
  value === null ? '?' : show(value);

const COLUMNS = {
  NAME: { value: ({ name }) => name, cut: 'end' },
  ROLE: { value: ({ role }) => role },
  STATE: { value: ({ alive }) => (alive ? 'up' : 'down') },
  HEALTH: { value: nodeHealth },
  SEEN: {
    // A node that is down is shown as seen at least 1 s ago, even if its connection broke just now.
    value: ({ alive, last_heard_seconds: seconds }) =>
      seconds === null ? 'never' : formatAge(Math.max(alive ? 0 : 1000, seconds * 1000)),
  },
  LAG: { value: ({ lag }) => known(lag), align: 'right' },
  RUNS: { value: ({ runs }) => String(runs), align: 'right' },
  CPUS: { value: ({ cpus }) => known(cpus), align: 'right' },
  LOAD: { value: ({ load }) => known(load, (load) => load.toFixed(2)), align: 'right' },
  'FREE MEM': { value: (node) => known(node.free_memory_bytes, formatBytes), align: 'right' },
  'FREE WAYS': { value: (node) => `${known(node.free_ways)}/${known(node.ways)}`, align: 'right' },
  VERSION: { value: ({ version }) => version ?? '?' },
  HOST: { value: ({ host }) => host, cut: 'end' },
  ADDRESS: { value: ({ addresses, host }) => addresses[0] ?? host, cut: 'end' },
  'PEER ID': { value: ({ id }) => id, cut: 'middle', minWidth: SHORTEST_ID.node + 1 },
} as const satisfies Record<string, Omit<Column<Worker>, 'title'>>;

export type Title = keyof typeof COLUMNS;

export const ALL_TITLES = Object.keys(COLUMNS) as readonly Title[];

export const nodeColumns = (titles: readonly Title[]): readonly Column<Worker>[] =>
  titles.map((title) => ({ title, ...COLUMNS[title] }));
