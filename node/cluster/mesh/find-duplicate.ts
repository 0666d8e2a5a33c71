/**
 * Checks whether another process uses this node's key. This node makes the check itself, so that another peer's claim
 * cannot shut this node down. The check dials with a temporary identity, because libp2p does not dial its own peer id.
 * The Noise handshake proves that the other process has the key.
 */
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Connection, Libp2p } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { ControlCaller } from '../../../protocols/control/client.ts';
import { CONTROL_PROTOCOL } from '../../../protocols/control/index.ts';
import { deadline } from '../../../protocols/wire/deadline.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { DialRules } from '../../base/net/dial-rules.ts';
import type { NodeId } from '../consensus/types.ts';
import { dialable } from './dialable.ts';
import type { ProcessReport } from './duplicate-peer-detector.ts';
import { createDialler, type WithIdentify } from './libp2p-settings.ts';
import { openStream } from './open-stream.ts';
import { type ProcessStart, readStart } from './process-start.ts';

/** A live process responds within this time. The timeout also bounds how long a stale address can delay startup. */
const RESPONSE_TIMEOUT_MS = 2_000;

/**
 * Requests the addresses of the remote process and its start record, which identifies the process. Returns null if the
 * process sends no record in time.
 */
export async function requestStart(
  host: Libp2p<WithIdentify>,
  connection: Connection,
  clock: Clock,
  limitMs = RESPONSE_TIMEOUT_MS,
): Promise<ProcessReport | null> {
  using limit = deadline(limitMs, clock);
  try {
    const answer = await host.services.identify.identify(connection, { signal: limit.signal });
    const start = readStart(answer.agentVersion);
    return start && { start, addresses: answer.listenAddrs.map(String) };
  } catch {
    return null;
  }
}

/**
 * Tells the remote process to check `addresses` for a duplicate of itself. That process may exit before it responds.
 */
export async function notifyDuplicate(
  connection: Connection,
  addresses: readonly string[],
  clock: Clock,
): Promise<void> {
  try {
    const options = { clock, limitMs: RESPONSE_TIMEOUT_MS };
    const stream = await openStream(connection, CONTROL_PROTOCOL, options);
    const request = { type: 'twin', addresses } as const;
    const caller = new ControlCaller(stream, { timers: clock });
    await caller.call(request, { timeoutMs: RESPONSE_TIMEOUT_MS });
    await caller.close();
  } catch {
    // The caller rejects the duplicate whether or not the notification arrived.
  }
}

/**
 * Returns the first of `addresses` at which a duplicate of this node runs, or null.
 * @param isDuplicate decides from the start record of the process that has this node's key. The record is null for
 * older releases.
 */
export async function findDuplicate(
  self: NodeId,
  addresses: readonly string[],
  { clock, rules, isDuplicate }: FindDuplicateDependencies,
): Promise<string | null> {
  if (addresses.length === 0) return null;
  const host = await createDialler(await generateKeyPair('Ed25519'));
  await host.start();
  const look = async (address: string): Promise<string | null> => {
    using limit = deadline(RESPONSE_TIMEOUT_MS, clock);
    try {
      const permitted = await dialable(multiaddr(`${address}/p2p/${self}`), rules);
      if (permitted.length === 0) return null;
      // Dial each address separately, because one of them may lead to this process.
      const connection = await host.dial([...permitted], { signal: limit.signal, force: true });
      return isDuplicate((await requestStart(host, connection, clock))?.start ?? null) ? address : null;
    } catch {
      return null;
    }
  };
  try {
    const found = await Promise.all(addresses.map(look));
    return found.find((address) => address !== null) ?? null;
  } finally {
    await host.stop();
  }
}

interface FindDuplicateDependencies {
  readonly clock: Clock;
  readonly rules: DialRules;
  readonly isDuplicate: (start: ProcessStart | null) => boolean;
}
