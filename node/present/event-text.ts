/** What became of a member, after its name: for all who tell people of events. */
export const MEMBER_WORDS = {
  'member-joined': 'has joined',
  'member-left': 'was removed',
  'member-drained': 'is drained: it accepts no new runs',
  'member-undrained': 'accepts runs again',
} as const;
