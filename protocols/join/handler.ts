import { isDeepStrictEqual } from 'node:util';
import type { Stream } from '@libp2p/interface';
import { inviteAsResponder, type ProofJudge, proveAsResponder, readHello } from '../proof/handler.ts';
import type { CredentialLookup, TokenCredential } from '../proof/index.ts';
import { JoinRequest, JoinResponse, type ProofHello, type ShownProof } from '../schema/messages.ts';
import { fail, type Outcome, succeed } from '../schema/outcome.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { type Timers, within } from '../wire/deadline.ts';
import { WireError } from '../wire/error.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';
import { MAX_FRAME_BYTES, PROOF_LIMIT_MS, purposeOf, RESPONSE_LIMIT_MS } from './index.ts';

export interface JoinHandlerOptions {
  /** The token with which this node can be invited. Null if this node is not waiting for an invitation. */
  readonly credential: TokenCredential | null;
  readonly lookUp: CredentialLookup;
  readonly self: string;
  readonly peer: string;
}

export interface JoinHandlerDependencies {
  readonly timers: Timers;
  readonly judge: ProofJudge;
  /** `proof` is the dialler's proof of its token, or null if the dialler is a member that sends an invitation. */
  readonly onRequest: (request: JoinRequest, proof: ShownProof | null) => Promise<JoinResponse>;
}

/**
 * Serves one stream. Returns true if authentication with the join token succeeded and a response was sent.
 * @throws WireError
 */
export async function serveJoin(
  stream: Stream,
  options: JoinHandlerOptions,
  dependencies: JoinHandlerDependencies,
): Promise<boolean> {
  const { timers, judge, onRequest } = dependencies;
  const reader = new StreamReader(stream);
  const received = await within(stream, PROOF_LIMIT_MS, timers, async () => {
    const hello = await readHello(reader);
    const proved = await prove(stream, reader, hello, options, judge);
    if (proved.ok) return { proof: proved.value, request: await readRequest(reader, hello) };
    await finishWriting(stream);
    return null;
  });
  if (received === null) return false;
  await within(stream, RESPONSE_LIMIT_MS, timers, async () => {
    await sendMessage(
      stream,
      JoinResponse,
      await onRequest(received.request, received.proof),
      MAX_FRAME_BYTES,
    );
    await finishWriting(stream);
  });
  return true;
}

async function prove(
  stream: Stream,
  reader: StreamReader,
  hello: ProofHello,
  { credential, lookUp, self, peer }: JoinHandlerOptions,
  judge: ProofJudge,
): Promise<Outcome<ShownProof | null, unknown>> {
  const ends = { dialler: peer, responder: self };
  if (hello.bearer !== null) return proveAsResponder(stream, reader, hello, lookUp, ends, judge);
  const refusal = await inviteAsResponder(stream, reader, hello, credential, ends, judge);
  return refusal === null ? succeed(null) : fail(refusal);
}

/** Reads the join request, and throws unless its type and content match what the proof signed. */
async function readRequest(
  reader: StreamReader,
  { purpose, about, bearer }: ProofHello,
): Promise<JoinRequest> {
  const request = await readMessage(reader, JoinRequest, MAX_FRAME_BYTES);
  const proved = { purpose, about: Uint8Array.from(about) };
  const isKind = (request.type === 'invite') === (bearer === null);
  if (isKind && isDeepStrictEqual(purposeOf(request), proved)) return request;
  throw new WireError('MALFORMED', 'the request differs from the one that was signed');
}
