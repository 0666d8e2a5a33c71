/**
 * Runs the consensus API without a daemon: three voters in this process, each with a synced log on disk, and in-memory
 * links. Learners keep their logs in memory, because in production they would not share the voters' disk.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import { ConsensusDriver } from '../../node/cluster/consensus/driver.ts';
import type { StateMachine } from '../../node/cluster/consensus/types.ts';
import { openLevelLogStore } from '../../node/cluster/store/level-log-store.ts';
import { eventually } from '../support/eventually.ts';
import { MemoryLogStore } from '../support/memory-log-store.ts';
import { silentLogger } from '../support/silent-logger.ts';

const machine = (): StateMachine<null> => ({
  apply: () => null,
  reset: () => {},
  snapshot: () => [],
  restore: () => ({ take: () => {}, finish: () => {} }),
});

/** Starts three voters and the learners, and returns the leader. */
export async function startVoters(stack: AsyncDisposableStack, learners = 0): Promise<ConsensusDriver<null>> {
  const root = await mkdtemp(join(tmpdir(), 'fsched-consensus-'));
  stack.defer(() => rm(root, { recursive: true }));
  const drivers = new Map<string, ConsensusDriver<null>>();
  const voters = ['a', 'b', 'c'];
  const others = Array.from({ length: learners }, (_, at) => `learner-${at}`);
  for (const id of [...voters, ...others]) {
    const directory = join(root, id);
    const onDisk = voters.includes(id);
    const store = stack.use(onDisk ? await openLevelLogStore({ directory }) : new MemoryLogStore());
    const driver = new ConsensusDriver<null>(
      { id },
      {
        store,
        machine: machine(),
        clock: systemClock,
        random: systemRandom,
        logger: silentLogger,
        link: { send: (to, frame) => setImmediate(() => drivers.get(to)?.receive(id, frame)) },
        fetchChunk: async () => null,
      },
    );
    drivers.set(id, stack.use(driver));
    await driver.start();
  }
  const leader = drivers.get('a');
  if (leader === undefined) throw new Error('no leader');
  await leader.bootstrap();
  await eventually('a leader', () => leader.status().ready);
  for (const node of [...voters.slice(1), ...others]) {
    drivers.get(node)?.introduce(['a']);
    for (const type of ['add-learner', 'promote'] as const)
      if (type === 'add-learner' || voters.includes(node))
        await eventually(type, async () => (await leader.changeConfiguration({ type, node })).ok);
  }
  return leader;
}
