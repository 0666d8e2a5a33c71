------------------------------------ MODULE Raft ------------------------------------
(* Raft as node/cluster/consensus implements it. It specifies what nodes may do, but not when. Each action names the function
   that it models.

   Appends, heartbeats and snapshot offers are not modelled as messages. Whatever a leader sends in a term is a part of
   its log in that term, which only grows. `reign` records that log, and a follower may receive any part of it, at any
   time, in any order, repeatedly or never.

   A node's promise (a vote or an acknowledgement) counts only once it is on disk, and a crash withdraws the others. A
   slow write is therefore indistinguishable from one that completed when it began.

   Not modelled: time and randomness (any timeout may fire at any moment), flow control, the filtering of senders
   (`admission.ts`: any message may be lost anyway), the content of commands, damaged disks (`lost-log.ts`), and reads
   (`reads.ts`: their messages change no state). *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
  Node,
  Term,     \* 1..n: the terms that are explored
  None,     \* no node, no leader, no configuration
  Polite    \* FALSE: no pre-votes and no leader stickiness. That allows more behaviours, with fewer states.

VARIABLES
  \* The volatile state of each node.
  term, vote, log, commit, role, leader,
  \* The durable state of each node.
  disk,
  \* By term: its leader, and that leader's log and commit index in the term.
  reign,
  requests,  \* vote and pre-vote requests
  votes,     \* granted votes and pre-votes
  acks,      \* by node and term: how much of the log of that term's leader the node has acknowledged
  told,      \* the timeout-now messages: their recipient and term
  highest    \* the highest term that any node has reached

memory == <<term, vote, log, commit, role, leader>>
said == <<reign, requests, votes, acks, told, highest>>
all == <<memory, disk, said>>

Max(a, b) == IF a > b THEN a ELSE b
Min(a, b) == IF a < b THEN a ELSE b
Highest(S) == IF S = {} THEN 0 ELSE CHOOSE a \in S : \A b \in S : b <= a

------------------------------------------------------------------------------------
(* Logs and configurations. An entry has its term, and a configuration or None. *)

LastTerm(l) == IF Len(l) = 0 THEN 0 ELSE l[Len(l)].term

\* The length of the common prefix. It is usually the whole shorter log, which TLC compares faster.
Agreed(a, b) ==
  LET shorter == Min(Len(a), Len(b))
      differs(k) == a[k] # b[k]
  IN IF SubSeq(a, 1, shorter) = SubSeq(b, 1, shorter) THEN shorter
     ELSE (CHOOSE k \in 1..shorter : differs(k) /\ \A other \in 1..(k - 1) : ~differs(other)) - 1

Changes(l) == {k \in 1..Len(l) : l[k].configuration # None}
ConfigurationAt(l, k) == IF k = 0 THEN [voters |-> {}, learners |-> {}] ELSE l[k].configuration

\* The newest configuration in the log applies, whether or not it is committed (thesis, section 4.1).
Configuration(l) == ConfigurationAt(l, Highest(Changes(l)))
IsMajority(nodes, voters) == 2 * Cardinality(nodes \cap voters) > Cardinality(voters)

\* configuration.ts, applyChange: a single server at a time.
Steps(c) ==
  LET with(voters, learners) == [voters |-> voters, learners |-> learners]
      fewer == IF Cardinality(c.voters) = 1 THEN {} ELSE c.voters
  IN     {with(c.voters, c.learners \cup {n}) : n \in Node \ (c.voters \cup c.learners)}
    \cup {with(c.voters \cup {n}, c.learners \ {n}) : n \in c.learners}
    \cup {with(c.voters \ {n}, c.learners \cup {n}) : n \in fewer}
    \cup {with(c.voters \ {n}, c.learners) : n \in fewer}
    \cup {with(c.voters, c.learners \ {n}) : n \in c.learners}

------------------------------------------------------------------------------------
(* Promises and their durability (messages.ts, ORDER CONTRACT). A disk in a later term keeps every promise of an
   earlier term: it was written after the promise, and the node never acts in that term again. *)

Memory(i) == [term |-> term[i], vote |-> vote[i], log |-> log[i], commit |-> commit[i]]

KeepsVote(d, v) == d.term > v.term \/ (d.term = v.term /\ d.vote = v.to)
KeepsLog(d, t, k) ==
  CASE d.term > t -> k
    [] d.term = t /\ reign[t] # None -> Min(k, Agreed(d.log, reign[t].log))
    [] OTHER -> 0

Vote(from, to, t) == [pre |-> FALSE, from |-> from, to |-> to, term |-> t]
PreVote(from, to, t) == [pre |-> TRUE, from |-> from, to |-> to, term |-> t]

\* A pre-vote promises nothing, and a request for votes is the candidate's vote for itself.
HasLeft(v) == v.pre \/ KeepsVote(disk[v.from], v)
WasAsked(r) == r.type = "pre-vote" \/ HasLeft(Vote(r.from, r.from, r.term))
Acknowledged(i, t) == KeepsLog(disk[i], t, acks[i][t])

Voters(pre, i, t) == {v.from : v \in {w \in votes : w.pre = pre /\ w.to = i /\ w.term = t /\ HasLeft(w)}}

\* A write completes. `state` is the node's memory at the start of the write.
Save(i, state) ==
  /\ disk' = [disk EXCEPT ![i] = state]
  /\ UNCHANGED <<memory, said>>

\* The node starts from `found`. `before` is what its disk held when it last sent anything.
Start(i, before, found) ==
  /\ disk' = [disk EXCEPT ![i] = found]
  /\ term' = [term EXCEPT ![i] = found.term]
  /\ vote' = [vote EXCEPT ![i] = found.vote]
  /\ log' = [log EXCEPT ![i] = found.log]
  /\ commit' = [commit EXCEPT ![i] = found.commit]
  /\ role' = [role EXCEPT ![i] = "follower"]
  /\ leader' = [leader EXCEPT ![i] = None]
  /\ votes' = {v \in votes : v.from # i \/ v.pre \/ KeepsVote(before, v)}
  /\ requests' = {r \in requests :
       r.from # i \/ r.type = "pre-vote" \/ KeepsVote(before, Vote(i, i, r.term))}
  /\ acks' = [acks EXCEPT ![i] = [t \in Term |-> KeepsLog(before, t, acks[i][t])]]
  /\ UNCHANGED <<reign, told, highest>>

Restart(i) == Start(i, disk[i], disk[i])

\* Snapshot installation (driver.ts): another node's applied state after entry k replaces the log up to k. Later
\* entries stay if the log contains entry k itself.
Install(i, from, k, before) ==
  /\ k \in (commit[i] + 1)..commit[from]
  /\ LET image == SubSeq(log[from], 1, k)
         holds == Len(before.log) >= k /\ before.log[k].term = image[k].term
         rest == IF holds THEN SubSeq(before.log, k + 1, Len(before.log)) ELSE <<>>
     IN /\ LastTerm(image) <= term[i]
        /\ Start(i, before, [term |-> term[i], vote |-> vote[i], log |-> image \o rest, commit |-> k])

------------------------------------------------------------------------------------
(* Roles (roles.ts) *)

\* becomeFollower, for a term that is not below the node's own.
Follow(i, t, l) ==
  /\ term' = [term EXCEPT ![i] = t]
  /\ vote' = [vote EXCEPT ![i] = IF t > term[i] THEN None ELSE @]
  /\ role' = [role EXCEPT ![i] = "follower"]
  /\ leader' = [leader EXCEPT ![i] = IF Polite THEN l ELSE None]

\* Any response may carry a later term.
HearTerm(i, t) ==
  /\ t \in (term[i] + 1)..highest
  /\ Follow(i, t, None)
  /\ UNCHANGED <<log, commit, disk, said>>

\* A follower times out, a candidate lacks votes, or a leader loses its majority, its disk or its own vote.
GiveUp(i) ==
  /\ role[i] # "follower" \/ leader[i] # None
  /\ Follow(i, term[i], None)
  /\ UNCHANGED <<log, commit, disk, said>>

------------------------------------------------------------------------------------
(* Elections (elections.ts, transfer.ts) *)

\* A voter that an uncommitted entry removes may campaign too: no other node may have that entry (thesis, figure 4.6).
MayCampaign(i) ==
  LET newest == Highest(Changes(log[i]))
      previous == Highest(Changes(log[i]) \ {newest})
  IN \/ i \in ConfigurationAt(log[i], newest).voters
     \/ newest > commit[i] /\ i \in ConfigurationAt(log[i], previous).voters

Request(type, i, t) ==
  [type |-> type, from |-> i, term |-> t, lastIndex |-> Len(log[i]), lastTerm |-> LastTerm(log[i])]

IsUpToDate(r, l) == r.lastTerm > LastTerm(l) \/ (r.lastTerm = LastTerm(l) /\ r.lastIndex >= Len(l))
Upholds(i, candidate) == Polite /\ (role[i] = "leader" \/ leader[i] \notin {None, candidate})
IsFree(i, candidate) == vote[i] = candidate \/ (vote[i] = None /\ leader[i] = None)

StartPreVote(i) ==
  /\ Polite /\ role[i] # "leader" /\ MayCampaign(i) /\ term[i] + 1 \in Term
  /\ role' = [role EXCEPT ![i] = "pre-candidate"]
  /\ leader' = [leader EXCEPT ![i] = None]
  /\ requests' = requests \cup {Request("pre-vote", i, term[i] + 1)}
  /\ votes' = votes \cup {PreVote(i, i, term[i] + 1)}
  /\ UNCHANGED <<term, vote, log, commit, disk, reign, acks, told, highest>>

GrantPreVote(i, r) ==
  /\ r.type = "pre-vote" /\ r.from # i
  /\ \/ r.term > term[i] /\ ~Upholds(i, r.from)
     \/ r.term = term[i] /\ IsFree(i, r.from)
  /\ IsUpToDate(r, log[i])
  /\ votes' = votes \cup {PreVote(i, r.from, r.term)}
  /\ UNCHANGED <<memory, disk, reign, requests, acks, told, highest>>

\* startElection. A new term has no leader yet.
StartElection(i, t, type) ==
  /\ t \in Term
  /\ term' = [term EXCEPT ![i] = t]
  /\ vote' = [vote EXCEPT ![i] = i]
  /\ role' = [role EXCEPT ![i] = "candidate"]
  /\ leader' = [leader EXCEPT ![i] = None]
  /\ requests' = requests \cup {Request(type, i, t)}
  /\ votes' = votes \cup {Vote(i, i, t)}
  /\ highest' = Max(highest, t)
  /\ UNCHANGED <<log, commit, disk, reign, acks, told>>

Campaign(i) ==
  /\ IF Polite
     THEN role[i] = "pre-candidate" /\ IsMajority(Voters(TRUE, i, term[i] + 1), Configuration(log[i]).voters)
     ELSE MayCampaign(i)
  /\ StartElection(i, term[i] + 1, "vote")

\* pursueTransfer: the successor has the whole log, and all of it is committed.
TellToCampaign(i, to) ==
  /\ role[i] = "leader" /\ to # i /\ to \in Configuration(log[i]).voters
  /\ commit[i] = Len(log[i]) /\ Acknowledged(to, term[i]) >= Len(log[i])
  /\ told' = told \cup {[to |-> to, term |-> term[i]]}
  /\ UNCHANGED <<memory, disk, reign, requests, votes, acks, highest>>

\* onTimeoutNow
ObeyLeader(i, t) ==
  /\ [to |-> i, term |-> t] \in told
  /\ t > term[i] \/ (t = term[i] /\ role[i] # "leader")
  /\ MayCampaign(i)
  /\ StartElection(i, t + 1, "transfer")

\* onVoteRequest, including the step to a later term. A transfer request overrides leader stickiness.
AnswerCandidate(i, r) ==
  LET isLater == r.term > term[i]
      grants == (isLater \/ IsFree(i, r.from)) /\ IsUpToDate(r, log[i])
  IN /\ r.type # "pre-vote" /\ r.from # i /\ r.term >= term[i] /\ WasAsked(r)
     /\ isLater => r.type = "transfer" \/ ~Upholds(i, r.from)
     /\ isLater \/ grants
     /\ term' = [term EXCEPT ![i] = r.term]
     /\ vote' = [vote EXCEPT ![i] = IF grants THEN r.from ELSE None]
     /\ role' = [role EXCEPT ![i] = IF isLater THEN "follower" ELSE @]
     /\ leader' = [leader EXCEPT ![i] = IF isLater THEN None ELSE @]
     /\ votes' = IF grants THEN votes \cup {Vote(i, r.from, r.term)} ELSE votes
     /\ UNCHANGED <<log, commit, disk, reign, requests, acks, told, highest>>

IsElected(i) ==
  role[i] = "candidate" /\ IsMajority(Voters(FALSE, i, term[i]), Configuration(log[i]).voters)

------------------------------------------------------------------------------------
(* The leader's log (roles.ts, proposals.ts, replication.ts) *)

\* The leader acknowledges its own entries like any node: they count once they are on its disk.
AppendOwn(i, configuration) ==
  LET l == Append(log[i], [term |-> term[i], configuration |-> configuration])
  IN /\ log' = [log EXCEPT ![i] = l]
     /\ reign' = [reign EXCEPT ![term[i]] = [leader |-> i, log |-> l, commit |-> commit[i]]]
     /\ acks' = [acks EXCEPT ![i][term[i]] = Len(l)]

\* becomeLeader, with the no-op entry that commits the entries of earlier terms (section 8).
Lead(i) ==
  /\ IsElected(i)
  /\ role' = [role EXCEPT ![i] = "leader"]
  /\ leader' = [leader EXCEPT ![i] = IF Polite THEN i ELSE None]
  /\ AppendOwn(i, None)
  /\ UNCHANGED <<term, vote, commit, disk, requests, votes, told, highest>>

Propose(i) ==
  /\ role[i] = "leader"
  /\ AppendOwn(i, None)
  /\ UNCHANGED <<term, vote, commit, role, leader, disk, requests, votes, told, highest>>

\* One change at a time, and none before an entry of the leader's own term is committed.
ProposeChange(i, next) ==
  /\ role[i] = "leader"
  /\ commit[i] > 0 /\ log[i][commit[i]].term = term[i]
  /\ Highest(Changes(log[i])) <= commit[i]
  /\ next \in Steps(Configuration(log[i]))
  /\ AppendOwn(i, next)
  /\ UNCHANGED <<term, vote, commit, role, leader, disk, requests, votes, told, highest>>

\* advanceCommit: counts only entries of the leader's own term (section 5.4.2), in the newest configuration.
Commit(i, k) ==
  /\ role[i] = "leader"
  /\ k \in (commit[i] + 1)..Len(log[i])
  /\ log[i][k].term = term[i]
  /\ IsMajority({n \in Node : Acknowledged(n, term[i]) >= k}, Configuration(log[i]).voters)
  /\ commit' = [commit EXCEPT ![i] = k]
  /\ reign' = [reign EXCEPT ![term[i]].commit = k]
  /\ UNCHANGED <<term, vote, log, role, leader, disk, requests, votes, acks, told, highest>>

------------------------------------------------------------------------------------
(* Followers (following.ts) *)

\* hearLeader
Hear(i, t) ==
  /\ t >= term[i] /\ reign[t] # None /\ reign[t].leader # i
  /\ Follow(i, t, reign[t].leader)

\* onAppend, for a matching append. Afterwards the logs agree up to k. Only a conflict deletes entries.
TakeAppend(i, t, k, c) ==
  /\ Hear(i, t)
  /\ k \in commit[i]..Len(reign[t].log)
  /\ c \in commit[i]..Max(commit[i], Min(k, reign[t].commit))
  /\ log' = [log EXCEPT ![i] = IF k <= Agreed(@, reign[t].log) THEN @ ELSE SubSeq(reign[t].log, 1, k)]
  /\ commit' = [commit EXCEPT ![i] = c]
  /\ acks' = [acks EXCEPT ![i][t] = Max(@, k)]
  /\ UNCHANGED <<disk, reign, requests, votes, told, highest>>

\* onHeartbeat: the commit index never exceeds what the follower has acknowledged. Also models a rejected append.
TakeHeartbeat(i, t, c) ==
  /\ Hear(i, t)
  /\ c = commit[i] \/ c \in (commit[i] + 1)..Min(Len(log[i]), Min(reign[t].commit, Acknowledged(i, t)))
  /\ commit' = [commit EXCEPT ![i] = c]
  /\ UNCHANGED <<log, disk, said>>

------------------------------------------------------------------------------------
(* A cluster begins with one entry, which its first voters have on disk. *)

Begin(founders) ==
  LET first == [term |-> 1, configuration |-> founders]
      empty == [term |-> 0, vote |-> None, log |-> <<>>, commit |-> 0]
      founded == [term |-> 1, vote |-> None, log |-> <<first>>, commit |-> 1]
  IN /\ disk = [i \in Node |-> IF i \in founders.voters THEN founded ELSE empty]
     /\ term = [i \in Node |-> disk[i].term]
     /\ vote = [i \in Node |-> None]
     /\ log = [i \in Node |-> disk[i].log]
     /\ commit = [i \in Node |-> disk[i].commit]
     /\ role = [i \in Node |-> "follower"]
     /\ leader = [i \in Node |-> None]
     /\ reign = [t \in Term |-> None]
     /\ requests = {} /\ votes = {} /\ told = {}
     /\ acks = [i \in Node |-> [t \in Term |-> 0]]
     /\ highest = 1

------------------------------------------------------------------------------------
(* Safety invariants (Raft paper, figure 3) *)

\* At most one leader per term: no node can be elected in a term that has had a leader.
ElectionSafety == \A i \in Node : IsElected(i) => reign[term[i]] = None

OneVoteATerm ==
  \A v, w \in votes : (~v.pre /\ ~w.pre /\ v.from = w.from /\ v.term = w.term) => v.to = w.to

\* If two logs have an entry with the same index and term, they are equal up to that entry.
LogMatching ==
  \A i, j \in Node :
    LET agreed == Agreed(log[i], log[j])
    IN \A k \in (agreed + 1)..Min(Len(log[i]), Len(log[j])) : log[i][k].term # log[j][k].term

\* Every committed entry is in the log of every leader of a later term.
LeaderCompleteness ==
  \A t, later \in Term :
    (t < later /\ reign[t] # None /\ reign[later] # None)
      => Agreed(reign[t].log, reign[later].log) >= reign[t].commit

\* No two nodes apply different entries at the same index.
StateMachineSafety ==
  \A i, j \in Node : Agreed(log[i], log[j]) >= Min(commit[i], commit[j])

\* No leader that a node still accepts contradicts its commits, so 'contradicts-commit' means a lie or data loss.
NobodyContradicts ==
  \A i \in Node, t \in Term :
    (t >= term[i] /\ reign[t] # None) => Agreed(log[i], reign[t].log) >= commit[i]

\* No entry has a later term than its node. core-state.ts refuses to start with such a log.
NoLaterEntries == \A i \in Node : LastTerm(log[i]) <= term[i]

Safety ==
  /\ ElectionSafety /\ OneVoteATerm
  /\ LogMatching /\ NoLaterEntries
  /\ LeaderCompleteness /\ StateMachineSafety /\ NobodyContradicts
=====================================================================================
