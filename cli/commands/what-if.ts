/** Replays a cluster's past runs through the scheduler with different machines or a different policy. */
import { type Command, Option } from 'commander';
import type { Worker } from '../../client/index.ts';
import type { DomainOffer } from '../../node/master/scheduler/capacity/offers.ts';
import { POLICIES, type Policy, type Replay, replay } from '../../node/master/scheduler/replay.ts';
import { MAX_WAYS } from '../../protocols/schema/fields.ts';
import { MAX_KEPT_RUNS } from '../../protocols/schema/run.ts';
import { mean } from '../../protocols/schema/statistics.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatSeconds, plural } from '../format.ts';
import { pageOfRuns } from '../lookup.ts';
import { show } from '../output.ts';
import { domainsOf, pastOf, rulesOf, waitOf } from '../replay-input.ts';
import { type Column, formatTable, wrap } from '../table.ts';

/** The table shows at most this many tenants. --json includes all tenants. */
const SHOWN_TENANTS = 8;

const MORE = `
Policies:
  first-come   one queue: no tenants, quotas or priorities
  least-ways   each run gets only the ways that it needs
  whole-cache  each run gets a whole LLC domain

Each run keeps its recorded duration, whatever its ways or CPU. The replay
ignores changes in demand, nodes that joined, left or were drained, benchmarks,
failed attempts and daily way-second quotas. Compare SCENARIO with REPLAYED
rather than with RECORDED.`;

export function registerWhatIf(program: Command): void {
  withApiOptions(program.command('what-if'))
    .description('replay finished runs to estimate queue times with other nodes or policies')
    .option('--add-node <waysxcpus>', 'add a node, such as 16x8; repeatable', takeNode)
    .option('--remove-node <name>', 'remove this node; repeatable', takeName)
    .option('--more-ways <n>', 'add N ways to each cache; a negative N removes ways', takeWays)
    .addOption(new Option('--policy <name>', 'use this scheduling policy').choices(Object.keys(POLICIES)))
    .addHelpText('after', MORE)
    .action(whatIf);
}

interface Size {
  readonly ways: number;
  readonly cpus: number;
}

interface WhatIfFlags extends ApiFlags {
  readonly addNode?: readonly Size[];
  readonly removeNode?: readonly string[];
  readonly moreWays?: number;
  readonly policy?: Policy;
}

function takeNode(written: string, before: readonly Size[] = []): readonly Size[] {
  const [, ways = 0, cpus = 0] = (/^(\d{1,3})x(\d{1,4})$/.exec(written) ?? []).map(Number);
  if (ways < 1 || ways > MAX_WAYS || cpus < 1)
    throw new CliError(
      EXIT.USAGE,
      `--add-node: expected WAYSxCPUS, such as 16x8, with 1 to ${MAX_WAYS} ways`,
    );
  return [...before, { ways, cpus }];
}

const takeName = (written: string, before: readonly string[] = []): readonly string[] => [...before, written];

function takeWays(written: string): number {
  if (/^[+-]?\d{1,2}$/.test(written)) return Number(written);
  throw new CliError(EXIT.USAGE, `--more-ways: expected a whole number from -${MAX_WAYS} to ${MAX_WAYS}`);
}

async function whatIf(flags: WhatIfFlags): Promise<void> {
  const client = makeClient(flags);
  const { members } = await client.get('/cluster');
  const { runs } = await pageOfRuns(client, { limit: MAX_KEPT_RUNS });
  const past = runs.toReversed().flatMap(pastOf);
  if (past.length === 0)
    throw new CliError(EXIT.NOT_FOUND, 'no run has finished yet, so there is nothing to replay');
  const now = members.flatMap(domainsOf);
  const then = changed(now, members, flags);
  const rules = await rulesOf(client, members);
  const waited = runs.flatMap(waitOf).sort((left, right) => left - right);
  const byTenant = [...Map.groupBy(runs, ({ tenant }) => tenant)];
  const tenantWaitsMs = new Map(byTenant.map(([tenant, own]) => [tenant, own.flatMap(waitOf)]));
  const answer = {
    runs: past.length,
    recorded: summary({ waitsMs: waited, tenantWaitsMs, unplaced: 0, makespanMs: 0, waysInUse: 0 }),
    replayed: summary(replay(past, now, rules)),
    otherwise: summary(replay(past, then, rules, flags.policy)),
  };
  show(flags, answer, (found) => describe(found, flags));
}

type Summary = ReturnType<typeof summary>;
interface Answer {
  readonly runs: number;
  readonly recorded: Summary;
  readonly replayed: Summary;
  readonly otherwise: Summary;
}

function summary({ waitsMs, tenantWaitsMs, unplaced, makespanMs, waysInUse }: Replay) {
  const at = (share: number): number => (waitsMs[Math.ceil(share * waitsMs.length) - 1] ?? 0) / 1000;
  const meanOf = (ms: readonly number[]): number => (ms.length === 0 ? 0 : mean(ms) / 1000);
  return {
    mean_wait_seconds: meanOf(waitsMs),
    median_wait_seconds: at(0.5),
    p95_wait_seconds: at(0.95),
    longest_wait_seconds: at(1),
    lasts_seconds: makespanMs / 1000,
    ways_in_use: waysInUse,
    never_placed: unplaced,
    tenants: [...tenantWaitsMs].map(([name, ms]) => ({
      name,
      runs: ms.length,
      mean_wait_seconds: meanOf(ms),
    })),
  };
}

type Row = readonly [name: string, value: (summary: Summary) => string, isRecorded: boolean];
const ROWS: readonly Row[] = [
  ['mean wait', (each) => formatSeconds(each.mean_wait_seconds), true],
  ['median wait', (each) => formatSeconds(each.median_wait_seconds), true],
  ['p95 wait', (each) => formatSeconds(each.p95_wait_seconds), true],
  ['maximum wait', (each) => formatSeconds(each.longest_wait_seconds), true],
  ['makespan', (each) => formatSeconds(each.lasts_seconds), false],
  ['ways in use', (each) => `${Math.round(100 * each.ways_in_use)} %`, false],
  ['unschedulable', (each) => String(each.never_placed), false],
];

/** Rows for the busiest tenants, because a policy that is neutral overall can still hurt one tenant. */
function tenantRows({ tenants }: Summary): readonly Row[] {
  if (tenants.length < 2) return [];
  const busiest = tenants.toSorted((left, right) => right.runs - left.runs).slice(0, SHOWN_TENANTS);
  return busiest.map(({ name }) => {
    const waited = (of: Summary): string => {
      const own = of.tenants.find((each) => each.name === name);
      return own?.runs ? formatSeconds(own.mean_wait_seconds) : '';
    };
    return [`${name} mean wait`, waited, true];
  });
}

function describe({ runs, recorded, replayed, otherwise }: Answer, flags: WhatIfFlags): readonly string[] {
  const isSame = (flags.addNode ?? flags.removeNode ?? flags.moreWays ?? flags.policy) === undefined;
  const columns: readonly Column<Row>[] = [
    { title: plural(runs, 'run').toUpperCase(), value: ([name]) => name },
    {
      title: 'RECORDED',
      value: ([, value, isRecorded]) => (isRecorded ? value(recorded) : ''),
      align: 'right',
    },
    { title: 'REPLAYED', value: ([, value]) => value(replayed), align: 'right' },
    ...(isSame
      ? []
      : [{ title: 'SCENARIO', value: ([, value]: Row) => value(otherwise), align: 'right' } as const]),
  ];
  const hint = isSame
    ? 'This replay uses the current nodes. Try a scenario with --add-node, --remove-node, --more-ways or --policy.'
    : 'Compare SCENARIO with REPLAYED: each run keeps its recorded duration, whatever its ways and CPU.';
  return [...formatTable([...ROWS, ...tenantRows(replayed)], columns), '', ...wrap(hint)];
}

function changed(
  now: readonly DomainOffer[],
  members: readonly Worker[],
  { addNode = [], removeNode = [], moreWays = 0 }: WhatIfFlags,
): readonly DomainOffer[] {
  const gone = removeNode.map((wanted) => {
    const found = members.find(({ id, name }) => name === wanted || id === wanted);
    if (found !== undefined) return found.id;
    throw new CliError(EXIT.NOT_FOUND, `there is no node ${wanted}; "fsched node list" lists them`);
  });
  const left = now.filter(({ node }) => !gone.includes(node));
  const wayBytes = now[0]?.wayBytes ?? 1 << 20;
  const added = addNode.map(({ ways, cpus }, at): DomainOffer => {
    const room = { ways, freeWays: ways, cpus, freeCpus: cpus };
    return { node: `new ${at + 1}`, domain: 0, wayBytes, minWays: 1, ...room };
  });
  const resized = left.flatMap((domain) => {
    const ways = Math.min(MAX_WAYS, domain.ways + moreWays);
    return ways < 1 ? [] : [{ ...domain, ways, freeWays: ways }];
  });
  return [...resized, ...added];
}
