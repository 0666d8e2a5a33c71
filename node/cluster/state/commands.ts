/**
 * Encodes commands as log entries: one byte of format version, then CBOR. A format change must take the next version
 * and keep reading the old ones, because logs outlive releases.
 */
import { check } from '../../../protocols/schema/check.ts';
import { Command } from '../../../protocols/schema/command.ts';
import { isRecord } from '../../../protocols/schema/event-filter.ts';
import { decode, decodeAny, encode } from '../../../protocols/wire/codec.ts';
import { WireError } from '../../../protocols/wire/error.ts';

/**
 * The current format version. When entries of formats 1 and 2 are applied, changes in a function's run time are
 * detected with rule 1 of `protocols/schema/change.ts`.
 */
const FORMAT = 2;

/** @throws WireError MALFORMED if the command violates its schema, so that it never reaches the log */
export const encodeCommand = (command: Command): Uint8Array => withFormat(FORMAT, encode(Command, command));

export function withFormat(format: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = format;
  bytes.set(body, 1);
  return bytes;
}

/**
 * Returns null for bytes that this release cannot decode. All nodes of one release reject such an entry alike, but a
 * newer release might apply it. The format version or a schema limit may therefore be raised only after every member
 * supports the new value.
 */
export function decodeCommand(data: Uint8Array): Command | null {
  const body = data.subarray(1);
  try {
    if (data[0] === FORMAT) return decode(Command, body);
    if (data[0] !== 1) return null;
    const upgraded = check(Command, fromFormat1(decodeAny(body)));
    return upgraded.ok ? upgraded.value : null;
  } catch (cause) {
    if (cause instanceof WireError) return null;
    throw cause;
  }
}

/** Upgrades a format 1 command with the fields that format 2 added: member rights, removal times and secrets. */
export function fromFormat1(command: unknown): unknown {
  if (!isRecord(command)) return command;
  const { type, member, task, spec } = command;
  switch (type) {
    case 'member-put':
      return { ...command, member: { ...OLD_MEMBER, ...Object(member) } };
    case 'member-remove':
      return { ...command, atMs: 0 };
    case 'task-create':
      return { ...command, task: { ...Object(task), secrets: [] } };
    case 'run-create':
      return { ...command, spec: { ...Object(spec), secrets: [] } };
    default:
      return command;
  }
}

const OLD_MEMBER = { apiToken: null, mayVote: true, joinedBy: null } as const;
