/** A borrowed process with fake pipes. */
import assert from 'node:assert/strict';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import type { Borrowed } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { BorrowedProcess } from '../../../../../node/calls/gateway/loans/borrowed-process.ts';
import type { ToLender } from '../../../../../node/calls/gateway/loans/messages.ts';
import { CallSampler } from '../../../../../node/calls/host/sampling/call-sampler.ts';
import type { ProcessEnd } from '../../../../../node/worker/process/launch.ts';
import type { ProcessListener } from '../../../../../node/worker/process/process-port.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { idleAccounts, NO_PORTS, PIPE_TERMS } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

export const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
export const EXITED = { exitStatus: 3, signal: null, outOfMemoryAtBytes: null, overDisk: null } as ProcessEnd;
export const RECALL = { type: 'recalled', loan: 7 } as const;
export const callOf = (requestId: string) => ({ requestId, event: Buffer.from('1') });

/** Does for one process what a `LoanListener` does for all. */
export function reviewUntilReturned(process: Borrowed, clock: FakeClock): void {
  const cancel = clock.every(REPORT_MS, () => {
    if (!process.isReturned) process.review(clock.monotonicMs(), 0);
    if (process.isReturned) cancel();
  });
}

export function borrow({ clock = new FakeClock(), slots = 1, isUrgent = false } = {}) {
  const notices: ToLender[] = [];
  const pipes = {
    listener: null as ProcessListener | null,
    sent: [] as string[],
    unread: 0,
    backlog: 0,
    mayDelay: (): boolean => assert.fail(),
  };
  const accounts = idleAccounts(clock);
  const terms = { ...PIPE_TERMS, timeLimitMs: 1000, idleMs: REPORT_MS };
  const process = new BorrowedProcess(terms, {
    clock,
    task: handlerTask('f'),
    newPace: () => accounts.newPace(accounts.of({ tenant: 't', hasTarget: isUrgent })),
    onReturned() {},
    reviewSoon: unexpected,
    check: unexpected,
    unsentBatches: () => pipes.backlog,
    send: (notice) => notices.push(notice),
    sampler: new CallSampler(clock),
    ports: {
      ...NO_PORTS,
      openPipes(_terms, reader) {
        pipes.listener = reader.session;
        pipes.mayDelay = reader.mayDelay;
        const send = (frame: Buffer) => void pipes.sent.push(frame.toString().split(' ')[0] ?? '');
        return { send, drainOutput() {}, close: () => pipes.unread };
      },
    },
  });
  for (let slot = 0; slot < slots; slot++) process.add(RECALL.loan + slot, terms);
  reviewUntilReturned(process, clock);
  const write = (text: string) => pipes.listener?.onResponse(Buffer.from(text));
  const reports = () => notices.flatMap((notice) => (notice.type === 'report' ? notice.use : []));
  return {
    clock,
    process,
    pipes,
    notices,
    write,
    reports,
    call: (id: string) => process.execute(callOf(id), clock.monotonicMs()),
    respond: (id: string) => write(`${id} value 1\n2`),
    returned: () => notices.flatMap((notice) => (notice.type === 'returned' ? notice.state : [])),
    logs: () => reports().flatMap((use) => use.logs.map(({ requestId, stream }) => [requestId, stream])),
  };
}
