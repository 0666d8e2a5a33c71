/** The entry point of a gateway process. The process exits when its IPC channel to the daemon closes. */
import type { Socket } from 'node:net';
import { VERSION } from '../../lib/version.ts';
import { systemClock, systemRandom } from '../../os/adapters.ts';
import { systemLoanPorts } from '../loans/ports.ts';
import { MessageBatch } from '../message-batch.ts';
import type { FromGateway, ToGateway } from '../messages.ts';
import { Gateway } from './gateway.ts';

// An upgrade replaces this file while the old daemon still runs, and the messages may differ between versions.
if (process.argv[2] !== VERSION) {
  process.stderr.write(
    `version ${VERSION} is installed, but the daemon runs ${process.argv[2]}: restart the node\n`,
  );
  process.exit(1);
}

let unsentBatches = 0;
const batch = new MessageBatch<FromGateway>((messages) => {
  unsentBatches += 1;
  process.send?.(messages, () => void unsentBatches--);
}, systemClock);

const gateway = new Gateway({
  send: (message) => batch.add(message),
  unsentBatches: () => unsentBatches,
  ports: systemLoanPorts(process.ppid, systemClock),
  clock: systemClock,
  random: systemRandom,
});

process.title = 'fsched gateway';
// Ignore these signals. A terminal signals the whole process group, but the daemon must drain its gateways first.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'])
  process.on(signal, () => undefined);
process.on('disconnect', () => process.exit());
process.on('message', (messages: readonly ToGateway[], socket) => {
  for (const message of messages) gateway.receive(message, socket as Socket | undefined);
});
batch.add({ type: 'alive' });
