/** All runtimes, keyed by the runtime id that is stored in the Raft log. */
import type { Handler, Runtime } from '../../../protocols/schema/function.ts';
import { http } from './http/runtime.ts';
import { java } from './java/runtime.ts';
import { javascript } from './javascript/runtime.ts';
import { provided } from './provided/runtime.ts';
import { python } from './python/runtime.ts';
import type { HandlerRuntime, Language } from './types.ts';

export const LANGUAGES: Readonly<Record<Runtime, Language>> = { python, node: javascript, java };

export const RUNTIMES: Readonly<Record<Handler['runtime'], HandlerRuntime>> = {
  ...LANGUAGES,
  provided,
  http,
};
