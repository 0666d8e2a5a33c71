/**
 * Validates the traces of N simulated clusters against the TLA+ specification, and model-checks it for small clusters:
 *
 *     npm run simulate -- spec [--seeds N] [--from S]
 *
 * The exit code is 1 if a check fails, and 69 if Java or TLC is missing.
 */
import { parseArgs } from 'node:util';
import { isDamaged } from '../simulation/scenario.ts';
import type { DiskBug } from '../simulation/sim-node.ts';
import { simulate } from '../simulation/simulation.ts';
import { Recorder, type Trace } from './recorder.ts';
import { TAMPERINGS, type Tampering, tamper } from './tampering.ts';
import { checkModel, followTraces, missingTools } from './tlc.ts';

const MODELS = ['log', 'elections', 'members'];
const MISSING = 69;
/** Traces are cut to this length, because later events add little coverage. */
const MAX_EVENTS = 600;
/**
 * Some invalid steps can be inserted only where two nodes campaign at once. That is rare, so many seeds are needed.
 */
const TAMPERED_SEEDS = 200;
/** Faulty disks. Each kind causes a violation in only some of the seeds. */
const DISK_BUGS: readonly DiskBug[] = [
  'forgets the vote',
  'loses the last entry',
  'says synced before it is',
];
const DISK_BUG_SEEDS = 12;

const { values } = parseArgs({
  options: { seeds: { type: 'string', default: '20' }, from: { type: 'string', default: '1' } },
});
const missing = await missingTools();
if (missing !== null) {
  console.error(missing);
  process.exit(MISSING);
}

/**
 * Runs one check and prints its outcome.
 * @param findFault resolves to a description of the failure, or to null if the check passes
 */
async function check(name: string, findFault: () => Promise<string | null>): Promise<void> {
  const began = performance.now();
  const fault = await findFault();
  const seconds = ((performance.now() - began) / 1000).toFixed(1);
  console.log(
    `${fault === null ? 'ok' : 'FAILED'} ${name} (${seconds} s)${fault === null ? '' : `\n${fault}`}`,
  );
  if (fault !== null) process.exitCode = 1;
}

function record(seed: number, diskBug: DiskBug = 'none'): Trace {
  const recorder = new Recorder();
  simulate({ seed, diskBug, newCore: recorder.newCore });
  return { founders: recorder.founders, events: recorder.events.slice(0, MAX_EVENTS) };
}

function findTamperedTrace(tampering: Tampering): Trace {
  for (let seed = 1; seed <= TAMPERED_SEEDS; seed++) {
    const trace = isDamaged(seed) ? null : tamper(record(seed), tampering);
    if (trace !== null) return trace;
  }
  throw new Error(`no simulated cluster has room for ${tampering.name}`);
}

const first = Number(values.from);
// The specification does not model damaged disks.
const seeds = Array.from({ length: Number(values.seeds) }, (_, position) => first + position).filter(
  (seed) => !isDamaged(seed),
);
const traces = seeds.map((seed) => record(seed));

await check(`the specification allows what ${seeds.length} simulated clusters did`, async () => {
  const refused = await followTraces(traces);
  const faults = refused.flatMap((event, position) =>
    event === null ? [] : [`seed ${seeds[position]}: it refuses ${JSON.stringify(event)}`],
  );
  return faults.length === 0 ? null : faults.join('\n');
});

await check('it refuses each wrong step that is put into one of them', async () => {
  const tampered = TAMPERINGS.map(findTamperedTrace);
  const refused = await followTraces(tampered);
  const faults = TAMPERINGS.filter((_, position) => refused[position] !== tampered[position]?.events.at(-1));
  return faults.length === 0 ? null : `not refused: ${faults.map(({ name }) => name).join(', ')}`;
});

await check('it refuses what comes of disks that break their promises', async () => {
  const some = seeds.slice(0, DISK_BUG_SEEDS);
  const refused = await followTraces(DISK_BUGS.flatMap((kind) => some.map((seed) => record(seed, kind))));
  const faults = DISK_BUGS.filter((_, kind) =>
    some.every((_, position) => refused[kind * some.length + position] === null),
  );
  return faults.length === 0 ? null : `not refused: a disk that ${faults.join(', ')}`;
});

for (const model of MODELS) {
  await check(`every behaviour of the model '${model}' is safe`, async () => {
    const { ok, output } = await checkModel(model);
    return ok ? null : output;
  });
}
