/** Runs a gateway on the current thread, with the system's ports. */

import type { Logger } from '../../../base/lib/ports.ts';
import { systemClock, systemRandom } from '../../../base/os/adapters.ts';
import { collectBuffers } from '../../../base/os/collect-buffers.ts';
import { systemLoanPorts } from '../loans/ports.ts';
import { MessageBatch } from '../message-batch.ts';
import type { FromGateway, GatewaySettings, ToGateway } from '../messages.ts';
import type { GatewayDependencies } from './gateway.ts';
import { Gateway } from './gateway.ts';

export interface GatewayHost {
  /** Delivers a batch of messages to the daemon. */
  readonly send: (messages: readonly FromGateway[]) => void;
  readonly unsentBatches: () => number;
  readonly daemonPid: number;
  /** Called once, after the last message. @param failure null if the gateway has drained or was stopped */
  readonly onEnd: (failure: string | null) => void;
  readonly overrides?: Partial<GatewayDependencies> | undefined;
}

export interface RunningGateway {
  receive(messages: readonly ToGateway[], handle?: object): void;
  stop(): void;
}

export function runGateway(host: GatewayHost): RunningGateway {
  const clock = host.overrides?.clock ?? systemClock;
  const batch = new MessageBatch(host.send, clock);
  const send = (message: FromGateway): void => batch.add(message);
  const logAt = (level: 'error' | 'warn' | 'info' | 'debug') => (fields: object, text: string) =>
    send({ type: 'log', level, fields, text });
  const logger: Logger = {
    error: logAt('error'),
    warn: logAt('warn'),
    info: logAt('info'),
    debug: logAt('debug'),
    child: () => logger,
  };
  const stack = new AsyncDisposableStack();
  const ports = stack.use(systemLoanPorts(host.daemonPid, clock));
  const loop = {
    idleMs: () => performance.nodeTiming.idleTime,
    busyMs: () => performance.eventLoopUtilization().active,
    onTurnEnd: collectBuffers,
  };
  let gateway: Gateway | undefined;

  const end = async (failure: string | null): Promise<void> => {
    if (stack.disposed) return;
    gateway?.stop();
    await stack.disposeAsync();
    batch.flush();
    host.onEnd(failure);
  };
  // The daemon sends nothing more until the gateway is ready.
  const start = async (settings: GatewaySettings): Promise<void> => {
    const common = { clock, random: systemRandom, logger };
    const otlp = settings.tracing && (await import('../../../base/tracing/otlp-tracing.ts'));
    if (stack.disposed) return;
    const tracing =
      otlp && settings.tracing ? stack.use(new otlp.OtlpTracing(settings.tracing, common)) : undefined;
    const { unsentBatches, overrides } = host;
    const onDrained = (): void => void end(null);
    gateway = new Gateway(settings, {
      ...common,
      send,
      ports,
      loop,
      tracing,
      unsentBatches,
      onDrained,
      ...overrides,
    });
    await gateway.start();
  };
  return {
    receive(messages, handle) {
      for (const message of messages)
        if (message.type === 'settings')
          start(message.settings).catch((error: unknown) => end(String(error)));
        else if (!stack.disposed) gateway?.receive(message, handle);
    },
    stop: () => void end(null),
  };
}
