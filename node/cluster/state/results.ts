/** The common results of applying a command. */
import type { ApplyResult } from './types.ts';

export const OK: ApplyResult = { ok: true };
export const NOT_FOUND: ApplyResult = { ok: false, code: 'NOT_FOUND' };
export const STALE: ApplyResult = { ok: false, code: 'STALE' };
export const EXISTS: ApplyResult = { ok: false, code: 'EXISTS' };
export const FULL: ApplyResult = { ok: false, code: 'FULL' };
export const IN_USE: ApplyResult = { ok: false, code: 'IN_USE' };
