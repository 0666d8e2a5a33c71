/** Renders the screen of `fsched top` as lines. Pure. */
import type { Run, RunDetail, Worker } from '../../client/index.ts';
import { isTerminal } from '../../protocols/schema/run.ts';
import { printable } from '../../protocols/schema/text.ts';
import { describeRun } from '../commands/runs.ts';
import { TENANT_COLUMNS } from '../commands/tenants.ts';
import { displayWidth } from '../display-width.ts';
import { formatAge, plural } from '../format.ts';
import { type Column, formatPairs, formatTable, truncate } from '../table.ts';
import { drawBar, letterOf } from '../ways.ts';
import { callSummary, callTable, functionsText } from './calls.ts';
import { KEYS, type Listed, selectedOf, type View } from './keys.ts';
import type { Picture } from './picture.ts';

export interface Scene {
  readonly picture: Picture;
  readonly view: View;
  /** The details of the selected run, or null until they have been fetched. */
  readonly run: RunDetail | null;
  /** A status message, for example that the node is unreachable. */
  readonly notice: string | null;
  readonly nowMs: number;
}

export interface Size {
  readonly width: number;
  /** Null means unlimited height. */
  readonly height: number | null;
  readonly colour: boolean;
}

export interface Frame extends Listed {
  readonly lines: readonly string[];
  /** The index of the cursor's line, or null if there is no cursor. */
  readonly marked: number | null;
}

const MAX_RUN_ROWS = 20;
const MAX_FUNCTION_ROWS = 20;
/** The fraction of the screen's height that the function table may use. */
const FUNCTIONS_SHARE = 0.2;
const MAX_TENANT_ROWS = 3;
/** The minimum height of the run list, including its header. */
const MIN_RUN_ROWS = 5;
const HINT = 'q quit  ↑↓ move  Enter details  / filter  c cancel  f functions  ? help';

export function drawFrame(scene: Scene, size: Size): Frame {
  const { picture, view } = scene;
  const runs = picture.runs.filter((run) => passes(run, view.filter, picture));
  const ids = runs.map((run) => run.run_id);
  const active = new Set(runs.filter((run) => !isTerminal(run)).map((run) => run.run_id));
  const head = headOf(scene, size).slice(0, Math.max(1, (size.height ?? Number.POSITIVE_INFINITY) - 2));
  const foot = size.height === null ? [] : [footOf(scene, size)];
  const availableLines = size.height === null ? null : Math.max(1, size.height - head.length - foot.length);
  const base = { ids, active, page: availableLines ?? ids.length, below: 0, marked: null };
  if (view.screen !== 'list') {
    const text = textOf(scene, size);
    const below = Math.max(0, text.length - (availableLines ?? text.length));
    const shown = text.slice(Math.min(view.scrolled, below)).slice(0, availableLines ?? text.length);
    return { ...base, below, lines: [...head, ...fill(shown, availableLines), ...foot] };
  }
  const letters = new Map<string, number>();
  const tenants = tenantsOf(picture, size);
  const forFunctions =
    availableLines === null ? MAX_FUNCTION_ROWS : Math.round(availableLines * FUNCTIONS_SHARE);
  const functions = callTable(picture.calls, size.width, forFunctions);
  const forRuns = Math.min(MIN_RUN_ROWS, runs.length + 1);
  const forNodes =
    availableLines === null ? null : availableLines - functions.length - tenants.length - forRuns;
  const above = [...functions, ...nodesOf(scene, size, forNodes, letters), ...tenants];
  const rows = availableLines === null ? MAX_RUN_ROWS : Math.max(1, availableLines - above.length - 1);
  const at = ids.indexOf(selectedOf(view, ids) ?? '');
  const from = Math.max(0, Math.min(at - Math.floor(rows / 2), runs.length - rows));
  const shown = runs.slice(from, from + rows);
  const table = formatTable(shown, runColumns(scene, letters), size.width);
  const line = above.length + 1 + at - from;
  const marked = availableLines === null || at === -1 || line >= availableLines ? null : head.length + line;
  const body = [...above, ...(runs.length === 0 ? [noRuns(view)] : table)];
  return { ...base, page: rows, marked, lines: [...head, ...fill(body, availableLines), ...foot] };
}

const noRuns = ({ filter }: View): string =>
  filter === '' ? 'no runs: "fsched run TASK SIZE" starts one' : 'no run matches the filter; Esc clears it';

/** Pads or cuts to the exact height, so that the footer stays in place. */
const fill = (lines: readonly string[], availableLines: number | null): readonly string[] =>
  availableLines === null ? lines : Array.from({ length: availableLines }, (_, index) => lines[index] ?? '');

const nameOf = ({ cluster }: Picture, id: string | null): string =>
  id === null ? '' : (cluster.members.find((member) => member.id === id)?.name ?? `…${id.slice(-6)}`);

function passes(run: Run, filter: string, picture: Picture): boolean {
  const text = [run.run_id, run.function_name, run.state, nameOf(picture, run.node), run.tenant]
    .join(' ')
    .toLowerCase();
  return filter
    .toLowerCase()
    .split(' ')
    .every((word) => text.includes(word));
}

function headOf({ picture, notice, nowMs }: Scene, { width }: Size): readonly string[] {
  const { cluster } = picture;
  const up = cluster.members.filter(({ alive }) => alive).length;
  const master = cluster.master === null ? 'no master' : `${nameOf(picture, cluster.master)} is master`;
  const facts = [
    `${master} (term ${cluster.term})`,
    `${up} of ${plural(cluster.members.length, 'node')} up`,
    `${cluster.running} running`,
    `${cluster.queued} queued`,
  ];
  const [reason = 'healthy', ...more] = cluster.health.reasons;
  const health = more.length === 0 ? reason : `${reason} (and ${more.length} more: fsched status)`;
  return [facts.join('   '), notice ?? health, ...callSummary(picture.calls, nowMs), ''].map((line) =>
    truncate(printable(line), width, 'end'),
  );
}

function footOf({ view }: Scene, { width }: Size): string {
  const text =
    view.pendingCancel !== null
      ? `cancel run ${view.pendingCancel}? y or n`
      : view.isTyping
        ? `/${view.filter}▏ Enter applies, Esc clears`
        : view.filter === ''
          ? HINT
          : `/${view.filter}   ${HINT}`;
  return truncate(printable(text), width, 'end');
}

function textOf(scene: Scene, { width }: Size): readonly string[] {
  if (scene.view.screen === 'functions') return functionsText(scene.picture.calls, width);
  return scene.view.screen === 'help' ? helpText() : runText(scene);
}

const helpText = (): readonly string[] => [
  ...formatPairs(KEYS),
  '',
  'Each cache way shows the letter of its run: upper case if enforced, lower',
  'case if only accounted.  · free   R reserve   S shared pool   # others',
];

const runText = ({ run, view }: Scene): readonly string[] =>
  run === null ? [`run ${view.selected} …`] : describeRun(run).map(printable);

const NODE_COLUMNS: readonly Column<Worker>[] = [
  { title: 'NODE', value: ({ name }) => name, cut: 'end' },
  { title: 'ROLE', value: ({ alive, drained, role }) => (alive ? (drained ? 'drained' : role) : 'down') },
  { title: 'RUNS', value: ({ alive, runs }) => (alive ? String(runs) : ''), align: 'right' },
  {
    title: 'LOAD',
    value: ({ alive, load }) => (alive && load !== null ? load.toFixed(1) : ''),
    align: 'right',
  },
];
const LEFT_WIDTH = 34;

/** Draws one line per node, or several lines if the node's caches do not fit on one. */
function nodesOf(
  { picture }: Scene,
  { width, colour }: Size,
  availableLines: number | null,
  letters: Map<string, number>,
): readonly string[] {
  const { members } = picture.cluster;
  const [titles = '', ...left] = formatTable(members, NODE_COLUMNS, LEFT_WIDTH);
  const indent = Math.max(...[titles, ...left].map(displayWidth)) + 2;
  const pad = (text: string): string => text + ' '.repeat(indent - displayWidth(text));
  const lines = members.flatMap((member, index) =>
    barsOf(member, width - indent, letters, colour).map((bars, row) =>
      `${pad(row === 0 ? (left[index] ?? '') : '')}${bars}`.trimEnd(),
    ),
  );
  // Reserve two lines for the header and the blank line.
  const most = availableLines === null ? lines.length : Math.max(1, availableLines - 2);
  const rest = lines.length - most;
  return [
    `${pad(titles)}CACHE WAYS BY RUN, FREE`,
    ...lines.slice(0, rest > 0 ? most - 1 : most),
    ...(rest > 0 ? [`… ${rest + 1} more lines: see "fsched capacity"`] : []),
    '',
  ];
}

function barsOf(
  { alive, llc }: Worker,
  width: number,
  letters: Map<string, number>,
  colour: boolean,
): readonly string[] {
  const lines: { text: string; width: number }[] = [{ text: '', width: 0 }];
  for (const domain of alive ? llc : []) {
    const fact = ` ${domain.free_ways}/${domain.ways}`;
    const bar = {
      text: `[${drawBar(domain, letters, colour)}]${fact}`,
      width: domain.ways + 2 + fact.length,
    };
    const last = lines.at(-1);
    if (last === undefined || last.width === 0) lines.splice(-1, 1, bar);
    else if (last.width + 2 + bar.width > width) lines.push(bar);
    else lines.splice(-1, 1, { text: `${last.text}  ${bar.text}`, width: last.width + 2 + bar.width });
  }
  return lines.map(({ text }) => text);
}

/** Draws the busiest tenants. Returns no lines unless there are several tenants. */
function tenantsOf({ tenants }: Picture, { width }: Size): readonly string[] {
  if (tenants.length < 2) return [];
  const busiest = tenants.toSorted((left, right) => right.ways - left.ways || right.queued - left.queued);
  return [...formatTable(busiest.slice(0, MAX_TENANT_ROWS), TENANT_COLUMNS, width), ''];
}

const runColumns = (
  { picture, nowMs }: Scene,
  letters: ReadonlyMap<string, number>,
): readonly Column<Run>[] => [
  {
    title: ' ',
    value: ({ run_id: id }) => {
      const number = letters.get(id);
      return number === undefined ? ' ' : letterOf(number);
    },
  },
  { title: 'RUN', value: (run) => run.run_id, cut: 'middle', minWidth: 11 },
  { title: 'FUNCTION', value: (run) => run.function_name ?? run.task_id, cut: 'middle', minWidth: 9 },
  { title: 'STATE', value: (run) => run.state },
  { title: 'SIZE', value: (run) => String(run.input_size), align: 'right' },
  { title: 'WAYS', value: (run) => String(run.ways), align: 'right' },
  { title: 'TRY', value: (run) => String(run.attempts), align: 'right' },
  { title: 'NODE', value: (run) => nameOf(picture, run.node), cut: 'end' },
  {
    title: 'SINCE',
    value: (run) => formatAge(nowMs - Date.parse(run.finished_at ?? run.started_at ?? run.created_at)),
  },
];
