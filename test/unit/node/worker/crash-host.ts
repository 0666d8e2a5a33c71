/** `crash.slow.test.ts` starts and kills this process: a worker in the given directory, whose program outlives it. */

import { writeSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock, systemRandom } from '../../../../node/base/os/adapters.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { AttemptService } from '../../../../node/worker/attempt-service.ts';
import { ProcessExecutor } from '../../../../node/worker/exec/process-executor.ts';
import { PLAIN } from '../../../../node/worker/isolation/types.ts';
import { LauncherClient } from '../../../../node/worker/launcher/launcher-client.ts';
import { fail } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { LAUNCHER_PATH } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

/** The optional `range` is a range of uids, which gives each run its own user. */
const [, , directory = '', , range] = process.argv;
const source = join(directory, 'source');
await writeFile(source, 'setsid sh -c "trap \'\' TERM; echo $PPID \\$\\$; sleep 1000" & sleep 1000');
const topology = {
  domains: [{ id: 0, cpus: [], ways: 4, wayBytes: 1 }],
  source: 'assumed',
  cpuModel: '',
} as const;
const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
const worker = new AttemptService(
  {},
  {
    ...ports,
    topology,
    partitions: new UnenforcedPartitions({ reason: 'test' }, { topology }),
    executor: new ProcessExecutor(
      {
        directory: join(directory, 'work'),
        searchPath: process.env.PATH ?? '',
        ...(range !== undefined && { isolation: { ...PLAIN, runAs: JSON.parse(range) } }),
      },
      { ...ports, launcher: new LauncherClient(LAUNCHER_PATH, silentLogger) },
    ),
    instrument: () => fail('It measures nothing.'),
    shortage: () => null,
    taskFile: async () => source,
    onChange: () => undefined,
    deliverStarted: () => undefined,
    deliverReport: async () => 'accepted',
  },
);
await worker.start();
const secrets = [{ name: 'SECRET', value: Uint8Array.of(1) }];
await worker.dispatch(dispatchOf({ runId: process.argv[3] as string, command: 'sh', secrets }));
const poll = setInterval(() => {
  const output = Buffer.from(worker.output(process.argv[3] as string, 1, 'stdout', 0)?.bytes ?? []);
  if (!output.includes('\n')) return;
  clearInterval(poll);
  // The program's init process would kill it when the daemon dies, so it dies with the daemon. The daemon must not
  // notice that.
  const [init, survivor] = String(output).split(' ');
  process.kill(Number(init), 'SIGKILL');
  writeSync(1, `${survivor}`);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}, 5);
