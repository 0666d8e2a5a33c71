/** Draws last-level caches with one cell per way, the highest first as in the kernel's `bit_usage`. */
import type { Domain, Worker } from '../client/index.ts';
import { hasWay, wayOwners } from '../node/api/ui/shared/way-owners.ts';
import type { Hold } from '../protocols/schema/capacity.ts';
import { printable } from '../protocols/schema/text.ts';
import { displayWidth } from './display-width.ts';
import { formatBytes, plural } from './format.ts';
import { TABLE_WIDTH, truncate } from './table.ts';

export type DrawnNode = Pick<Worker, 'name' | 'alive' | 'enforcement' | 'llc' | 'instances'>;
type DrawnRun = Domain['runs'][number];

/** A node that is down shows no domains, because its last report is outdated. */
const domainsOf = ({ alive, llc }: DrawnNode): readonly Domain[] => (alive ? llc : []);

/**
 * Letters that identify runs. R and S are omitted, because the legend uses them. A run is drawn in upper case if its
 * cache ways are enforced, and in lower case if they are allocated but not enforced.
 */
const LETTERS = 'ABCDEFGHIJKLMNOPQTUVWXYZ';
const FREE = '·';
const RESERVE = 'R';
const POOL = 'S';
const FOREIGN = '#';
const IO = '^';
const NAME_WIDTH = 22;

const MEANINGS: readonly (readonly [string, string])[] = [
  [RESERVE, 'reserve'],
  [POOL, 'shared pool'],
  [FOREIGN, 'other programs'],
  [IO, 'shared with I/O'],
  [FREE, 'free'],
];

/** ANSI colours that are readable on dark and light backgrounds. */
const COLOURS = [36, 33, 35, 32, 34, 31, 96, 95];

/** One cache way in a drawing. `run` is set if the cache way belongs to a single run. */
interface Cell {
  readonly glyph: string;
  readonly run?: number;
}

interface Style {
  readonly colour: boolean;
  /** The width in columns, not counting colour codes. @default TABLE_WIDTH */
  readonly width?: number;
}

/** Returns lines that fit the width, with the legend last. */
export function drawWays(
  nodes: readonly DrawnNode[],
  { colour, width = TABLE_WIDTH }: Style,
): readonly string[] {
  const numbers = new Map<string, number>();
  const style = { colour, width };
  const lines = nodes.flatMap((node) => {
    const name = truncate(printable(node.name), NAME_WIDTH, 'end');
    const label = `${name}${' '.repeat(NAME_WIDTH - displayWidth(name))}`;
    if (!node.alive) return [`${label} down`];
    if (node.llc.length === 0) return [`${label} no cache information yet`];
    return node.llc.flatMap((domain, index) => {
      const start = `${index === 0 ? label : ' '.repeat(NAME_WIDTH)} LLC ${String(domain.id).padEnd(3)}`;
      return drawDomain(start, domain, numbers, style);
    });
  });
  const drawn = lines.map((line) => line.slice(NAME_WIDTH)).join('');
  return [...lines, ...legend(nodes, numbers, drawn, style), ...unenforcedNotes(nodes, width)];
}

function drawDomain(
  label: string,
  domain: Domain,
  numbers: Map<string, number>,
  { colour, width }: Required<Style>,
): readonly string[] {
  const cells = cellsOf(domain, numbers).reverse();
  const io = Array.from({ length: domain.ways }, (_, way) => (hasWay(domain.masks.io, way) ? IO : ' '));
  io.reverse();
  const fact = ` ${domain.free_ways}/${domain.ways} free × ${formatBytes(domain.way_bytes)}`;
  const room = width - displayWidth(label) - displayWidth(fact) - 3;
  const indent = ' '.repeat(displayWidth(label));
  const lines: string[] = [];
  for (let from = 0; from < cells.length; from += room) {
    const bar = cells.slice(from, from + room).map((cell) => paint(cell, colour));
    lines.push(`${from === 0 ? label : indent} [${bar.join('')}]${from === 0 ? fact : ''}`);
    const below = io
      .slice(from, from + room)
      .join('')
      .trimEnd();
    if (below !== '') lines.push(`${indent}  ${below}`);
  }
  return lines;
}

/**
 * Draws one cache on one line, the highest cache way first. `numbers` maps each run to the index of its letter, and
 * new runs are added to it.
 */
export const drawBar = (domain: Domain, numbers: Map<string, number>, colour: boolean): string =>
  cellsOf(domain, numbers)
    .reverse()
    .map((cell) => paint(cell, colour))
    .join('');

export const letterOf = (number: number): string => LETTERS[number % LETTERS.length] ?? '?';

const GLYPHS = { free: FREE, reserve: RESERVE, pool: POOL, foreign: FOREIGN } as const;

/** Returns one cell for each cache way, starting with way 0. */
function cellsOf(domain: Domain, numbers: Map<string, number>): Cell[] {
  for (const { run_id: runId, hold } of domain.runs)
    if (hold !== 'pool' && !numbers.has(runId)) numbers.set(runId, numbers.size);
  return wayOwners(domain).map((owner) =>
    owner.kind === 'run' ? runCell(numbers.get(owner.runId) ?? 0, owner.hold) : { glyph: GLYPHS[owner.kind] },
  );
}

function runCell(number: number, hold: Hold): Cell {
  const letter = letterOf(number);
  return { glyph: hold === 'counted' ? letter.toLowerCase() : letter, run: number };
}

function paint({ glyph, run }: Cell, colour: boolean): string {
  return colour && run !== undefined ? `\u001b[${COLOURS[run % COLOURS.length]}m${glyph}\u001b[0m` : glyph;
}

function legend(
  nodes: readonly DrawnNode[],
  numbers: ReadonlyMap<string, number>,
  drawn: string,
  { colour, width }: Required<Style>,
): readonly string[] {
  const domains = nodes.flatMap(domainsOf);
  const limits = new Set(domains.map((domain) => domain.pool_bandwidth_percent));
  const limit = [...limits].filter((percent) => percent !== null).join(' or ');
  const seen = MEANINGS.filter(([glyph]) => drawn.includes(glyph)).map(([glyph, meaning]) =>
    glyph === POOL && limit !== '' ? `${glyph} ${meaning} (${limit} % bandwidth)` : `${glyph} ${meaning}`,
  );
  const runs = domains.flatMap((domain) => domain.runs);
  const instanceIds = new Set(nodes.flatMap(({ instances = [] }) => instances.map(({ id }) => id)));
  const lines = runs.map((run) => {
    const number = numbers.get(run.run_id);
    const cell = number === undefined ? { glyph: POOL } : runCell(number, run.hold);
    const facts = `${instanceIds.has(run.run_id) ? 'instance, ' : ''}${describeRun(run)}`;
    return `${paint(cell, colour)} ${truncate(printable(run.run_id), width - facts.length - 4, 'middle')}: ${facts}`;
  });
  return [[...seen, ...(runs.length === 0 ? ['no runs'] : [])].join('   '), ...lines];
}

function describeRun({ hold, ways, mask, occupancy_bytes: occupancyBytes }: DrawnRun): string {
  const spare = mask === null ? 0 : countBits(mask) - ways;
  const held: Record<Hold, string> = {
    partition: plural(ways, 'way') + (spare > 0 ? ` and ${spare} spare` : ''),
    pool: `in the shared pool (${plural(ways, 'way')})`,
    counted: `${plural(ways, 'way')} accounted`,
  };
  const filled = occupancyBytes === null ? '' : `, ${formatBytes(occupancyBytes)} occupied`;
  return held[hold] + filled;
}

function countBits(mask: number): number {
  return Array.from({ length: 32 }, (_, way) => way).filter((way) => hasWay(mask, way)).length;
}

/** Lists the nodes whose cache partitions are not enforced. */
function unenforcedNotes(nodes: readonly DrawnNode[], width: number): readonly string[] {
  const reasons = [
    ['emulated', 'emulated, so ways are not enforced'],
    ['unenforced', 'no cache allocation, ways are only accounted'],
  ] as const;
  return reasons.flatMap(([enforcement, reason]) => {
    const names = nodes.filter((node) => node.enforcement === enforcement && domainsOf(node).length > 0);
    if (names.length === 0) return [];
    const list = printable(names.map(({ name }) => name).join(', '));
    return [`${truncate(list, width - reason.length - 2, 'end')}: ${reason}`];
  });
}
