---------------------------------- MODULE RaftModel ----------------------------------
(* Explores every behaviour of small clusters. The .cfg files in this directory set the bounds. *)
EXTENDS Raft, TLC

CONSTANTS
  Founders,    \* the first voters
  Longest,     \* the maximum log length
  MostChanges, \* the maximum number of membership changes
  Prompt       \* TRUE: each write reaches the disk before any other action

Elections(i) ==
  \/ StartPreVote(i)
  \/ Campaign(i)
  \/ Lead(i) /\ Len(log'[i]) <= Longest
  \/ Polite /\ GiveUp(i)
  \/ \E t \in Term : HearTerm(i, t)
  \/ \E r \in requests : GrantPreVote(i, r) \/ AnswerCandidate(i, r)

\* If Polite is FALSE, any node may campaign at any time, so transfers add nothing.
Handovers(i) == Polite /\ (\E n \in Node : TellToCampaign(i, n) \/ \E t \in Term : ObeyLeader(i, t))

Replication(i) ==
  \/ Len(log[i]) < Longest /\ Propose(i)
  \/ \E k \in 1..Longest : Commit(i, k)
  \/ \E t \in Term, k, c \in 0..Longest : TakeAppend(i, t, k, c)
  \/ \E t \in Term, c \in 0..Longest : TakeHeartbeat(i, t, c)

Membership(i) ==
  /\ Len(log[i]) < Longest
  /\ Cardinality(Changes(log[i])) <= MostChanges
  /\ \E next \in Steps(Configuration(log[i])) : ProposeChange(i, next)

IsBehind(i) == disk[i] # Memory(i)

\* A crash that loses no state is the same as GiveUp.
Crashes(i) == IsBehind(i) /\ Restart(i)

Images(i) == \E from \in Node, k \in 1..Longest : Install(i, from, k, disk[i])

Init == Begin([voters |-> Founders, learners |-> {}])
Next ==
  \/ \E i \in Node : IsBehind(i) /\ Save(i, Memory(i))
  \/ /\ Prompt => \A i \in Node : ~IsBehind(i)
     /\ \E i \in Node :
          Elections(i) \/ Handovers(i) \/ Replication(i) \/ Membership(i) \/ Crashes(i) \/ Images(i)

Alike == Permutations(Founders)

\* The view omits messages that can no longer have an effect: no node returns to a term below the one on its disk.
Leads(t) == \E i \in Node : term[i] = t /\ role[i] = "leader"
IsAhead(r) == IF r.type = "pre-vote" THEN disk[r.from].term < r.term ELSE \E i \in Node : disk[i].term <= r.term
Relevant ==
  << memory, disk, reign, highest,
     {r \in requests : IsAhead(r)},
     {v \in votes : disk[v.to].term < v.term \/ (term[v.to] = v.term /\ role[v.to] = "candidate")},
     [i \in Node |-> [t \in Term |-> IF disk[i].term <= t \/ Leads(t) THEN acks[i][t] ELSE 0]],
     {m \in told : disk[m.to].term <= m.term} >>
======================================================================================
