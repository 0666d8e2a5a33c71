/** The log of the HTTP requests to a function. The node that received a request stores its entry. */

import Type from 'typebox';
import { amount, listOf, moment, name, oneOf, type Value, whole } from './fields.ts';
import {
  FunctionLog,
  GAP_REASONS,
  LogEntry,
  LogGap,
  LogSelection,
  MAX_GAPS,
  MAX_LOG_ENTRIES,
  NodeLog,
  NodeName,
} from './function-activity.ts';

export const MAX_LOGGED_METHOD = 32;
export const MAX_LOGGED_PATH = 256;

const requestFields = {
  atMs: moment({ description: 'When the request ended.' }),
  version: LogEntry.properties.version,
  requestId: name(128, { description: "The id under which the function's log has the request's output." }),
  method: Type.String({ maxLength: MAX_LOGGED_METHOD }),
  path: Type.String({
    maxLength: MAX_LOGGED_PATH,
    description: `The path without its query, cut to ${MAX_LOGGED_PATH} characters.`,
  }),
  status: whole({ description: 'The HTTP status, or 499 if the client left before it got one.' }),
  durationMs: amount({
    description: 'Time until the response ended, or until a WebSocket or an event stream began.',
  }),
  failed: Type.Boolean({ description: 'The status was 5xx, or the function failed under another status.' }),
};

export const RequestEntry = Type.Object({ sequence: LogEntry.properties.sequence, ...requestFields });
export type RequestEntry = Value<typeof RequestEntry>;

const STATUS = '([1-5](\\d\\d|xx)|failed)';
export const StatusFilter = Type.String({
  maxLength: 128,
  pattern: `^${STATUS}(,${STATUS})*$`,
  description: 'Only requests that match one of these, separated by commas: a status, a class or `failed`.',
  'x-expected': 'a list such as 404,5xx,failed',
});

/** Selects requests. `search` applies to the method and the path. */
export const RequestSelection = Type.Object({
  ...LogSelection.properties,
  status: Type.Optional(StatusFilter),
  minDurationMs: Type.Optional(amount()),
});
export type RequestSelection = Value<typeof RequestSelection>;

const gapFields = {
  reason: oneOf([...GAP_REASONS, 'sampled'], {
    description:
      'As in the logs, or sampled: about `count` requests that may match were above the rate that is logged.',
  }),
  atMs: LogGap.properties.atMs,
  count: LogGap.properties.count,
};
const RequestGap = Type.Object({ ...gapFields, sequence: LogGap.properties.sequence });
export type RequestGap = Value<typeof RequestGap>;

/** The selected requests of one series on one node. */
const RequestPart = Type.Object({
  ...NodeLog.properties,
  entries: listOf(RequestEntry, MAX_LOG_ENTRIES),
  gaps: listOf(RequestGap, MAX_GAPS),
});
export type RequestPart = Value<typeof RequestPart>;

export const NodeRequests = Type.Object({ parts: listOf(RequestPart, 2) });

export const RequestLog = Type.Object({
  ...FunctionLog.properties,
  entries: Type.Array(Type.Object({ ...requestFields, node: NodeName }), { description: 'Oldest first.' }),
  gaps: Type.Array(Type.Object({ node: NodeName, ...gapFields }), {
    description: 'What the members that responded are missing in the requested range.',
  }),
});
export type RequestLog = Value<typeof RequestLog>;
