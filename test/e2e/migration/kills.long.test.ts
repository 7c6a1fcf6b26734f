// A migration is killed after each of its writes. It needs no real hosts, but takes too long for CI.
import "../../support/many-listeners.js";
import { describeKills } from "../../cli/migration/kills.js";

describeKills(1);
