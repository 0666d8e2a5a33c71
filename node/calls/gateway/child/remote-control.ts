/** A gateway's side of the call path for one listener. It answers from cached decisions of the daemon. */

import { tenantOfCaller } from '../../../../protocols/schema/callers.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { NO_TENANT } from '../../../base/lib/tenant-shares.ts';
import { AbandonedCalls } from '../../entries/abandoned-calls.ts';
import { Authorizers } from '../../entries/authorizers/authorizers.ts';
import type { KeySource } from '../../entries/authorizers/signing-keys.ts';
import type { Control } from '../../entries/control.ts';
import type { LookUp, Lookups } from '../../entries/lookups.ts';
import type { Host } from '../../entries/urls/host.ts';
import type { Authenticator } from '../../http/auth.ts';
import type { Endpoints } from '../../http/client.ts';
import { endpointsOf } from '../../http/client.ts';
import type { ConnectionShares } from '../../http/connection-shares.ts';
import { holderOf, overShare } from '../../http/connection-shares.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import { overBudget } from '../clients/buffer-budget.ts';
import type { SocketExchange } from '../clients/socket-exchange.ts';
import type { CredentialKind, ListenerName, Queries } from '../messages.ts';
import type { Accounts } from './accounts.ts';
import type { AnswerCache } from './answer-cache.ts';
import type { DaemonChannel } from './daemon-channel.ts';
import type { Dispatcher } from './dispatcher.ts';
import { RateCredits } from './rate-credits.ts';

/** Which local users are trusted can change without a change of the cluster state. */
const LOCAL_USER_MS = 1000;
/** So can an identity provider's keys. A new certificate or ACME account does not empty the cache either. */
const CACHED_MS: Partial<Record<keyof Lookups, number>> = {
  signingKeys: 30_000,
  keyPair: 5_000,
  thumbprint: 100,
};

export interface RemoteControlDependencies
  extends Pick<
    Control,
    | 'options'
    | 'responses'
    | 'retries'
    | 'sites'
    | 'observe'
    | 'logRequest'
    | 'tracing'
    | 'clock'
    | 'random'
    | 'logger'
  > {
  readonly listener: ListenerName;
  readonly isAlone?: () => boolean;
  readonly channel: Pick<DaemonChannel, 'ask'>;
  readonly answers: Pick<AnswerCache, 'get' | 'invalidate'>;
  readonly accounts: Pick<Accounts, 'of' | 'other'>;
  readonly shares: Pick<ConnectionShares, 'take'>;
  readonly dispatcher: Pick<Dispatcher, 'invoke' | 'reject'>;
}

/** The tenant that a successful lookup is about. */
function ownerOf(name: keyof Lookups, subject: unknown, found: unknown): string {
  if (name === 'signingKeys') return tenantOf(subject as KeySource);
  if (name === 'function') return tenantOf(found as ResolvedTask);
  if (name === 'endedReferences') return tenantOfCaller(subject as string);
  if (name !== 'host') return NO_TENANT;
  const host = found as Host;
  return host.type === 'refused' ? NO_TENANT : tenantOf(host);
}

export const remoteLookUp = ({
  channel,
  answers,
}: {
  channel: Pick<DaemonChannel, 'ask'>;
  answers: Pick<AnswerCache, 'get'>;
}): LookUp =>
  ((name, ...words) =>
    answers.get(
      // Only the last word of a key can have a space.
      name === 'signingKeys' ? JSON.stringify(words) : `${name} ${words[1] ?? ''} ${words[0]}`,
      () => channel.ask('lookUp', { name, words }),
      ({ ok }) => (ok ? (CACHED_MS[name] ?? Number.POSITIVE_INFINITY) : 0),
      (answer) => (answer.ok ? ownerOf(name, words[0], answer.value) : NO_TENANT),
    )) as LookUp;

export function createRemoteControl(dependencies: RemoteControlDependencies): Control<SocketExchange> {
  const { listener, channel, answers, accounts, shares, dispatcher } = dependencies;
  const credits = new RateCredits({
    ...dependencies,
    reserve: (counter, wanted) => channel.ask('credits', { listener, counter, wanted }),
  });
  return {
    ...dependencies,
    authenticator: remoteAuthenticator(dependencies),
    authorizers: new Authorizers(),
    abandoned: new AbandonedCalls(dependencies.clock),
    lookUp: remoteLookUp(dependencies),
    count: (counter) => credits.count(counter),
    charge: ({ pace }, payer) => pace.moveTo(payer === null ? accounts.other : accounts.of(payer)),
    hold(exchange, task) {
      const isFirst = exchange.task === null && !exchange.isClosed;
      exchange.task = task;
      if (!isFirst) return;
      const holder = holderOf(task);
      const release = exchange.hasRoom ? shares.take(holder, exchange.client.address) : null;
      if (release !== null) return exchange.onClose(release);
      dispatcher.reject(task);
      throw exchange.hasRoom ? overShare(holder, true) : overBudget();
    },
    async invoke(task, call, exchange, onFollow) {
      const answer = await dispatcher.invoke(task, call, exchange, onFollow);
      // The call path resolves the name again, and must not find the deleted version in the cache.
      if (!answer.ok && answer.error.code === 'NOT_FOUND') answers.invalidate();
      return answer;
    },
  };
}

function ownerOfCredential({ known }: Queries['credential']['reply']): string {
  if (!known.ok) return NO_TENANT;
  return ('principal' in known.value ? known.value.principal : known.value).tenant ?? NO_TENANT;
}

function remoteAuthenticator({ channel, answers, random }: RemoteControlDependencies): Authenticator {
  const connections = new WeakMap<Endpoints, string>();
  const identify = async (kind: CredentialKind, credential: string, mayWait: () => Promise<void>) => {
    const ask = (isWaiting: boolean): Promise<Queries['credential']['reply']> =>
      channel.ask('credential', { kind, credential, mayWait: isWaiting });
    const { known } = await answers.get(
      `${kind} ${credential}`,
      () => ask(false),
      ({ validMs }) => validMs,
      ownerOfCredential,
    );
    if (known.ok || known.error !== 'UNDECIDED') return known;
    await mayWait();
    return (await ask(true)).known;
  };
  return {
    bearer: (token, mayWait) => identify('bearer', token, mayWait) as ReturnType<Authenticator['bearer']>,
    accessKey: (id, mayWait) => identify('accessKey', id, mayWait) as ReturnType<Authenticator['accessKey']>,
    vouchFor({ socket }) {
      const connection = connections.get(socket) ?? random.id();
      connections.set(socket, connection);
      return answers.get(
        `localUser ${connection}`,
        () => channel.ask('localUser', { connection, endpoints: endpointsOf(socket) }),
        () => LOCAL_USER_MS,
        () => NO_TENANT,
      );
    },
  };
}
