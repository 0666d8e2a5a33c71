/** The shape of a command handler. Handlers are deterministic, and hold the rules that span several tables. */
import type { TableVersions } from '../../../../protocols/schema/capacity.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import type { State } from '../registry.ts';
import { OK } from '../results.ts';
import type { ApplyResult } from '../types.ts';

type CommandsByType = { [C in Command as C['type']]: C };
export type CommandOf<T extends Command['type']> = CommandsByType[T];

export type Handlers = {
  readonly [T in Command['type']]: (state: State, command: CommandOf<T>) => ApplyResult;
};

/** Increments a table's change counter and returns success. */
export function changed(state: State, counter: keyof TableVersions): ApplyResult {
  state.versions.counters[counter] += 1;
  return OK;
}
