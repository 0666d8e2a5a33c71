/** The names that `tasks.mjs` accepts, each with Node's arguments and a description. Pure. */

export const TASKS = {
  test: {
    needsBuild: true,
    fallback: ([first]) => (first === undefined ? TASKS.test.names.quick[0] : 'test/run.ts'),
    names: {
      quick: [
        'test/run.ts --concurrency 3 quick',
        'the default; a NAME may also be a suite, a directory or a file',
      ],
      affected: ['test/affected.ts', 'the tests that the changes since a commit affect; default HEAD'],
      long: ['test/run.ts slow daemons tools', 'slow unit tests, real daemons and the CLI'],
      thorough: [
        '--import tsx test/run.ts --thorough quick slow toolchains test/system/cluster/framing.test.ts',
        'all random cases, and toolchains',
      ],
      external: ['test/run.ts --concurrency 2 external', 'real outside systems'],
      upgrade: ['test/release/compat/upgrade.ts', 'upgrades from releases'],
      install: ['--test --test-reporter=spec test/release/install/routes.test.ts', 'every install route'],
      vm: ['test/external/vm/main.ts', 'the Debian package under systemd'],
      contract: ['test/external/contract/main.ts', 'API fuzzing with Schemathesis'],
      resctrl: ['test/external/resctrl/main.ts', 'conformance of a real resctrl mount, as root'],
      gauntlet: [
        'test/system/gauntlet/main.ts',
        'durable runs under faults; add `calls`, `work` or `volumes` for other work',
      ],
      mutation: ['test/mutation/main.ts', 'mutation testing'],
    },
  },
  bench: {
    needsBuild: true,
    names: {
      all: ['test/bench/all.ts', 'every command of the benchmarks page'],
      backup: ['test/bench/backup.ts', 'how long calls wait during a backup'],
      cluster: ['test/bench/cluster.ts', 'the overhead of daemons'],
      compiled: ['test/bench/compiled.ts', 'the CPU time of cold starts from compiled code'],
      consensus: ['test/bench/consensus.ts', 'commits, beside etcd'],
      density: ['test/bench/density/main.ts', 'the memory of idle functions, and their wakes from swap'],
      history: ['test/bench/history.ts', 'memory with many finished runs'],
      hostile: ['test/bench/hostile.ts', 'latency beside misbehaving peers'],
      'image-start': ['test/bench/image-start.ts', 'cold starts from an image'],
      invoke: ['test/bench/invoke/main.ts', 'calls, beside Granian, workerd and nginx'],
      lag: ['test/bench/lag.ts', 'event-loop lag under each kind of load'],
      launch: ['test/bench/launch.ts', 'the cost of starting a program'],
      model: ['test/bench/model.ts', 'the cost of predictions and training'],
      neighbours: ['test/bench/neighbours/main.ts', 'slowdown targets and CPU shares beside other tenants'],
      network: ['test/bench/network.ts', 'network rules, and calls between functions'],
      'no-harm': ['test/bench/no-harm.ts', 'benchmarked runs without cache allocation'],
      observation: ['test/bench/observation.ts', 'the cost of observing live work'],
      placement: ['test/bench/placement.ts', 'the cost of placing a run'],
      policy: ['test/bench/policy.ts', 'cache policies, simulated'],
      protection: [
        'test/bench/protection/main.ts',
        'the cost of protecting calls on a modelled large server',
      ],
      queue: ['test/bench/queue.ts', 'a full queue'],
      runs: ['test/bench/runs.ts', 'durable runs, beside other schedulers'],
      soak: ['test/bench/soak/main.ts', 'resource use under an hour of mixed traffic'],
      'stream-memory': ['test/bench/stream-memory.ts', 'memory while large bodies stream'],
      traffic: ['test/bench/traffic/main.ts', 'ordinary traffic, or a trace'],
      triggers: ['test/bench/triggers/main.ts', 'event sources, beside plain consumers'],
    },
  },
  simulate: {
    fallback: ([first]) => (first?.startsWith('-') ? TASKS.simulate.names.faults[0] : undefined),
    names: {
      faults: ['test/model/simulation/main.ts', 'a cluster under random faults; options alone select it'],
      swarm: ['test/model/cluster/main.ts swarm', 'all features together, through the REST API'],
      storms: ['test/model/cluster/main.ts storms', 'whole nodes under faults and concurrent work'],
      alerts: ['test/model/alerts/main.ts', 'the rule for failing calls, on generated traffic'],
      bugs: ['test/model/simulation/bugs.ts', 'planted bugs that the simulator must find'],
      cluster: ['test/model/simulation/at-scale/main.ts', 'a day of a large cluster'],
      spec: ['test/model/spec/main.ts', 'the TLA+ specification of Raft'],
    },
  },
  research: {
    names: {
      accuracy: ['test/bench/research/eval/accuracy-main.ts', 'cross-validation of the model'],
      eval: ['test/bench/research/eval/main.ts', 'the model on given curves'],
      hardware: [
        'test/bench/research/eval/hardware-main.ts',
        'the model on curves from real cache allocation',
      ],
      'trade-off': ['test/bench/research/eval/trade-off-main.ts', 'the plot of ways against slowdown'],
      train: ['test/bench/research/train-main.ts', 'training of the bundled weights'],
      observed: ['test/bench/research/observed/main.ts', 'accuracy and training of the model of footprints'],
      footprints: ['test/bench/research/observed/sample-main.ts', "sampling of the data set's footprints"],
      dataset: ['test/bench/research/dataset/main.ts', "measurement of the data set's functions"],
      programs: ['test/bench/research/programs/main.ts', 'measurement of its real programs'],
    },
  },
};

export const isHelp = (word) => word === '--help' || word === '-h';

/** Returns Node's arguments, or null if the words select no task. */
export function chooseTask(kind, words) {
  const { names, fallback } = TASKS[kind];
  const [first, ...rest] = words;
  if (Object.hasOwn(names, first)) return [...names[first][0].split(' '), ...rest];
  const command = isHelp(first) ? undefined : fallback?.(words);
  return command === undefined ? null : [...command.split(' '), ...words];
}

export function describeTasks(kind) {
  const rows = Object.entries(TASKS[kind].names).map(([name, [, about]]) => `  ${name.padEnd(15)}${about}`);
  return [`npm run ${kind} -- NAME [OPTIONS]`, ...rows].join('\n');
}
