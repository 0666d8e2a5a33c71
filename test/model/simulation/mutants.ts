/**
 * Bugs to plant in a copy of the sources, to check that the simulator finds them. `find` must occur exactly once in
 * `file`.
 */
import type { Hostility } from './hostile.ts';

export interface Mutant {
  readonly name: string;
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  /**
   * The hostile member that is needed to expose the bug.
   * @default none
   */
  readonly hostility?: Hostility;
  /** The test of the simulated cluster that must find it. @default the simulator of consensus */
  readonly on?: 'swarm' | 'storms';
  /** The features of the swarm that must meet, separated by commas. @default each seed draws its own */
  readonly features?: string;
  /** Further changes, if several lines guard against the bug. */
  readonly also?: readonly Pick<Mutant, 'file' | 'find' | 'replace'>[];
  /**
   * The first seed to try, so that a rare fault is found quickly. If the simulator changes, the search only takes
   * longer.
   * @default 1
   */
  readonly from?: number;
}

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'a schedule runs as another tenant',
    on: 'swarm',
    file: 'node/master/triggers/cron-runner.ts',
    find: '...(tenant !== undefined && { tenant }),',
    replace: '',
    from: 18,
  },
  {
    name: "a function's deletion leaves the schedules of its aliases",
    on: 'swarm',
    file: 'node/cluster/state/relations.ts',
    find: '(schedule, { isTarget }) => isTarget(schedule)',
    replace: '(schedule, { name }) => schedule.functionName === name',
  },
  {
    name: 'a rollback brings back the old values of secrets',
    on: 'swarm',
    features: 'secrets',
    file: 'node/master/functions/deploy-draft.ts',
    find: 'refusal ?? openSecrets({ id: newest.id, secrets: kept }, deps);',
    replace: 'refusal ?? openSecrets({ id: base.id, secrets: keptSecrets(base.secrets, request) }, deps);',
  },
  {
    name: "a project's deploy keeps an alias's canary",
    on: 'swarm',
    features: 'projects',
    file: 'node/master/projects/project-entry.ts',
    find: '  const { canary, ...stored } = stateStore.aliases.get(key) ?? { canary: undefined, taskId: null };\n',
    replace:
      '  const stored = stateStore.aliases.get(key) ?? { canary: undefined, taskId: null };\n  const { canary } = stored;\n',
  },
  {
    name: 'a new alias inherits the routes of a deleted one',
    on: 'swarm',
    features: 'domains',
    file: 'node/cluster/state/apply/aliases.ts',
    find: '    state.aliases.delete(key);\n    state.lambdaResources.delete(resourceOfAlias(key));\n    markDeletedQualifier(state, { tenant: key.tenant, name: referenceOf(key) });\n',
    replace:
      '    markDeletedQualifier(state, { tenant: key.tenant, name: referenceOf(key) });\n    state.aliases.delete(key);\n    state.lambdaResources.delete(resourceOfAlias(key));\n',
  },
  {
    name: 'a new route set inherits the domain of a deleted one',
    on: 'swarm',
    features: 'domains',
    file: 'node/cluster/state/apply/route-sets.ts',
    find: '    if (!state.routeSets.delete(name)) return NOT_FOUND;\n    detachDomains(state);\n',
    replace: '    detachDomains(state);\n    if (!state.routeSets.delete(name)) return NOT_FOUND;\n',
  },
  {
    name: 'a destination is called in the default tenant',
    on: 'swarm',
    features: 'failed-events',
    file: 'node/master/async-events/courier.ts',
    find: '    const submitted = await runs.submit({\n      tenant,\n',
    replace: '    const submitted = await runs.submit({\n',
  },
  {
    name: 'a replay forgets the alias of its event',
    on: 'swarm',
    features: 'failed-events',
    file: 'node/master/runs/event-spec.ts',
    find: '  const alias = /^\\d*$/.test(qualifier) ? null : qualifier;',
    replace: '  const alias = /^\\w*$/.test(qualifier) ? null : qualifier;',
  },
  {
    name: "a volume counts as used by another tenant's function",
    on: 'swarm',
    features: 'volumes',
    file: 'node/cluster/state/volumes.ts',
    find: '  { tenant, name }: Name,\n  tasks: readonly Task[],\n  newestOf: (task: Task) => Task | undefined,\n): Task | undefined {\n  const users = tasks.filter(\n    (task) => task.settings?.volumes?.some((each) => each.name === name) && tenantOf(task) === tenant,\n  );\n',
    replace:
      '  { name }: Name,\n  tasks: readonly Task[],\n  newestOf: (task: Task) => Task | undefined,\n): Task | undefined {\n  const users = tasks.filter((task) => task.settings?.volumes?.some((each) => each.name === name));\n',
  },
  {
    name: 'a worker keeps running with a replaced secret',
    on: 'swarm',
    features: 'servers,secrets',
    file: 'node/master/budgets/workers/fingerprint.ts',
    find: '    secretsFrom = id,\n',
    replace: "    none: secretsFrom = '',\n",
  },
  {
    name: "a snapshot loses a webhook's pending events",
    on: 'swarm',
    features: 'webhooks,runs,outages',
    file: 'node/cluster/state/webhooks.ts',
    find: 'splits && at < state.pending.length; at += MAX_PENDING_EVENTS',
    replace: 'splits && at + MAX_PENDING_EVENTS <= state.pending.length; at += MAX_PENDING_EVENTS',
  },
  {
    name: "an invoke-only token reaches a deleted function's namesake",
    on: 'swarm',
    features: 'tokens',
    file: 'node/cluster/state/apply/deleted-names.ts',
    find: 'calls.join() === token.calls?.join()',
    replace: 'calls.length === token.calls?.length',
  },
  {
    name: 'a long warning makes the status too long to encode',
    on: 'swarm',
    features: 'backups',
    file: 'protocols/schema/problem.ts',
    find: 'shortened(head + details + more, MAX_PROBLEM_LENGTH)',
    replace: 'head + details + more',
    also: [
      { file: 'protocols/wire/codec.ts', find: 'fit(schema, value)', replace: 'check(schema, value)' },
      {
        file: 'node/cluster/recovery/repository/restic-error.ts',
        find: ', MAX_COMPLAINT_LENGTH)',
        replace: ', 9999)',
      },
    ],
  },
  {
    name: 'the next tenant of a name inherits its consent',
    on: 'swarm',
    features: 'tenants,domains',
    file: 'node/cluster/state/apply/tenant-references.ts',
    find: "if (state.versions.supports('tenantReferences')) endReferences(state, (tenant) => tenant === name);",
    replace: '',
  },
  {
    name: "a project's deploy deletes a trigger without the scope for that",
    on: 'swarm',
    features: 'projects,event-sources',
    file: 'node/master/projects/project-effects.ts',
    find: '(kept.has(name) ? []',
    replace: '(true ? []',
  },
  {
    name: 'a repeated setup of backups resets their retention',
    on: 'swarm',
    features: 'backups',
    file: 'node/master/backups/plan.ts',
    find: 'Math.max(old?.keepSeconds ?? DEFAULT_KEEP_SECONDS, foundKeepSeconds)',
    replace: 'DEFAULT_KEEP_SECONDS',
  },
  {
    name: 'a failed backup prunes',
    on: 'swarm',
    features: 'backups',
    file: 'node/master/backups/upkeep.ts',
    find: 'isStateComplete ? await repository.catalog() : null',
    replace: 'await repository.catalog()',
    also: [
      {
        file: 'node/master/backups/backup-service.ts',
        find: 'if (!taken.isReadable) return taken;',
        replace: '',
      },
    ],
  },
  {
    name: 'placements that are proposed but not yet applied reserve no ways',
    file: 'node/master/scheduler/capacity/pending-placements.ts',
    find: 'return this.#allocated;',
    replace: 'return new AllocatedWays();',
  },
  {
    name: 'a plan allocates the same ways in two of its steps',
    file: 'node/master/scheduler/plan.ts',
    find: 'offers.allocate(demand, placement);',
    replace: '',
    from: 23,
  },
  {
    name: 'runs that share a pool are counted as if it were empty',
    file: 'node/master/scheduler/capacity/offers.ts',
    find: 'return poolWays(sharing + 1, minWays) - poolWays(sharing, minWays);',
    replace: 'return 0;',
    from: 27,
  },
  {
    name: 'a run is placed beside one that is measured',
    file: 'node/master/scheduler/capacity/offers.ts',
    find: '!takesRuns || here.alone > 0',
    replace: '!takesRuns',
    from: 7,
  },
  {
    name: 'a run gets more ways than its domain can allocate',
    file: 'node/master/scheduler/capacity/offers.ts',
    find: 'const ways = Math.min(all, freeWays + allocatedThere);',
    replace: 'const ways = all;',
  },
  {
    name: 'entries of earlier terms are committed by counting replicas (Raft, section 5.4.2, figure 8)',
    file: 'node/cluster/consensus/replication.ts',
    find: 'if (index <= s.commitIndex || s.log.termAt(index) !== s.term) return;',
    replace: 'if (index <= s.commitIndex) return;',
  },
  {
    name: 'acknowledging before the persist',
    file: 'node/cluster/consensus/core-state.ts',
    find: "    case 'append-accepted':\n      return true;",
    replace: "    case 'append-accepted':\n      return false;",
  },
  {
    name: 'votes leave before they are on disk',
    file: 'node/cluster/consensus/core-state.ts',
    find: 'return !message.pre && message.granted;',
    replace: 'return false;',
    from: 535,
  },
  {
    name: "the leader counts its own log before it is on disk (etcd-io/etcd#14370, 'acknowledging before the fsync')",
    file: 'node/cluster/consensus/replication.ts',
    find: 'id === s.id ? s.durability.index :',
    replace: 'id === s.id ? s.log.lastIndex :',
  },
  {
    name: 'a vote is given to a log that lags behind (section 5.4.1)',
    file: 'node/cluster/consensus/elections.ts',
    find: 'mayGrant && s.log.isUpToDate(lastIndex, lastTerm)',
    replace: 'mayGrant && s.log.isUpToDate(lastIndex + 9, lastTerm)',
    from: 7,
  },
  {
    name: 'two votes in a term (section 5.2)',
    file: 'node/cluster/consensus/elections.ts',
    find: 's.votedFor === from || (s.votedFor === null',
    replace: 's.votedFor === from || (true',
  },
  {
    name: 'appends are accepted without checking the previous entry (section 5.3)',
    file: 'node/cluster/consensus/following.ts',
    find: 'if (s.log.termAt(previousIndex) !== previousTerm) {',
    replace: 'if (s.log.termAt(previousIndex) === null) {',
    from: 14,
  },
  {
    name: 'a delayed, shorter append cuts the log (figure 2, AppendEntries step 3)',
    file: 'node/cluster/consensus/following.ts',
    find: 'const missing = s.log.firstMissing(entries);',
    replace: 'const missing = entries[0] ?? null;',
    from: 16,
  },
  {
    name: 'the commit index of a heartbeat is not clipped to what the follower holds',
    file: 'node/cluster/consensus/replication.ts',
    find: 'Math.min(progress.match, s.commitIndex)',
    replace: 's.commitIndex',
    from: 61,
  },
  {
    name: 'the append ABA race: a truncated write still counts when it is confirmed',
    file: 'node/cluster/consensus/core-state.ts',
    find: '    this.durability.truncated(index);\n',
    replace: '',
    from: 7,
  },
  {
    name: 'membership changes overlap, or precede the first commit of the term',
    file: 'node/cluster/consensus/proposals.ts',
    find: 's.log.termAt(s.commitIndex) !== s.term || s.configurations.index > s.commitIndex',
    replace: 'false',
    from: 298,
  },
  {
    name: 'a truncated configuration stays in force (thesis, section 4.1)',
    file: 'node/cluster/consensus/core-state.ts',
    find: '    this.configurations.truncate(index);\n',
    replace: '',
    from: 527,
  },
  {
    name: 'messages with a stale term get no response (etcd-io/etcd#8501)',
    file: 'node/cluster/consensus/core.ts',
    find: '    onEarlierTerm(s, from, message);\n',
    replace: '',
    from: 141,
  },
  {
    name: 'no pre-vote lease: a removed node unseats leaders (hashicorp/raft#524)',
    file: 'node/cluster/consensus/core.ts',
    find: 'if (hasRecentLeader(s, from)) return false;',
    replace: '',
  },
  {
    name: 'an append that overlaps compacted entries is treated as a conflict',
    file: 'node/cluster/consensus/following.ts',
    find: 'index >= s.log.baseIndex;',
    replace: 'index >= 0;',
    from: 10,
  },
  {
    name: 'a snapshot records a configuration from after its index',
    file: 'node/cluster/consensus/core.ts',
    find: 'configuration: configurations.at(index)',
    replace: 'configuration: configurations.newest',
    from: 699,
  },
  {
    name: 'a follower that needs compacted entries is offered no snapshot',
    file: 'node/cluster/consensus/replication.ts',
    find: "    s.send(to, { type: 'install', index: s.log.baseIndex });\n",
    replace: '',
  },
  {
    name: 'voters refuse the successor that their leader chose (thesis, section 3.10)',
    file: 'node/cluster/consensus/core.ts',
    find: "    case 'vote-request':\n      if (hasRecentLeader",
    replace: "    case 'vote-request':\n    case 'transfer-vote-request':\n      if (hasRecentLeader",
  },
  {
    name: 'a leader whose successor never campaigns refuses proposals for ever',
    file: 'node/cluster/consensus/transfer.ts',
    find: 's.now - since >= s.options.electionTicks',
    replace: 'false',
  },
  {
    name: 'a leader confirms a read with responses to an earlier round (thesis, section 6.4)',
    file: 'node/cluster/consensus/reads.ts',
    find: 's.progress.get(id)?.answeredRound === s.round,',
    replace: '(s.progress.get(id)?.answeredRound ?? 0) > 0,',
    from: 45,
  },
  {
    name: 'a new leader reads before it knows what is committed (section 8)',
    file: 'node/cluster/consensus/reads.ts',
    find: '  if (s.log.termAt(s.commitIndex) !== s.term) return;\n',
    replace: '',
    from: 81,
  },
  {
    name: 'a node votes although its disk has lost what it acknowledged',
    file: 'node/cluster/consensus/elections.ts',
    find: 'const mayGrant = s.lost === null && ',
    replace: 'const mayGrant = ',
    from: 164,
  },
  {
    name: 'a learner leads',
    file: 'node/cluster/consensus/admission.ts',
    find: "  if (!isTrusted(s, from)) return 'not-a-voter';\n",
    replace: '',
    hostility: 'learner',
  },
  {
    name: 'a member outside of the configuration leads',
    file: 'node/cluster/consensus/admission.ts',
    find: 'if (isVoter(s.configuration, id)) return true;',
    replace: 'if (!isMember(s.configuration, id)) return true;',
    hostility: 'outsider',
  },
  {
    name: 'a removed member leads',
    file: 'node/cluster/consensus/admission.ts',
    find: 'return s.reportedBy.size > 0 || !isSettled(s) ? trusted(s).has(id) : false;',
    replace: 'return trusted(s).has(id) || isVoter(s.configurations.previous, id);',
    hostility: 'removed',
  },
  {
    name: 'a removed voter keeps its vote through a configuration that it announced earlier',
    file: 'node/cluster/consensus/admission.ts',
    find: 'const ids = new Set(ownIds(s));',
    replace: 'const ids = new Set([...ownIds(s), ...s.vouched.keys()]);',
    hostility: 'removed',
  },
  {
    name: 'votes are given to learners',
    file: 'node/cluster/consensus/admission.ts',
    find: "return isTrusted(s, from) ? null : 'not-a-voter';",
    replace: 'return null;',
    hostility: 'learner',
  },
  {
    name: 'a message from a learner advances the term',
    file: 'node/cluster/consensus/admission.ts',
    find: 'message.term <= s.term || mayRaiseTerm(s, from, message.term)',
    replace: 'true',
    hostility: 'learner',
  },
  {
    name: 'a list of voters is accepted from any sender',
    file: 'node/cluster/consensus/admission.ts',
    find: 'for (const id of ids) for (const other of s.reportedBy.get(id)?.voters ?? []) ids.add(other);',
    replace: 'for (const { voters } of s.reportedBy.values()) for (const other of voters) ids.add(other);',
    hostility: 'outsider',
  },
  {
    name: 'a lagging node is not sent the newer voters',
    file: 'node/cluster/consensus/admission.ts',
    find: 'if (!isLater({ index, term }, asked)) return;',
    replace: 'if (!isLater({ index, term }, asked) || asked.index > 0) return;',
    from: 43,
  },
  {
    name: 'a second leader of the term ends the process',
    file: 'node/cluster/consensus/admission.ts',
    find: "if (isSecondLeader) return 'second-leader';",
    replace: "if (isSecondLeader) throw new Error('two leaders');",
    hostility: 'lying voter',
  },
  {
    name: 'entries are accepted out of order',
    file: 'node/cluster/consensus/admission.ts',
    find: "message.type === 'append' && !isWellFormed(message) ? 'unsound-append' : null",
    replace: 'null',
    hostility: 'lying voter',
    from: 11,
  },
  {
    name: 'an implausibly high term is adopted',
    file: 'node/cluster/consensus/terms.ts',
    find: 'term <= Math.max(nowMs, ALWAYS_PLAUSIBLE_TERM)',
    replace: 'true || nowMs > ALWAYS_PLAUSIBLE_TERM',
    hostility: 'meddling voter',
  },
  {
    name: 'a learner that never answered is alive and caught up',
    file: 'node/cluster/consensus/membership.ts',
    find: 'return { id, alive: active, caughtUp, mayVote };',
    replace: 'return { id, alive: active || !caughtUp, caughtUp: true, mayVote };',
    hostility: 'silent',
  },
  {
    name: 'a new master does not dispatch runs that an earlier one placed',
    on: 'storms',
    file: 'node/master/runs/reconciler.ts',
    find: '!predatesBoot(run))\n        await this.#deps.dispatcher.send(run);',
    replace: '!predatesBoot(run))\n        continue;',
    from: 121,
  },
  {
    name: 'the deletion of a version drops its accepted events',
    on: 'storms',
    file: 'node/master/functions/delete-task.ts',
    find: ', forDeletion: true',
    replace: '',
    from: 9,
  },
  {
    name: 'accepted events lose their destination with their alias or version',
    on: 'storms',
    file: 'node/cluster/state/event-settings.ts',
    find: 'functions.taskNamed(outlet.functionName, outlet.tenant)',
    replace: 'undefined',
    from: 9,
  },
];
