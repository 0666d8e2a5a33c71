/** A request as the ledger records it. Pure. */
import type { Reply } from '../../caller.ts';

/** Moments are milliseconds of the wall clock, made distinct by fractions. */
export interface Span {
  readonly from: number;
  /** For a request without a clear response, this is infinite until the cluster has settled. */
  until: number;
}

export interface Sent {
  readonly route: string;
  readonly tenant: string;
  /** The parts of the path, decoded. */
  readonly words: readonly string[];
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Reply['json'];
  readonly reply: Reply;
  readonly fate: 'accepted' | 'refused' | 'unknown';
  readonly span: Span;
  /** When it was sent, or when the fault began during which a node may still have had an earlier state. */
  readonly seenFrom: number;
  readonly mayOperate: boolean;
  /** The function to which a version's or an array's id in the request belongs. */
  readonly owner: { readonly tenant: string; readonly name: string } | undefined;
}

/** Each event, command and queue that the swarm draws has a stamp of its own, which names the cause of an execution. */
export const stampIn = (value: unknown): string | undefined =>
  /cause-\d+/.exec(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''))?.[0];

export const nameIn = (reference: string): string => reference.split('@')[0] ?? '';
