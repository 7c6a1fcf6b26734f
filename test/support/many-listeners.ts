// As in the daemon, many loops listen to one signal.
import { setMaxListeners } from "node:events";

setMaxListeners(0);
