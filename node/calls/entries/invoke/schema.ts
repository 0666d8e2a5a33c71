/** The path and query of POST /functions/NAME/invoke. */
import Type from 'typebox';
import { FunctionName, MaxSlowdownField, TimeLimitField } from '../../../../protocols/schema/fields.ts';

export const InvokeParams = Type.Object({
  name: { ...FunctionName, description: 'NAME, NAME@VERSION or NAME@ALIAS.' },
});
export const InvokeQuery = Type.Object({
  durable: Type.Optional(Type.Boolean({ description: 'Execute the call as a durable run.' })),
  logs: Type.Optional(Type.Boolean({ description: 'Return the header fsched-log-tail with a direct call.' })),
  max_slowdown: Type.Optional(MaxSlowdownField),
  time_limit_seconds: Type.Optional(TimeLimitField),
});
