import Type from 'typebox';
import { oneOf, sentence, type Value, whole } from './fields.ts';

export const LimitStatus = Type.Object(
  {
    memory: oneOf(['cgroup', 'sampled']),
    cpus: oneOf(['cgroup', 'none']),
    processes: oneOf(['cgroup', 'prlimit', 'none']),
    priority: Type.Optional(
      oneOf(['cgroup', 'sched-idle', 'sched-idle-permanent', 'none'], {
        description:
          'How best-effort runs yield the CPU to direct calls. With `sched-idle-permanent`, a lowered process cannot be raised again.',
      }),
    ),
    shares: Type.Optional(
      oneOf(['cgroup', 'nice', 'pause'], {
        description: 'How tenants get their CPU shares, and calls with a slowdown target their priority.',
      }),
    ),
    cache_time_sharing: Type.Optional(
      Type.Boolean({
        description: 'Whether heavy neighbours are paused while a sensitive call with a target computes.',
      }),
    ),
    swap_bytes: Type.Optional(whole({ description: 'The swap to which idle instances are paged out.' })),
    plain_swap: Type.Optional(
      Type.Boolean({
        description:
          'Whether some swap is neither zram nor encrypted. Instances with secrets are then not paged out.',
      }),
    ),
    no_paging: Type.Optional(
      sentence({ description: 'Why idle instances are not paged out, and what to do.' }),
    ),
    warning: Type.Optional(sentence({ description: 'Which limits are not enforced, why, and what to do.' })),
  },
  { description: 'How this node enforces the limits of a run.' },
);
export type LimitStatus = Value<typeof LimitStatus>;
