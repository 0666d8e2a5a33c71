import Type from 'typebox';
import { oneOf, sentence, type Value } from './fields.ts';

export const LimitStatus = Type.Object(
  {
    memory: oneOf(['cgroup', 'sampled']),
    cpus: oneOf(['cgroup', 'none']),
    processes: oneOf(['cgroup', 'prlimit', 'none']),
    warning: Type.Optional(sentence({ description: 'Which limits are not enforced, why, and what to do.' })),
  },
  { description: 'How this node enforces the limits of a run.' },
);
export type LimitStatus = Value<typeof LimitStatus>;
