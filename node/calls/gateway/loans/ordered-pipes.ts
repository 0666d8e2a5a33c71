/**
 * Delivers a call's output before its response, without reading the log pipes after every call.
 *
 * Those reads nearly always find nothing, and took a fifth of a gateway's time. Instead, a response is held until the
 * event loop has polled once more. The handler wrote its output first, so that poll reports whatever is left of it.
 * The daemon does not do this, because its event loop turns can be long.
 */
import type { Clock } from '../../../base/lib/ports.ts';
import type { ResidentPipes } from '../../../worker/exec/resident/pipes.ts';
import type { ProcessListener } from '../../../worker/handlers/process-port.ts';

export type LentPipes = Pick<ResidentPipes, 'send' | 'drainOutput' | 'hasUnwritten' | 'detach' | 'close'> & {
  /** Delivers the responses that are held. */
  flush(): void;
};

export function orderPipes(
  open: (listener: ProcessListener) => Omit<ResidentPipes, 'lend' | 'takeBack'>,
  listener: ProcessListener,
  clock: Pick<Clock, 'soon'>,
): LentPipes {
  const held: Buffer[] = [];
  const deliverOne = (): void => {
    const bytes = held.shift();
    if (bytes !== undefined) listener.onResponse(bytes);
  };
  const afterNextPoll = (): void => clock.soon(deliverOne);
  const pipes = open({
    onOutput: (stream, bytes) => listener.onOutput(stream, bytes),
    onResponse(bytes) {
      held.push(Buffer.from(bytes));
      clock.soon(afterNextPoll);
    },
  });
  return {
    send: pipes.send,
    hasUnwritten: pipes.hasUnwritten,
    detach: pipes.detach,
    flush(): void {
      pipes.drainOutput();
      while (held.length > 0) deliverOne();
    },
    drainOutput: pipes.drainThrottledOutput,
    close(): number {
      const unreadBytes = pipes.close();
      while (held.length > 0) deliverOne();
      return unreadBytes;
    },
  };
}
