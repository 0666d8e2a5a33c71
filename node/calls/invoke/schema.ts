/** The path and query of POST /functions/NAME/invoke. Runs take the same limits. */
import Type from 'typebox';
import { FunctionName, MaxSlowdown } from '../../../protocols/schema/fields.ts';

export const TimeLimitField = Type.Number({
  exclusiveMinimum: 0,
  maximum: 86_400,
  description: "Seconds after which the program is killed; default: the function's limit, else the node's.",
  'x-expected': 'a number of seconds above 0 and at most 86400',
  examples: [60],
});

/**
 * The schema has no `default`, because a generated client would send the default and so turn a best-effort run into a
 * run with a guaranteed slowdown limit.
 */
export const MaxSlowdownField = {
  ...MaxSlowdown,
  description:
    "Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort.",
};

export const InvokeParams = Type.Object({
  name: { ...FunctionName, description: 'NAME, NAME@VERSION or NAME@ALIAS.' },
});
export const InvokeQuery = Type.Object({
  durable: Type.Optional(Type.Boolean({ description: 'Execute the call as a durable run.' })),
  logs: Type.Optional(Type.Boolean({ description: 'Return the header fsched-log-tail with a direct call.' })),
  max_slowdown: Type.Optional(MaxSlowdownField),
  time_limit_seconds: Type.Optional(TimeLimitField),
});
