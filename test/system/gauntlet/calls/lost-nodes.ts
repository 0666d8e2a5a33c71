/** Scenarios in which the entry node gets no response from the host. No connection is reset. */
import {
  byClient,
  causeOf,
  isFailed,
  lastSentMs,
  latencyOf,
  sentIn,
  sentTo,
  TIME_LIMIT_MS,
} from './analysis.ts';
import { cutLink, dropPackets, pauseDaemon } from './faults.ts';
import { atMost, inSeconds, within } from './report.ts';
import type { Scenario, Stage } from './stage.ts';
import {
  type Fault,
  type Roles,
  slowestRecoveryMs,
  startCalls,
  startThreeNodes,
  suffer,
} from './three-nodes.ts';

export const link: Scenario = {
  title: 'the entry node cannot reach the host, and the master reaches both',
  seconds: 20,
  async play(stage, faultMs) {
    const roles = await startThreeNodes(stage);
    await startCalls(stage, roles);
    const fault = await suffer(stage, faultMs, cutLink(stage, roles));
    await stage.caller.finish();
    const clients = [...byClient(sentIn(stage.caller.calls, fault)).values()];
    const silent = clients.filter((calls) =>
      calls.every((call) => isFailed(call) || call.endedAtMs >= fault.untilMs),
    );
    const figures = [
      atMost('functions that answered nothing', silent.length, 0, clients.length),
      within('all functions are served again', slowestRecoveryMs(stage, fault), 5000),
    ];
    return { fault, figures };
  },
};

const unresponsive = (title: string, faultOf: (stage: Stage, roles: Roles) => Fault): Scenario => ({
  title,
  seconds: 25,
  async play(stage, faultMs) {
    const roles = await startThreeNodes(stage);
    await startCalls(stage, roles);
    const fault = await suffer(stage, faultMs, faultOf(stage, roles));
    await stage.caller.finish();
    const calls = sentIn(stage.caller.calls, fault);
    const lost = sentTo(
      roles.host.name,
      calls.filter((call) => isFailed(call) || latencyOf(call) > TIME_LIMIT_MS),
      stage.executions,
    );
    const hung = calls.filter((call) => latencyOf(call) > TIME_LIMIT_MS);
    const crashes = lost.filter((call) => /FUNCTION_FAILED crash/.test(causeOf(call)));
    const figures = [
      within('the last call that was sent to the host', lastSentMs(lost, fault), 2000),
      {
        what: 'the last call that hung, there or at the entry node',
        seen: inSeconds(lastSentMs(hung, fault)),
      },
      within(
        'the longest call, with a time limit of 3 s',
        Math.max(...calls.map(latencyOf)),
        TIME_LIMIT_MS + 2000,
      ),
      atMost('URL calls that report the lost node as a crash', crashes.length, 0),
      { what: 'all functions are served again', seen: inSeconds(slowestRecoveryMs(stage, fault)) },
    ];
    return { fault, figures };
  },
});

export const pause = unresponsive("SIGSTOP of the host's daemon", pauseDaemon);
export const drop = unresponsive("the host's packets are dropped", dropPackets);
