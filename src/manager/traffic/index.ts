/**
 * The traffic watcher counts the requests to canaries and to their old tasks. It carries out `promote-after`, and says
 * when the canaries get no traffic.
 *
 * What must stay true:
 * TW1  it promotes only canaries that are due, and only if one of them got traffic or the service had none.
 * TW2  a task that cannot be measured never counts as a task without traffic.
 * TW3  the nodes keep the counters, so a new leader knows the requests from before its election.
 * TW4  the canaries of a site are rolled back only by a test that holds at all looks together. A new leader counts
 *      their answers again.
 *
 * Start at judge.ts. tally.ts adds up the readings, and watcher.ts is the loop. For sites, start at error-test.ts.
 */
import { AnswerWatcher, type AnswerWatcherModules } from "./answer-watcher.js";
import { TrafficWatcher, type TrafficWatcherModules } from "./watcher.js";

export function trafficLoops(modules: TrafficWatcherModules & AnswerWatcherModules) {
  return { traffic: new TrafficWatcher(modules), answers: new AnswerWatcher(modules) };
}
