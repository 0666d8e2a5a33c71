/** What became of a member, after its name: for all who tell people of events. */
export const MEMBER_WORDS = {
  'member-joined': 'has joined',
  'member-left': 'was removed',
  'member-drained': 'is drained: it gets no new runs',
  'member-undrained': 'gets runs again',
} as const;
