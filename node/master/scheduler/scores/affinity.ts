/** Prefers the nodes that have most of a demand's preferred labels. */
import type { Score } from '../types.ts';

export const affinity: Score = {
  kind: 'exact',
  code: 'preferred-label',
  text: 'lacked a label that it prefers',
  create: () => ({
    prepare: ({ prefers }) =>
      prefers === undefined
        ? null
        : ({ labels }) => prefers.filter((label) => !labels?.includes(label)).length,
  }),
};
