/**
 * Binary encoding of messages, entries and the hard state. This is Raft's hot path, so the format is compact and
 * bypasses the schema library. The protocol id (`/fsched/link/1.0.0`) versions the messages, and the on-disk log
 * format (`level-log-store.ts`) versions entries and hard state. Decoding never throws; it returns an error value.
 */

import { isValid } from '../../../protocols/schema/check.ts';
import { MAX_MEMBERS, NodeId as NodeIdSchema } from '../../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { ByteReader, ByteWriter, MalformedError } from './byte-buffer.ts';
import type { LostLog } from './core-state.ts';
import type { Message } from './messages.ts';
import type { Checkpoint, Entry, HardState, NodeId } from './types.ts';

export interface CodecFailure {
  readonly code: 'MALFORMED';
  readonly message: string;
}

/** Each message's fields after its term, in wire order. A message's position in this list is its type number. */
const MESSAGES: readonly (readonly [Message['type'], ...(readonly string[])])[] = [
  ['vote-request', 'pre', 'lastIndex', 'lastTerm'],
  ['vote-response', 'pre', 'granted'],
  ['append', 'previousIndex', 'previousTerm', 'commitIndex', 'entries'],
  ['append-accepted', 'matchIndex'],
  ['append-rejected', 'previousIndex', 'hintIndex', 'hintTerm'],
  ['heartbeat', 'commitIndex'],
  ['heartbeat-response'],
  ['voters-request', 'configurationIndex', 'configurationTerm'],
  ['voters-response', 'configurationIndex', 'configurationTerm', 'voters'],
  ['install', 'index'],
  // Older builds know only the types above, and drop the following types as malformed.
  ['timeout-now'],
  ['transfer-vote-request', 'lastIndex', 'lastTerm'],
];
const NUMBERS = new Map(MESSAGES.map(([type], number) => [type, number]));
const FLAGS: ReadonlySet<string> = new Set(['pre', 'granted']);
const KINDS = ['noop', 'command', 'configuration'] as const;
/** Limit on the entries in one message. `maxAppendBytes` keeps real appends far below it. */
const MAX_ENTRIES = 65_536;

export function encodeMessage(message: Message): Uint8Array {
  const writer = new ByteWriter();
  const number = NUMBERS.get(message.type) ?? 0;
  writer.byte(number);
  writer.varint(message.term);
  const values = message as unknown as Readonly<Record<string, unknown>>;
  const [, ...fields] = MESSAGES[number] ?? [];
  for (const field of fields) {
    const value = values[field];
    if (typeof value === 'number') writer.varint(value);
    else if (typeof value === 'boolean') writer.byte(value ? 1 : 0);
    else if (message.type === 'append') writeEntries(writer, message.entries);
    else if (message.type === 'voters-response') writeIds(writer, message.voters);
  }
  return writer.finish();
}

export function decodeMessage(bytes: Uint8Array): Outcome<Message, CodecFailure> {
  return decodeWith(bytes, (reader) => {
    const [type, ...fields] = MESSAGES[reader.byte()] ?? malformed('the message is of an unknown type');
    const message: Record<string, unknown> = { type, term: reader.varint() };
    for (const field of fields) {
      if (field === 'entries') message[field] = readEntries(reader);
      else if (field === 'voters') message[field] = readIds(reader);
      else message[field] = FLAGS.has(field) ? readFlag(reader) : reader.varint();
    }
    return message as unknown as Message;
  });
}

export function encodeEntry(entry: Entry): Uint8Array {
  const writer = new ByteWriter();
  writeEntry(writer, entry);
  return writer.finish();
}

export function decodeEntry(bytes: Uint8Array): Outcome<Entry, CodecFailure> {
  return decodeWith(bytes, readEntry);
}

export function encodeHardState({ term, votedFor, commitIndex }: HardState): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(term);
  writer.text(votedFor ?? '');
  writer.varint(commitIndex);
  return writer.finish();
}

export function decodeHardState(bytes: Uint8Array): Outcome<HardState, CodecFailure> {
  return decodeWith(bytes, (reader) => {
    const term = reader.varint();
    const votedFor = reader.text();
    return { term, votedFor: votedFor === '' ? null : checkId(votedFor), commitIndex: reader.varint() };
  });
}

export function encodeCheckpoint({ index, term, configuration }: Checkpoint): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(index);
  writer.varint(term);
  writeEntry(writer, configuration);
  return writer.finish();
}

export function decodeCheckpoint(bytes: Uint8Array): Outcome<Checkpoint, CodecFailure> {
  return decodeWith(bytes, (reader) => {
    const index = reader.varint();
    const term = reader.varint();
    const configuration = readEntry(reader);
    const isWellFormed = configuration.kind === 'configuration' && configuration.index <= index;
    return isWellFormed ? { index, term, configuration } : malformed('a checkpoint has no configuration');
  });
}

export function encodeLost({ term, index, voters }: LostLog): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(term);
  writer.varint(index);
  writeIds(writer, voters);
  return writer.finish();
}

export function decodeLost(bytes: Uint8Array): Outcome<LostLog, CodecFailure> {
  return decodeWith(bytes, (reader) => ({
    term: reader.varint(),
    index: reader.varint(),
    voters: readIds(reader),
  }));
}

function decodeWith<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): Outcome<T, CodecFailure> {
  const reader = new ByteReader(bytes);
  try {
    const value = read(reader);
    reader.end();
    return succeed(value);
  } catch (error) {
    if (error instanceof MalformedError) return fail({ code: 'MALFORMED', message: error.message });
    throw error;
  }
}

function writeEntry(writer: ByteWriter, entry: Entry): void {
  writer.byte(KINDS.indexOf(entry.kind));
  writer.varint(entry.term);
  writer.varint(entry.index);
  if (entry.kind === 'command') writer.block(entry.data);
  if (entry.kind !== 'configuration') return;
  writeIds(writer, entry.configuration.voters);
  writeIds(writer, entry.configuration.learners);
}

function readEntry(reader: ByteReader): Entry {
  const kind = KINDS[reader.byte()] ?? malformed('the entry is of an unknown kind');
  const head = { term: reader.varint(), index: reader.varint() };
  if (kind === 'noop') return { ...head, kind };
  if (kind === 'command') return { ...head, kind, data: reader.block() };
  const voters = readIds(reader);
  const learners = readIds(reader);
  if (new Set([...voters, ...learners]).size !== voters.length + learners.length)
    malformed('a configuration has a duplicate node');
  return { ...head, kind, configuration: { voters, learners } };
}

function writeIds(writer: ByteWriter, ids: readonly NodeId[]): void {
  writer.varint(ids.length);
  for (const id of ids) writer.text(id);
}

function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  writer.varint(entries.length);
  for (const entry of entries) writeEntry(writer, entry);
}

function readEntries(reader: ByteReader): Entry[] {
  const entries: Entry[] = [];
  for (let left = reader.count(MAX_ENTRIES); left > 0; left -= 1) entries.push(readEntry(reader));
  return entries;
}

function readIds(reader: ByteReader): NodeId[] {
  const ids: NodeId[] = [];
  for (let left = reader.count(MAX_MEMBERS); left > 0; left -= 1) ids.push(checkId(reader.text()));
  return ids;
}

function readFlag(reader: ByteReader): boolean {
  const byte = reader.byte();
  return byte < 2 ? byte === 1 : malformed('a flag has an invalid value');
}

const checkId = (id: string): NodeId => (isValid(NodeIdSchema, id) ? id : malformed('a node id is invalid'));

function malformed(message: string): never {
  throw new MalformedError(message);
}
