/** The entry point of a gateway process. The process exits when its IPC channel to the daemon closes. */

import type { Socket } from 'node:net';
import type { Logger } from '../../../base/lib/ports.ts';
import { VERSION } from '../../../base/lib/version.ts';
import { systemClock as clock, systemRandom as random } from '../../../base/os/adapters.ts';
import { GATEWAY_TITLE } from '../../../worker/isolation/priority/daemon-priority.ts';
import { systemLoanPorts } from '../loans/ports.ts';
import { MessageBatch } from '../message-batch.ts';
import type { FromGateway, GatewaySettings, ToGateway } from '../messages.ts';
import { Gateway } from './gateway.ts';

// An upgrade replaces this file while the old daemon still runs, and the messages may differ between versions.
if (process.argv[2] !== VERSION) {
  process.stderr.write(
    `version ${VERSION} is installed, but the daemon runs ${process.argv[2]}: restart the node\n`,
  );
  process.exit(1);
}

const ports = systemLoanPorts(process.ppid, clock);
let unsentBatches = 0;
const batch = new MessageBatch<FromGateway>((messages) => {
  unsentBatches += 1;
  process.send?.(messages, () => void unsentBatches--);
}, clock);
const send = (message: FromGateway): void => batch.add(message);

const logAt = (level: 'error' | 'warn' | 'info') => (fields: object, text: string) =>
  send({ type: 'log', level, fields, text });
const logger: Logger = {
  ...{ error: logAt('error'), warn: logAt('warn'), info: logAt('info') },
  debug: () => undefined,
  child: () => logger,
};

type Receive = (message: ToGateway, socket?: Socket) => void;

/** Messages wait here while the gateway loads. The daemon sends no connection until then. */
const early: ToGateway[] = [];
let receive: Receive = (message) => {
  if (early.push(message) === 1 && message.type === 'settings') void start(message.settings);
};

async function start(settings: GatewaySettings): Promise<void> {
  const tracing = settings.tracing
    ? new (await import('../../../base/tracing/otlp-tracing.ts')).OtlpTracing(settings.tracing, {
        clock,
        random,
        logger,
      })
    : undefined;
  const dependencies = { send, ports, tracing, clock, random, logger, unsentBatches: () => unsentBatches };
  const gateway = new Gateway(settings, dependencies);
  const exit = async (): Promise<void> => {
    await tracing?.[Symbol.asyncDispose]();
    gateway.finish();
    batch.flush();
    process.send?.([], () => process.exit());
  };
  receive = (message, socket) => void (message.type === 'exit' ? exit() : gateway.receive(message, socket));
  for (const message of early.splice(0).slice(1)) receive(message);
  await gateway.start();
}

process.title = GATEWAY_TITLE;
// Ignore these signals. A terminal signals the whole process group, but the daemon must drain its gateways first.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'])
  process.on(signal, () => undefined);
process.on('disconnect', () => process.exit());
process.on('message', (messages: readonly ToGateway[], socket) => {
  for (const message of messages) receive(message, socket as Socket | undefined);
});
