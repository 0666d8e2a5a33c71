/** Error messages for a join token that is no longer valid, shared by all code that detects such a token. */
import type { ProofRefusal } from '../../../protocols/schema/messages.ts';

const ANOTHER = 'create a new one on a member with: fsched token create --join';

export const TOKEN_ADVICE = {
  REVOKED: `the join token was revoked; ${ANOTHER}`,
  EXPIRED: `the join token has expired; ${ANOTHER}`,
  USED_UP: `the join token has reached its limit of uses; ${ANOTHER}`,
} as const satisfies Partial<Record<ProofRefusal, string>>;

export const isTokenFault = (code: string): code is keyof typeof TOKEN_ADVICE => code in TOKEN_ADVICE;
