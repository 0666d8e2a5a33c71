---------------------------------- MODULE RaftTrace ----------------------------------
(* Checks that Raft.tla allows what real cores did. `recorder.ts` records each step of each core as a list of actions
   and the resulting state. TLC follows a trace to its end, or rejects it at a line. *)
EXTENDS Recorded, TLC \* tlc.ts generates Recorded, which extends Raft and defines `Traces`

VARIABLES
  trace, line,
  writes  \* by node, the writes that are not yet known to be durable: [number, state]

here == <<trace, line>>

State(i) ==
  [ term |-> term[i], vote |-> vote[i], leader |-> leader[i], commit |-> commit[i],
    role |-> IF role[i] = "pre-candidate" THEN "candidate" ELSE role[i],
    lastIndex |-> Len(log[i]), lastTerm |-> LastTerm(log[i]) ]

\* The possible disks after a power cut or a stop: any prefix of the node's pending writes may have completed.
Found(i) == {disk[i]} \cup {writes[i][k].state : k \in DOMAIN writes[i]}

Asked(e, type) ==
  {r \in requests : r.type = type /\ r.from = e.from /\ r.term = e.term
                    /\ r.lastIndex = e.lastIndex /\ r.lastTerm = e.lastTerm}

\* The snapshot at the start of a log may have a higher commit index than the last write.
Restarts(i, c) ==
  \E found \in Found(i) :
    /\ c \in found.commit..Max(found.commit, commit[i])
    /\ Start(i, found, [found EXCEPT !.commit = c])

Written(i, number) ==
  LET done == {k \in DOMAIN writes[i] : writes[i][k].number <= number}
  IN Save(i, writes[i][Highest(done)].state)

Acts(e) ==
  LET i == e.node
  IN CASE e.action = "restart" -> Restarts(i, e.commit)
       [] e.action = "install" -> \E from \in Node, found \in Found(i) : Install(i, from, e.commit, found)
       [] e.action = "written" -> Written(i, e.number)
       [] e.action = "hear term" -> HearTerm(i, e.term)
       [] e.action = "give up" -> GiveUp(i)
       [] e.action = "start pre-vote" -> StartPreVote(i)
       [] e.action = "grant pre-vote" -> \E r \in Asked(e, "pre-vote") : GrantPreVote(i, r)
       [] e.action = "campaign" -> Campaign(i)
       [] e.action = "tell to campaign" -> TellToCampaign(i, e.to)
       [] e.action = "obey leader" -> ObeyLeader(i, e.term)
       [] e.action = "answer candidate" -> \E r \in Asked(e, e.type) : AnswerCandidate(i, r)
       [] e.action = "lead" -> Lead(i)
       [] e.action = "propose" -> Propose(i)
       [] e.action = "propose change" -> ProposeChange(i, e.next)
       [] e.action = "commit" -> Commit(i, e.commit)
       [] e.action = "take append" -> TakeAppend(i, e.term, e.match, e.commit)
       [] e.action = "take heartbeat" -> TakeHeartbeat(i, e.term, e.commit)
       [] OTHER -> UNCHANGED all

Writes(e) ==
  writes' = [writes EXCEPT ![e.node] =
    CASE e.action \in {"restart", "install"} -> <<>>
      [] e.action = "written" -> SelectSeq(@, LAMBDA write : write.number > e.number)
      [] e.action = "write" -> Append(@, [number |-> e.number, state |-> Memory(e.node)])
      [] OTHER -> @]

Init ==
  /\ trace \in DOMAIN Traces
  /\ line = 1
  /\ writes = [i \in Node |-> <<>>]
  /\ Begin(Traces[trace].founders)

Next ==
  /\ line <= Len(Traces[trace].events)
  /\ line' = line + 1
  /\ UNCHANGED trace
  /\ \E e \in {Traces[trace].events[line]} :
       /\ Acts(e)
       /\ Writes(e)
       /\ e.state # None => (State(e.node) = e.state)'

\* This is a constraint, so that TLC evaluates it for each line. tlc.ts reads from its output how far each trace was
\* followed. Safety is checked only at the end, because the state retains the history that it needs.
Told == (line > Len(Traces[trace].events) => Safety) => PrintT(<<"followed", trace, line - 1>>)
======================================================================================
