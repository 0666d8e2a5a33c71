/**
 * Converts the records of `fsched-log-1` to format 2. Format 1 has protobuf entries, JSON commands and a JSON cluster
 * identity. Every member converts its own log, so the result must depend on nothing but the record.
 */
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { encode } from 'cborg';
import { check } from '../../../protocols/schema/check.ts';
import { Command } from '../../../protocols/schema/command.ts';
import { encodeEntry, encodeHardState } from '../consensus/codec.ts';
import type { Entry } from '../consensus/types.ts';
import { decodeCommand, encodeCommand, fromFormat1 } from '../state/commands.ts';
import { LOG_PREFIX, VALUE_PREFIX } from './log-keys.ts';

const ENTRY = { term: 1, index: 2, noop: 3, command: 4, configuration: 5 } as const;
const CONFIGURATION = { voters: 1, learners: 2 } as const;
const HARD_STATE = { term: 1, votedFor: 2, commitIndex: 3 } as const;

const toText = (bytes: Uint8Array): string => new TextDecoder('utf-8', { fatal: true }).decode(bytes);
/** Late builds of format 1 already wrote CBOR. */
const isJson = (bytes: Uint8Array): boolean => bytes[0] === '{'.charCodeAt(0);

/** @throws if the record is damaged or has no valid equivalent */
export function convertRecord(key: string, bytes: Uint8Array): Uint8Array {
  if (key.startsWith(LOG_PREFIX)) return encodeEntry(readEntry(bytes));
  if (key === 'hard') {
    const state = readMessage(bytes);
    return encodeHardState({
      term: state.integer(HARD_STATE.term),
      votedFor: state.blocks(HARD_STATE.votedFor).map(toText)[0] ?? null,
      commitIndex: state.integer(HARD_STATE.commitIndex),
    });
  }
  if (key === `${VALUE_PREFIX}cluster` && isJson(bytes))
    return encode({ format: 1, removed: false, ...JSON.parse(toText(bytes)) });
  return bytes;
}

interface Message {
  integer(field: number): number;
  blocks(field: number): readonly Uint8Array[];
}

function readMessage(bytes: Uint8Array): Message {
  const integers = new Map<number, number>();
  const blocks = new Map<number, Uint8Array[]>();
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const [field, type] = reader.tag();
    if (type === WireType.Varint) integers.set(field, Number(reader.uint64()));
    else if (type === WireType.LengthDelimited)
      blocks.set(field, [...(blocks.get(field) ?? []), reader.bytes()]);
    else throw new Error(`unexpected protobuf wire type ${type}`);
  }
  return { integer: (field) => integers.get(field) ?? 0, blocks: (field) => blocks.get(field) ?? [] };
}

function readEntry(bytes: Uint8Array): Entry {
  const entry = readMessage(bytes);
  const head = { term: entry.integer(ENTRY.term), index: entry.integer(ENTRY.index) };
  if (entry.blocks(ENTRY.noop).length > 0) return { ...head, kind: 'noop' };
  const [command] = entry.blocks(ENTRY.command);
  if (command) return { ...head, kind: 'command', data: encodeCommand(retireModel(readCommand(command))) };
  const [members] = entry.blocks(ENTRY.configuration).map(readMessage);
  if (!members) throw new Error('the entry has no payload');
  const voters = members.blocks(CONFIGURATION.voters).map(toText);
  const learners = members.blocks(CONFIGURATION.learners).map(toText);
  return { ...head, kind: 'configuration', configuration: { voters, learners } };
}

function readCommand(bytes: Uint8Array): Command {
  const value = isJson(bytes) ? fromFormat1(JSON.parse(toText(bytes), upgradeField)) : decodeCommand(bytes);
  const command = check(Command, value);
  if (!command.ok) throw new Error(command.error);
  return command.value;
}

/** Fields that JSON commands could omit, by the key of the enclosing object. */
const DEFAULTS: Readonly<Record<string, object>> = {
  profile: { note: null },
  spec: { droppedParameters: null, choice: null, sensitive: true, measure: null },
  result: { measurement: null, cacheUse: null, isolation: null, llc: null },
  measurement: { processes: null },
};

function upgradeField(key: string, value: unknown): unknown {
  // Times were not required to be integers.
  if (typeof value === 'number') return /[MN]s$/.test(key) ? Math.ceil(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  if (key === 'choice' && 'expected' in value) return { ...value, expectedSlowdown: value.expected };
  return Object.hasOwn(DEFAULTS, key) ? { ...DEFAULTS[key], ...value } : value;
}

/**
 * Retires a model from a format 1 log. Its weights are for feature version 1, which is no longer computed. If it
 * stayed the current model, it could not be loaded and would block all training. Without the model, the cluster trains
 * again from its profiles.
 */
function retireModel(command: Command): Command {
  if (command.type !== 'model-put' && command.type !== 'model-drop') return command;
  const { trainedAtMs: atMs, node, base } = command.model;
  const subject = `model trained from version ${base}, for obsolete features`;
  return {
    type: 'audit',
    entry: { atMs, who: 'log migration', tokenId: null, node, action: 'retire', subject },
  };
}
