/**
 * Programs that were not written for the predictor: Debian packages and the repository's examples. The split was fixed
 * before any program was measured: in each alphabetical list, every third program is for training. Never tune on the
 * held-out programs. The patterns at the end train only the model of footprints.
 */
import process from 'node:process';

export interface OrdinaryProgram {
  readonly name: string;
  readonly split: 'training' | 'held-out' | 'patterns';
  readonly sizes: readonly number[];
  /** A shell command that runs once, in a copy of examples/NAME or of `patterns/`. */
  readonly install?: string;
  /**
   * A shell command that writes the file `input`. The file `rows` has SIZE lines of `ID EARLIER_ID WORD WORD WORD`.
   */
  readonly input?: string;
  /** The command line. `{size}` is replaced with the input size. */
  readonly argv: readonly string[];
}

/** Six sizes, from `largest / span` to `largest`. */
const upTo = (largest: number, span = 32): number[] =>
  Array.from({ length: 6 }, (_, step) => Math.round(largest * span ** (step / 5 - 1)));

const awk = (program: string): string => `mawk '${program}' rows`;
const pip = (requirement: string): string =>
  `python3 -m pip install --quiet --target . --python-version 3.11 --only-binary :all: ${requirement}`;
const python = (field: string): string[] => ['python3', '-S', 'call.py', `{"${field}": {size}}`];

export const PROGRAMS: readonly OrdinaryProgram[] = [
  {
    name: 'as',
    split: 'training',
    sizes: upTo(64_000),
    input: awk('{print "s" $1 ": call s" $2}'),
    argv: ['as', '-o', 'out', 'input'],
  },
  { name: 'bzip2', split: 'held-out', sizes: upTo(48_000), argv: ['bzip2', '-c', 'rows'] },
  {
    name: 'diff',
    split: 'held-out',
    sizes: upTo(192_000),
    input: awk('$2 % 50'),
    argv: ['diff', 'rows', 'input'],
  },
  {
    name: 'grep',
    split: 'training',
    sizes: upTo(48_000),
    input: awk('{print $4 $3}'),
    argv: ['grep', '-cvFf', 'input', 'rows'],
  },
  { name: 'gzip', split: 'held-out', sizes: upTo(64_000), argv: ['gzip', '-c', 'rows'] },
  {
    name: 'jq',
    split: 'held-out',
    sizes: upTo(24_000),
    input: awk('{printf "{\\"id\\":%d,\\"tag\\":\\"%s\\"}", $1, $3}'),
    argv: ['jq', '-s', 'group_by(.tag) | length', 'input'],
  },
  {
    name: 'lua',
    split: 'training',
    sizes: upTo(96_000),
    argv: ['lua', '-e', 't = {} for l in io.lines("rows") do t[l:match("%a+ %a+")] = {l} end'],
  },
  {
    name: 'make',
    split: 'held-out',
    sizes: upTo(32_000),
    input: awk('{print "all: t" $1; print "t" $1 ":"}'),
    argv: ['make', '-rf', 'input'],
  },
  {
    name: 'mawk',
    split: 'held-out',
    sizes: upTo(160_000),
    argv: ['mawk', '{n[$3 $4]++} END {for (k in n) s += n[k]; print s}', 'rows'],
  },
  {
    name: 'perl',
    split: 'training',
    sizes: upTo(64_000),
    argv: ['perl', '-ane', 'push @{$h{$F[2]}}, $_; END {print for sort keys %h}', 'rows'],
  },
  { name: 'sed', split: 'held-out', sizes: upTo(64_000), argv: ['sed', 's/ab/x/g', 'rows'] },
  { name: 'shuf', split: 'held-out', sizes: upTo(512_000), argv: ['shuf', '--random-source=rows', 'rows'] },
  { name: 'sort', split: 'training', sizes: upTo(192_000), argv: ['sort', '--parallel=1', '-k3', 'rows'] },
  {
    name: 'sqlite3',
    split: 'held-out',
    sizes: upTo(48_000),
    argv: [
      'sqlite3',
      '-separator',
      ' ',
      ':memory:',
      'create table t(a, b, c, d, e); create index i on t(c)',
      '.import rows t',
      'select max(d) from t group by c',
    ],
  },
  {
    name: 'tsort',
    split: 'held-out',
    sizes: upTo(96_000),
    input: awk('{print $2, $1}'),
    argv: ['tsort', 'input'],
  },
  { name: 'xz', split: 'training', sizes: upTo(24_000), argv: ['xz', '-T1', '-c', 'rows'] },
  {
    name: 'zstd',
    split: 'held-out',
    sizes: upTo(96_000),
    argv: ['zstd', '--single-thread', '--no-asyncio', '-9', '-c', 'rows'],
  },

  { name: 'hello', split: 'training', sizes: [1, 1000], install: 'true', argv: python('name') },
  {
    name: 'matmul',
    split: 'held-out',
    sizes: upTo(560, 5),
    install: pip('numpy==2.2.6'),
    argv: python('size'),
  },
  {
    name: 'pagerank',
    split: 'held-out',
    sizes: upTo(16_000),
    install: pip('igraph==0.11.8'),
    argv: python('size'),
  },
  {
    name: 'render',
    split: 'training',
    sizes: [250, 1000, 4000, 12_000],
    install: 'npm install --silent --ignore-scripts',
    argv: [process.execPath, '--single-threaded', 'call.mjs', '{"rows": {size}}'],
  },
  {
    name: 'thumbnail',
    split: 'held-out',
    sizes: upTo(1000, 6),
    install: `${pip('pillow==11.2.1')} && cp sample.png image`,
    argv: python('width'),
  },
  {
    name: 'wordcount',
    split: 'held-out',
    sizes: upTo(96_000),
    install: 'go build -o wordcount',
    argv: ['./wordcount', '1000000000', 'rows'],
  },
];

const pattern = (
  name: string,
  largestKib: number,
  argv: readonly string[],
  install = 'true',
): OrdinaryProgram => ({
  name,
  split: 'patterns',
  sizes: upTo(largestKib, 243),
  install,
  argv,
});

/** For each kind of patterns.c, the numbers of arithmetic steps per cache line. */
const NATIVE_PATTERNS = {
  scan: [0, 8, 64],
  'huge-scan': [2],
  copy: [0],
  random: [0, 16, 128],
  skewed: [4],
  sparse: [0, 128],
  'huge-slices': [4],
  fresh: [2],
  'huge-fresh': [2],
  idle: [16],
};

export const PATTERNS: readonly OrdinaryProgram[] = [
  ...Object.entries(NATIVE_PATTERNS).flatMap(([kind, works]) =>
    works.map((work) =>
      pattern(
        `c-${kind}-${work}`,
        128_000 + 300 * work,
        ['./a.out', kind, `${work}`, '{size}'],
        'gcc -O2 patterns.c',
      ),
    ),
  ),
  ...Object.entries({
    idle: 100_000,
    compress: 4000,
    json: 16_000,
    random: 48_000,
    scan: 100_000,
    fresh: 48_000,
  }).map(([kind, kib]) => pattern(`python-${kind}`, kib, python(kind))),
  ...['idle', 'garbage', 'random'].map((kind) =>
    pattern(`node-${kind}`, 24_000, [
      process.execPath,
      '--single-threaded',
      'call.mjs',
      `{"${kind}": {size}}`,
    ]),
  ),
];

/** Whether the program makes warm calls, which alone are measured. */
export const isResident = ({ split, argv }: OrdinaryProgram): boolean =>
  split === 'patterns' || argv.some((word) => word.startsWith('call.'));
