/** W3C trace context (https://www.w3.org/TR/trace-context/), which identifies one span of a distributed trace. */
import Type from 'typebox';
import type { Value } from './fields.ts';

export const TraceParent = Type.String({
  pattern: '^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$',
  description: 'W3C trace context, in the format of the traceparent header.',
  'x-expected': 'a traceparent such as 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01',
});
export type TraceParent = Value<typeof TraceParent>;

const HEADER = /^(?!ff)([0-9a-f]{2})-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/;

/**
 * Parses a traceparent header or variable, and returns null if it is invalid. Later format versions are accepted,
 * because they start with the same fields.
 */
export function readTraceParent(text: unknown): TraceParent | null {
  const [, version, trace, span, flags, more] = (typeof text === 'string' && HEADER.exec(text.trim())) || [];
  if (trace === undefined || (version === '00' && more !== undefined)) return null;
  return `00-${trace}-${span}-${flags}`;
}

export const traceIdOf = (at: TraceParent): string => at.slice(3, 35);
export const spanIdOf = (at: TraceParent): string => at.slice(36, 52);
/** Whether the trace's `sampled` flag is set, so that its spans are exported. */
export const isSampled = (at: TraceParent): boolean => (Number.parseInt(at.slice(53), 16) & 1) === 1;
