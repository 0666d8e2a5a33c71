import type { Stream } from '@libp2p/interface';
import { inviteAsDialler, proveAsDialler } from '../proof/client.ts';
import type { Credential, CredentialLookup, ProofParties } from '../proof/index.ts';
import { JoinRequest, JoinResponse, type ProofRefusal } from '../schema/messages.ts';
import { fail, type Outcome, succeed } from '../schema/outcome.ts';
import type { TokenId } from '../schema/token.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { type Timers, within } from '../wire/deadline.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';
import { MAX_FRAME_BYTES, PROOF_LIMIT_MS, purposeOf, RESPONSE_LIMIT_MS } from './index.ts';

export interface JoinClientOptions {
  /** The credential for joining. If it is null, this node can only invite other nodes. */
  readonly credential: Credential | null;
  /** Looks up the token of an invited node. */
  readonly lookUp: CredentialLookup;
  /** Peer ids of the two ends of the stream. */
  readonly self: string;
  readonly peer: string;
}

export interface JoinAnswer {
  readonly response: JoinResponse;
  /**
   * For an invitation, the id of the join token that the invited node proved it has. Null if the dialler proved its
   * own credential.
   */
  readonly tokenId: TokenId | null;
}

/** Authenticates over a new stream, sends the request, reads the response and closes the stream. @throws WireError */
export async function requestJoin(
  stream: Stream,
  request: JoinRequest,
  options: JoinClientOptions,
  dependencies: { readonly timers: Timers },
): Promise<JoinAnswer | { readonly refusal: ProofRefusal }> {
  const { timers } = dependencies;
  const reader = new StreamReader(stream);
  const parties = { dialler: options.self, responder: options.peer, ...purposeOf(request) };
  const proved = await within<Outcome<TokenId | null, ProofRefusal>>(stream, PROOF_LIMIT_MS, timers, () =>
    request.type === 'invite'
      ? inviteAsDialler(stream, reader, options.lookUp, parties)
      : proveToken(stream, reader, options.credential, parties),
  );
  if (!proved.ok) {
    stream.abort(new Error('the token was not proved'));
    return { refusal: proved.error };
  }
  return within(stream, RESPONSE_LIMIT_MS, timers, async () => {
    await sendMessage(stream, JoinRequest, request, MAX_FRAME_BYTES);
    const response = await readMessage(reader, JoinResponse, MAX_FRAME_BYTES);
    await finishWriting(stream);
    return { response, tokenId: proved.value };
  });
}

async function proveToken(
  stream: Stream,
  reader: StreamReader,
  credential: Credential | null,
  parties: ProofParties,
): Promise<Outcome<null, ProofRefusal>> {
  if (credential === null) return fail('NO_TOKEN');
  const refusal = await proveAsDialler(stream, reader, credential, parties);
  return refusal === null ? succeed(null) : fail(refusal);
}
