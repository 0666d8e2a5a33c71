/** The permission to open one call link (../call-link/). */
import Type from 'typebox';
import { bytes, oneOf, type Value } from './fields.ts';

/** Calls with and without a stream use separate links, so that small calls do not wait behind bulk data. */
export const LinkKind = oneOf(['buffered', 'streamed']);
export type LinkKind = Value<typeof LinkKind>;

/** `ticket` is the id of the pass. It has nothing to do with a call's ticket. */
export const LinkPass = Type.Object({ ticket: Type.String({ pattern: '^[0-9a-f]{32}$' }), key: bytes(32) });
export type LinkPass = Value<typeof LinkPass>;
