/**
 * A gateway's side of the call path. It answers from cached decisions of the daemon. A call runs on a borrowed process
 * or on another node if possible, and is otherwise forwarded to the daemon.
 */
import type { Socket } from 'node:net';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { tracedCall } from '../../../base/tracing/tracing.ts';
import { Authorizers } from '../../entries/authorizers/authorizers.ts';
import type { Control, LookUp } from '../../entries/control.ts';
import type { Authenticator } from '../../http/auth.ts';
import { callFor } from '../../routing/policy.ts';
import type { Borrower } from '../loans/borrower.ts';
import type { CredentialKind, Queries } from '../messages.ts';
import type { PeerRouter } from '../peers/peer-router.ts';
import type { AnswerCache } from './answer-cache.ts';
import type { DaemonChannel } from './daemon-channel.ts';
import { RateCredits } from './rate-credits.ts';
import { remoteRetries } from './remote-retries.ts';

/** Which local users are trusted can change without a change of the cluster state. */
const LOCAL_USER_MS = 1000;

export interface RemoteControlDependencies
  extends Pick<Control, 'options' | 'responses' | 'observe' | 'tracing' | 'clock' | 'random' | 'logger'> {
  readonly channel: Pick<DaemonChannel, 'ask' | 'send' | 'forward'>;
  readonly answers: AnswerCache;
  readonly borrower: Pick<Borrower, 'invoke'>;
  readonly peers: Pick<PeerRouter, 'invoke' | 'isPlaced'>;
  readonly connectionOf: (socket: Socket) => string;
}

export function createRemoteControl(dependencies: RemoteControlDependencies): Control {
  const {
    channel,
    answers,
    borrower,
    peers,
    connectionOf,
    options,
    observe,
    tracing,
    clock,
    random,
    logger,
  } = dependencies;
  const credits = new RateCredits({
    clock,
    reserve: (counter, wanted) => channel.ask('credits', { counter, wanted }),
  });
  return {
    ...{ options, observe, tracing, clock, random, logger },
    authenticator: remoteAuthenticator(dependencies),
    responses: dependencies.responses,
    authorizers: new Authorizers(),
    retries: remoteRetries(channel, clock),
    lookUp: ((name, ...words) =>
      answers.get(
        `${name}${JSON.stringify(words)}`,
        () => channel.ask('lookUp', { name, words }),
        ({ ok }) => (ok ? Number.POSITIVE_INFINITY : 0),
      )) as LookUp,
    count: (counter) => credits.count(counter),
    hold: () => undefined,
    async invoke(task, call, { client }) {
      const { featureLevel } = answers;
      if (featureLevel !== null) {
        const sent = callFor(task, call, { featureLevel });
        const local = peers.isPlaced(task.id)
          ? null
          : await tracedCall(dependencies, task.name, sent, (child) => borrower.invoke(task, child));
        const result = local ?? (await peers.invoke(task, sent));
        if (result !== null) return succeed(result);
      }
      const { address, socket } = client;
      const target = { connection: connectionOf(socket), address, taskId: task.id, tenant: tenantOf(task) };
      const answer = await channel.forward(
        target,
        task.selection ? { ...call, qualifier: task.selection.qualifier } : call,
      );
      // The call path resolves the name again, and must not find the deleted version in the cache.
      if (!answer.ok && answer.error.code === 'NOT_FOUND') answers.invalidate();
      return answer;
    },
  };
}

function remoteAuthenticator({ channel, answers, connectionOf }: RemoteControlDependencies): Authenticator {
  const identify = async (kind: CredentialKind, credential: string, mayWait: () => Promise<void>) => {
    const ask = (isWaiting: boolean): Promise<Queries['credential']['reply']> =>
      channel.ask('credential', { kind, credential, mayWait: isWaiting });
    const { known } = await answers.get(
      `${kind} ${credential}`,
      () => ask(false),
      ({ validMs }) => validMs,
    );
    if (known.ok || known.error !== 'UNDECIDED') return known;
    await mayWait();
    return (await ask(true)).known;
  };
  return {
    bearer: (token, mayWait) => identify('bearer', token, mayWait) as ReturnType<Authenticator['bearer']>,
    accessKey: (id, mayWait) => identify('accessKey', id, mayWait) as ReturnType<Authenticator['accessKey']>,
    vouchFor({ socket }) {
      const connection = connectionOf(socket);
      return answers.get(
        `localUser ${connection}`,
        () => channel.ask('localUser', { connection }),
        () => LOCAL_USER_MS,
      );
    },
  };
}
