/** The cluster of ../routing/fixture.ts, with the real call paths of gateways. Local and call links use real sockets. */
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { listenLocally } from '../../../../../node/base/net/local-socket.ts';
import { LocalLinks, serveLink } from '../../../../../node/calls/gateway/call-links.ts';
import { AnswerCache } from '../../../../../node/calls/gateway/child/answer-cache.ts';
import { openCallPath } from '../../../../../node/calls/gateway/child/call-path.ts';
import { DaemonChannel } from '../../../../../node/calls/gateway/child/daemon-channel.ts';
import { Reports } from '../../../../../node/calls/gateway/child/reports.ts';
import { GatewayService } from '../../../../../node/calls/gateway/gateway-service.ts';
import type { LoanPorts } from '../../../../../node/calls/gateway/loans/ports.ts';
import type { Purpose, ToGateway } from '../../../../../node/calls/gateway/messages.ts';
import { LinkPasses } from '../../../../../node/calls/gateway/peers/link-passes.ts';
import type { LogChunk } from '../../../../../node/calls/host/types.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import type { FinishedCall } from '../../../../../node/calls/routing/types.ts';
import { divertCallLinks } from '../../../../../node/cluster/mesh/shared-port.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { Call, ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aHistory, unexpected } from '../../../../support/builders/calls.ts';
import {
  aSocketExchange,
  gatewayControl,
  idleAccounts,
  NO_PORTS,
  nodeDependencies,
} from '../../../../support/builders/calls-gateway.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { until, Wire } from '../../../../support/lending-site.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from '../routing/fixture.ts';

const nameOf = (result: ExecutedCall) => (result.type === 'error' ? result.error.type : 'value');

/** The master places the first instance on node 0. */
export function gatewayCluster(task: Task, { ids = [NODE_A, NODE_B], level = SUPPORTED_LEVEL } = {}) {
  const stack = new DisposableStack();
  const { path: directory } = stack.use(scratch());
  const logs: LogChunk[] = [];
  const recorded: FinishedCall[] = [];
  /** The request ids of the calls that gateways have passed to a daemon with their payloads. */
  const passed: string[] = [];
  const history = aHistory({
    writerFor: () => (chunk) => logs.push(chunk),
    record: (call) => recorded.push(call),
    confirm() {},
  });
  const links = new LocalLinks({ soon: setImmediate });
  stack.defer(() => links.close());
  const world = cluster([task], { ids, level }, { history, callGateway: (...call) => links.call(...call) });
  const { clock } = world;
  const passes = new LinkPasses(clock);
  /** The mesh port of the node whose gateway takes call links. */
  const meshPort = { port: 0, isOffered: true };
  const ports: LoanPorts = {
    ...NO_PORTS,
    sample: () => null,
    openPipes(terms, { session }) {
      const { process } =
        world.launched.find((each) => each.process.runId === `resident${terms.process}`) ?? assert.fail();
      process.reader = session;
      const close = () => {
        process.reader = null;
        return process.unread;
      };
      return { send: (frame) => process.send(frame), drainOutput() {}, close };
    },
  };
  let calls = 0;

  async function gatewayOn(index: number) {
    const invocations = world.nodes[index] ?? assert.fail();
    const toDaemon = new Wire();
    const toGateway = new Wire();
    const orders: string[] = [];
    const onCall = (taskId: string, call: Call) => {
      passed.push(call.requestId);
      return invocations.servePassed(taskId, call);
    };
    const daemon = await listenLocally<Purpose>(directory, (purpose, socket) => {
      if (purpose.type === 'calls') void serveLink(socket, purpose.kind, { onCall, clock });
    });
    const own = await listenLocally<Purpose>(directory, (purpose, socket) => {
      if (purpose.type === 'calls') void parts.host.serve(socket, purpose.kind, false);
    });
    const receive = (message: ToGateway): void => {
      if (message.type === 'loan') parts.borrower.receive(message.message);
      if (message.type === 'placement') parts.peers.receive(message);
      if (message.type === 'reply' || message.type === 'refusal') channel.receive(message);
      if (message.type !== 'call') return;
      orders.push(message.message.type);
      parts.waiting.receive(message.message);
    };
    const service = new GatewayService({
      ...nodeDependencies(clock),
      invocations,
      gatewayCalls: invocations.gateways,
      control: gatewayControl(),
      gateway: { address: own.path },
      send: (message) => toGateway.post(message, receive),
      onPaths() {},
      mesh: {
        peers() {
          const address = `/ip4/127.0.0.1/tcp/${meshPort.port}`;
          return meshPort.port === 0 ? [] : [{ id: NODE_A, remoteAddress: address, addresses: [address] }];
        },
        async call(_node, request) {
          const pass =
            request.type === 'call-link' && meshPort.isOffered && passes.issue('entry', request.kind);
          return pass ? succeed({ type: 'call-link', ...pass }) : fail({ code: 'UNREACHABLE', message: '' });
        },
      },
    });
    const channel = new DaemonChannel((message) => toDaemon.post(message, (copy) => service.receive(copy)));
    const accounts = idleAccounts(clock);
    const reports = new Reports({
      clock,
      accounts,
      send: (report) => channel.send({ type: 'report', report }),
    });
    const parts = openCallPath(
      { options: restDefaults, daemonAddress: daemon.path, directory, tracing: null, peerTimeoutMs: 1000 },
      {
        channel,
        accounts,
        reports,
        ports,
        clock,
        answers: new AnswerCache({ clock, askLease: async () => 0 }),
        unsentBatches: () => 0,
        random: { id: unexpected, next: unexpected },
        logger: silentLogger,
      },
    );
    stack.use(daemon);
    stack.use(own);
    stack.defer(() => parts.local.close());
    stack.defer(() => parts.links.drop(null));
    return {
      address: own.path,
      parts,
      service,
      toDaemon,
      toGateway,
      orders,
      /** Starts a call that takes `ms`. Its client leaves with the answer. */
      call(ms: number, changes: Partial<Call> = {}) {
        const exchange = Object.assign(aSocketExchange(clock), { task });
        const call = { exchange, outcome: 'pending', answer: null as Answer<ExecutedCall> | null };
        const given = { requestId: `r${++calls}`, event: Buffer.from(String(ms)), ...changes };
        void parts.dispatcher.invoke(task, given, exchange).then((answer) => {
          call.answer = answer;
          call.outcome = answer.ok ? nameOf(answer.value) : answer.error.code;
          exchange.close();
        });
        return call;
      },
      /** Lets this gateway of node 0 take call links. */
      async takeLinks() {
        const server = createServer();
        divertCallLinks(server, (ticket, socket) => {
          void parts.host.accept(socket, passes.redeem(ticket) ?? assert.fail());
        });
        meshPort.port = await listenOnFreePort(server);
        stack.defer(() => void server.close());
        stack.defer(() => parts.host.drop(null));
      },
    };
  }

  return {
    ...world,
    logs,
    recorded,
    passed,
    meshPort,
    gatewayOn,
    /** Starts the first instance. */
    async warm() {
      assert.equal(await world.within(100, world.call(task)), 'value');
      recorded.length = 0;
      world.state.started = 0;
    },
    /** Lets time pass until the call has an answer. */
    async outcomeOf(call: { readonly outcome: string }) {
      await clock.until(() => call.outcome !== 'pending', 5000);
      await clock.pass(5);
      return call.outcome;
    },
    /** Waits until so many calls have started, while time stands still. */
    started: (count: number) => until(() => world.state.started === count),
    [Symbol.dispose]: () => stack.dispose(),
  };
}
