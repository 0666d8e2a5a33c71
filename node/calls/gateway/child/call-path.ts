/** Assembles the parts through which a gateway executes calls: loans, the daemon's queues, and links to other nodes. */

import { availableParallelism } from 'node:os';
import type { Logger, Random } from '../../../base/lib/ports.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import type { Tracing } from '../../../base/tracing/tracing.ts';
import type { Payer } from '../../entries/control.ts';
import { payerOf } from '../../entries/control.ts';
import { SiteCache } from '../../entries/urls/site-cache.ts';
import { NodeLoads } from '../../routing/node-loads.ts';
import { LocalLinks, linkKindOf } from '../call-links.ts';
import type { GatewayParts } from '../loans/borrowed.ts';
import { Borrower } from '../loans/borrower.ts';
import { WaitingCalls } from '../loans/waiting-calls.ts';
import type { GatewaySettings } from '../messages.ts';
import { PeerHost } from '../peers/peer-host.ts';
import { keyOfPayer, PeerLinks } from '../peers/peer-links.ts';
import { PeerRouter } from '../peers/peer-router.ts';
import type { Accounts } from './accounts.ts';
import type { AnswerCache } from './answer-cache.ts';
import type { DaemonChannel } from './daemon-channel.ts';
import { Dispatcher } from './dispatcher.ts';
import type { Reports } from './reports.ts';
import { SourceCalls } from './source-calls.ts';
import { TrafficPauses } from './traffic-pauses.ts';

export interface CallPathDependencies extends Omit<GatewayParts, 'send'> {
  readonly channel: DaemonChannel;
  readonly answers: AnswerCache;
  readonly accounts: Accounts;
  readonly reports: Reports;
  readonly tracing?: Tracing | undefined;
  readonly random: Random;
  readonly logger: Logger;
}

const FROM_CACHE = { type: 'value', durationMs: 0 } as const;

export type CallParts = ReturnType<typeof openCallPath>;

export function openCallPath(settings: GatewaySettings, dependencies: CallPathDependencies) {
  const { channel, accounts, reports, clock } = dependencies;
  const newPace = (payer: Payer): MeteredPace => accounts.newPace(accounts.of(payer));
  const borrower = new Borrower({
    ...dependencies,
    send: (message) => channel.send({ type: 'loan', message }),
    newPace: (task) => newPace(payerOf(task)),
  });
  const links = new PeerLinks(settings, {
    ...dependencies,
    newPace,
    obtainPass: (member, kind) => channel.ask('linkPass', { node: member, kind }),
  });
  const local = new LocalLinks(clock);
  const waiting = new WaitingCalls({
    borrower,
    send: (message) => channel.send({ type: 'call', message }),
    onPath: (path) => reports.addPath(path),
    async sendTo(to, task, call) {
      const payer = payerOf(task);
      peers.noteSent(task);
      await links.want(to.node, linkKindOf(call), payer);
      return links.call(to, payer, task.id, call);
    },
    passTo(address, task, call) {
      const payer = payerOf(task);
      return local.call(address ?? settings.daemonAddress, task.id, call, {
        key: keyOfPayer(payer),
        pace: newPace(payer),
      });
    },
  });
  const peers = new PeerRouter({
    links,
    reports,
    clock,
    // A gateway weighs only other nodes, so it knows no load of its own.
    nodeLoads: new NodeLoads('', { current: 0, mean: 0, cpus: availableParallelism() }),
    send: (message) => channel.send(message),
  });
  const pauses = new TrafficPauses(availableParallelism(), { turns: accounts.turns, clock });
  const parts = { ...dependencies, borrower, waiting, peers, pauses };
  const dispatcher = new Dispatcher(parts);
  const sources = new SourceCalls({ ...parts, dispatcher });
  const sites = new SiteCache({ clock, onHit: ({ id }) => reports.of(id).groups.add(FROM_CACHE, 0) });
  return { sites, borrower, links, local, waiting, peers, dispatcher, sources, host: new PeerHost(parts) };
}
