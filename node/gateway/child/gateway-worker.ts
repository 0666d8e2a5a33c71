/** The entry point of a gateway process. It lives exactly as long as its IPC channel to the daemon. */
import type { Socket } from 'node:net';
import { systemClock, systemRandom } from '../../os/adapters.ts';
import { openLentPipes } from '../../worker/exec/resident/pipes.ts';
import { MessageBatch } from '../message-batch.ts';
import type { FromGateway, ToGateway } from '../messages.ts';
import { Gateway } from './gateway.ts';
import { orderPipes } from './ordered-pipes.ts';

const daemonPid = process.ppid;
let unsentBatches = 0;
const batch = new MessageBatch<FromGateway>((messages) => {
  unsentBatches += 1;
  process.send?.(messages, () => void unsentBatches--);
}, systemClock);

const gateway = new Gateway({
  send: (message) => batch.add(message),
  unsentBatches: () => unsentBatches,
  openPipes: (pipes, listener) =>
    orderPipes((own) => openLentPipes(daemonPid, pipes, own, systemClock), listener, systemClock),
  clock: systemClock,
  random: systemRandom,
});

process.title = 'fsched gateway';
// A terminal signals the whole process group, but the daemon must drain its gateways before they stop.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'])
  process.on(signal, () => undefined);
process.on('disconnect', () => process.exit());
process.on('message', (messages: readonly ToGateway[], socket) => {
  for (const message of messages) gateway.receive(message, socket as Socket | undefined);
});
batch.add({ type: 'alive' });
