/** Renders the direct call statistics in `fsched top`. Pure. */
import type { CallOverview } from '../../client/index.ts';
import {
  describeGuarantee,
  describeRejections,
  type FunctionCalls,
  formatMask,
  formatRate,
} from '../../node/api/ui/shared/call-text.ts';
import { DEFAULT_TENANT } from '../../protocols/schema/tenant.ts';
import { printable } from '../../protocols/schema/text.ts';
import { plural } from '../format.ts';
import { type Column, formatTable, truncate } from '../table.ts';

type Held = FunctionCalls['cache'][number];

const labelOf = ({ tenant, name }: FunctionCalls): string =>
  tenant === DEFAULT_TENANT ? name : `${tenant}/${name}`;

/** Shows a value if it is the same on all of a function's nodes, and otherwise "mixed". */
const common =
  (read: (held: Held) => string) =>
  ({ cache }: FunctionCalls): string => {
    const [first = '-', ...others] = new Set(cache.map(read));
    return others.length === 0 ? first : 'mixed';
  };

const CACHE: readonly Column<Held>[] = [
  { title: 'CLASS', value: (held) => held.class },
  { title: 'WAYS', value: ({ ways }) => String(ways), align: 'right' },
  { title: 'MASK', value: ({ mask }) => formatMask(mask), align: 'right' },
  { title: 'ENFORCEMENT', value: ({ enforcement }) => enforcement },
];

const COLUMNS: readonly Column<FunctionCalls>[] = [
  { title: 'FUNCTION', value: labelOf, cut: 'middle' },
  { title: 'CALLS/S', value: ({ calls_per_second: rate }) => formatRate(rate), align: 'right' },
  { title: 'ERRORS', value: ({ errors }) => String(errors), align: 'right' },
  { title: 'REJECTED', value: ({ rejected }) => String(rejected), align: 'right' },
  ...CACHE.map((column) => ({ ...column, value: common(column.value) })),
];

/** Returns one summary line, plus extra lines for rejected calls and for nodes whose statistics are missing. */
export function callSummary(overview: CallOverview | null, nowMs: number): readonly string[] {
  if (overview === null) return ['this node did not report calls'];
  const { total, unreachable } = overview;
  const rejections = describeRejections(total, nowMs);
  return [
    `${formatRate(total.calls_per_second)} calls/s   in 15 minutes: ${plural(total.calls, 'call')}, ${plural(total.errors, 'error')}, ${total.rejected} rejected`,
    ...(rejections === null ? [] : [`! ${rejections}`]),
    ...(unreachable.length === 0 ? [] : [`! calls are missing from ${unreachable.join(', ')}`]),
  ];
}

/** Returns the table of functions: a header, at most `rows` rows and a blank line. */
export function callTable(overview: CallOverview | null, width: number, rows: number): readonly string[] {
  const functions = overview?.functions ?? [];
  if (functions.length === 0 || rows < 2) return [];
  const shown = functions.slice(0, functions.length > rows ? rows - 1 : rows);
  const rest = functions.length - shown.length;
  return [
    ...formatTable(shown, COLUMNS, width),
    ...(rest > 0 ? [`… ${rest} more functions: press f`] : []),
    '',
  ];
}

/** Lists every function with its cache ways on each node, and whether its slowdown guarantee was met. */
export function functionsText(overview: CallOverview | null, width: number): readonly string[] {
  const functions = overview?.functions ?? [];
  if (functions.length === 0) return ['no function has recent calls or instances'];
  const held = functions.flatMap((each) => each.cache.map((cache) => ({ ...cache, label: labelOf(each) })));
  const places = formatTable<(typeof held)[number]>(
    held,
    [
      { title: 'FUNCTION', value: ({ label }) => label, cut: 'middle' },
      { title: 'NODE', value: ({ node }) => node, cut: 'end' },
      { title: 'LLC', value: ({ domain }) => String(domain), align: 'right' },
      ...CACHE,
      { title: 'INSTANCES', value: ({ instances }) => String(instances), align: 'right' },
    ],
    width,
  );
  const guarantees = functions.flatMap((each) => {
    const verdict = describeGuarantee(each.guarantee);
    return verdict === null ? [] : truncate(printable(`${labelOf(each)}: ${verdict}`), width, 'end');
  });
  return [
    ...formatTable(functions, COLUMNS, width),
    ...(held.length === 0 ? [] : ['', ...places]),
    ...(guarantees.length === 0 ? [] : ['', ...guarantees]),
  ];
}
