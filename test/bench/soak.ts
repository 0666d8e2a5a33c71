/**
 * Checks that the memory and disk use of three daemons stay flat under sustained load:
 *
 *     npm run bench -- soak [--minutes 15 --rate 25 --keep-runs 10000 --svg soak.svg]
 *
 * It submits `--rate` trivial runs per second and samples each node periodically.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { svgPage } from '../../predictor/svg-page.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '15' },
    rate: { type: 'string', default: '25' },
    /** With a lower value, nodes reach the retention limit sooner. After that point, any growth is a leak. */
    'keep-runs': { type: 'string', default: '10000' },
    svg: { type: 'string' },
  },
});
const MINUTES = Number(values.minutes);
const RATE = Number(values.rate);
const SAMPLES = 60;

interface Sample {
  readonly minute: number;
  readonly runs: number;
  /** The memory usage of each node, in MiB. */
  readonly memory: readonly number[];
  readonly disk: readonly number[];
}

async function memoryOf({ pid }: DaemonProcess): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) / 1024;
}

async function diskOf({ dataDir }: DaemonProcess): Promise<number> {
  // `du` fails if a file disappears during the scan, but still prints the total of the rest.
  const run = promisify(execFile)('du', ['-sk', dataDir]).catch((error: { stdout: string }) => error);
  return Number.parseInt((await run).stdout, 10) / 1024;
}

async function measure(): Promise<Sample[]> {
  const options = ['--rate-limit', 'none', '--keep-runs', values['keep-runs']];
  await using cluster = await TestCluster.of(3, [...AS_SHIPPED, ...options]);
  const master = await cluster.master();
  await master.upload('true.sh', 'true\n', { name: 'trivial', command: 'sh' });
  let runs = 0;
  let refused = 0;
  let unanswered = 0;
  const beganMs = performance.now();
  const isOver = (): boolean => performance.now() - beganMs > MINUTES * 60_000;
  const load = async (): Promise<void> => {
    for (let due = beganMs; !isOver(); due += 1000 / RATE) {
      await sleep(Math.max(0, due - performance.now()));
      void master.post('/submit', { function_name: 'trivial' }).then(
        ({ status }) => {
          if (status === 202) runs += 1;
          else refused += 1;
        },
        () => {
          unanswered += 1;
        },
      );
    }
  };
  const loading = load();
  const samples: Sample[] = [];
  console.log('minute     runs   memory, MiB             disk, MiB');
  while (!isOver()) {
    const memory = await Promise.all(cluster.nodes.map(memoryOf));
    const disk = await Promise.all(cluster.nodes.map(diskOf));
    const minute = (performance.now() - beganMs) / 60_000;
    samples.push({ minute, runs, memory, disk });
    const cells = [...memory, ...disk].map((value) => value.toFixed(0).padStart(7));
    console.log(`${minute.toFixed(1).padStart(6)} ${String(runs).padStart(8)} ${cells.join(' ')}`);
    await sleep((MINUTES * 60_000) / SAMPLES);
  }
  await loading;
  console.log(`${refused} submissions were refused, ${unanswered} never answered`);
  return samples;
}

const [WIDTH, HEIGHT] = [720, 340];
const PLOT = { left: 64, right: 24, top: 70, bottom: 60 };

function draw(samples: readonly Sample[]): string {
  const most = Math.max(...samples.flatMap(({ memory, disk }) => [...memory, ...disk]));
  const top = Math.ceil(most / 50) * 50;
  const x = (minute: number): string =>
    (PLOT.left + (minute / MINUTES) * (WIDTH - PLOT.left - PLOT.right)).toFixed(1);
  const y = (mebibytes: number): string =>
    (HEIGHT - PLOT.bottom - (mebibytes / top) * (HEIGHT - PLOT.top - PLOT.bottom)).toFixed(1);
  const line = (what: 'memory' | 'disk', node: number): string =>
    `<path class="${what}" d="M${samples.map((sample) => `${x(sample.minute)},${y(sample[what][node] ?? 0)}`).join('L')}"/>`;
  const share = [0, 0.25, 0.5, 0.75, 1];
  const runs = samples.at(-1)?.runs ?? 0;
  return svgPage({
    ...{ width: WIDTH, height: HEIGHT },
    label: 'Memory and disk of three nodes under load, by time',
    title: 'Memory and disk under load',
    subtitle: `three nodes, ${runs} runs in ${MINUTES} minutes; MiB of each`,
    lines: { memory: ['#0b62b8', '#6cb2ff'], disk: ['#18794e', '#4fd08f'] },
    parts: [
      ...share.map(
        (part) =>
          `<line class="grid" x1="${PLOT.left}" x2="${WIDTH - PLOT.right}" y1="${y(part * top)}" y2="${y(part * top)}"/>` +
          `<text class="soft" text-anchor="end" x="${PLOT.left - 8}" y="${y(part * top)}" dy="4">${part * top}</text>`,
      ),
      ...share.map(
        (part) =>
          `<text class="soft" text-anchor="middle" x="${x(part * MINUTES)}" y="${HEIGHT - PLOT.bottom + 18}">${Math.round(part * MINUTES)} min</text>`,
      ),
      ...[0, 1, 2].flatMap((node) => [line('memory', node), line('disk', node)]),
      ...(['memory', 'disk'] as const).map(
        (what, at) =>
          `<path class="${what}" d="M${PLOT.left + 120 * at},${HEIGHT - 16}h24"/>` +
          `<text x="${PLOT.left + 32 + 120 * at}" y="${HEIGHT - 12}">${what}</text>`,
      ),
    ],
  });
}

const samples = await measure();
if (values.svg !== undefined) await writeFile(values.svg, draw(samples));
