/**
 * Chooses a function's interpreter on one node. The master and the node both use this module, so they choose the same
 * interpreter.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Deployment } from '../../../protocols/schema/function.ts';
import {
  type InterpreterRequirement,
  LANGUAGE_IDS,
  type OfferedInterpreter,
} from '../../../protocols/schema/runtime-version.ts';
import { excludesVersion } from './version-range.ts';

export type InterpreterOffers = Pick<CapacityNotice, 'platforms' | 'interpreters'>;

/** Returns the interpreter that a function needs from its node, or null if the function needs no interpreter. */
export function requirementOf(deployment: Deployment | undefined): InterpreterRequirement | null {
  if (deployment?.interpreter !== undefined) return deployment.interpreter;
  const runtime =
    LANGUAGE_IDS.find((id) => id === deployment?.handler?.runtime) ??
    deployment?.handler?.language ??
    deployment?.dependencies?.runtime;
  return runtime === undefined ? null : { runtime, versions: '' };
}

export const chooseInterpreter = <T extends OfferedInterpreter>(
  offered: readonly T[],
  { runtime, versions }: InterpreterRequirement,
): T | undefined =>
  offered.find((each) => each.runtime === runtime && !excludesVersion(versions, each.version));

/** Returns the platform of the interpreter that a node would choose, or undefined if no interpreter fits. */
export const platformOn = (
  { interpreters = [] }: InterpreterOffers,
  requirement: InterpreterRequirement,
): string | undefined => chooseInterpreter(interpreters, requirement)?.platform;
