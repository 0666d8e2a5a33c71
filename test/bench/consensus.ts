/**
 * Measures writes per second that a majority of three synced disks has acknowledged, compared with etcd:
 *
 *     npm run bench -- consensus [--seconds 3 --rounds 5 --only rest --warm-up 8]
 *
 * - `api` is the consensus API in one process. `--learners N` adds N non-voting members to it.
 * - `rest` submits runs to the master of three real daemons, where they stay queued.
 * - `etcd` (apt-get install etcd-server) is called through gRPC.
 *
 * Values have 256 bytes. The systems take turns, and each ratio is the median over the rounds. Each measurement
 * follows `--warm-up` seconds of the same load, because real nodes run for weeks and V8 is still compiling in the
 * first seconds.
 */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { Etcd } from './etcd.ts';
import { quantile } from './statistics.ts';
import { submitterTo } from './submitter.ts';
import { startVoters } from './voters.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '5' },
    only: { type: 'string', default: 'api,rest,etcd' },
    learners: { type: 'string', default: '0' },
    'warm-up': { type: 'string', default: '8' },
  },
});
const CLIENTS = [1, 64];
const VALUE = new Uint8Array(256).fill(7);

type Write = () => Promise<unknown>;

async function writeToApi(stack: AsyncDisposableStack): Promise<Write> {
  const leader = await startVoters(stack, Number(values.learners));
  return async () => {
    if (!(await leader.propose(VALUE)).ok) throw new Error('the leader stepped down');
  };
}

async function writeToEtcd(stack: AsyncDisposableStack): Promise<Write> {
  const etcd = stack.use(await Etcd.start());
  let keys = 0;
  return () => etcd.put(Buffer.from(`run-${++keys}`), VALUE);
}

/** Occupies all CPUs with runs that never finish, so that later runs are only queued. */
async function writeToRest(stack: AsyncDisposableStack): Promise<Write> {
  const flags = [
    '--queue-limit',
    '1000000',
    '--time-limit-ms',
    '3600000',
    '--rate-limit',
    'none',
    ...AS_SHIPPED,
  ];
  const cluster = stack.use(await TestCluster.of(3, flags));
  const master = await cluster.master();
  await master.upload('wait.sh', 'sleep 3600\n', { name: 'wait', command: 'sh' });
  const parameters = { input_size: 1, text: 'x'.repeat(VALUE.length) };
  const submit = submitterTo(stack, master, '/submit', { function_name: 'wait', parameters }, 202);
  await eventually('a queue', async () => {
    await submit();
    return (await master.get('/cluster')).json.queued > 0;
  });
  return submit;
}

async function rateOf(write: Write, clients: number, seconds: number): Promise<number> {
  let writes = 0;
  const begunMs = performance.now();
  const endMs = begunMs + seconds * 1000;
  const client = async (): Promise<void> => {
    for (; performance.now() < endMs; writes += 1) await write();
  };
  await Promise.all(Array.from({ length: clients }, client));
  return (writes / (performance.now() - begunMs)) * 1000;
}

const WRITERS = { api: writeToApi, rest: writeToRest, etcd: writeToEtcd };
type Name = keyof typeof WRITERS;
const isChosen = (name: string): boolean =>
  values.only.split(',').includes(name) && (name !== 'etcd' || existsSync('/usr/bin/etcd'));
const names = (Object.keys(WRITERS) as Name[]).filter(isChosen);

const rates = new Map<string, number[]>();
for (let round = 0; round < Number(values.rounds); round += 1) {
  for (const name of names) {
    // Only one system runs at a time, because idle nodes of the other systems would use CPU too.
    await using stack = new AsyncDisposableStack();
    const write = await WRITERS[name](stack);
    for (const clients of CLIENTS) await rateOf(write, clients, Number(values['warm-up']) / CLIENTS.length);
    for (const clients of CLIENTS) {
      const row = `${name} ${clients}`;
      rates.set(row, [...(rates.get(row) ?? []), await rateOf(write, clients, Number(values.seconds))]);
    }
  }
}

console.log('writes a second      median     min     max   of etcd');
for (const [row, all] of rates) {
  const [name = '', clients = ''] = row.split(' ');
  const cells = [0.5, 0, 1].map((share) => quantile(all, share).toFixed(0).padStart(8));
  const beside = rates.get(`etcd ${clients}`) ?? [];
  const ratio = quantile(
    all.map((rate, round) => rate / (beside[round] ?? Number.NaN)),
    0.5,
  );
  const share = name === 'etcd' || Number.isNaN(ratio) ? '' : `${ratio.toFixed(2)} x`;
  console.log(`${name.padEnd(5)}${clients.padStart(3)} clients ${cells.join('')} ${share.padStart(9)}`);
}
