import type { RunStatus } from "../../../src/docker/index.js";
import "../operations.js";

interface CreatedExec {
  ID: string;
  TaskID: string;
  CanStream?: boolean;
}

interface StackSelection {
  /** The names of some services. By default, all services change at once. */
  Services?: string[];
}

declare module "../operations.js" {
  interface Operations {
    /** Stops the tasks and schedules of a stack. The specs stay as they are. */
    "POST /stacks/{id}/stop": { body: StackSelection; status: 200 };
    /** Starts the stopped services of a stack. */
    "POST /stacks/{id}/start": { body: StackSelection; status: 200 };
    /** Begins a rolling restart of the services of a stack. Jobs do not run again. */
    "POST /stacks/{id}/restart": { body: StackSelection; status: 200 };
    /** Makes a job with the settings of the service. Its command starts when the caller has attached. */
    "POST /services/{id}/run": {
      body: {
        Cmd?: string[];
        Entrypoint?: string[];
        Env?: string[];
        User?: string;
        WorkingDir?: string;
        AttachStdin?: boolean;
        Tty?: boolean;
        /** Lets the command write to data that running tasks write. */
        ShareData?: boolean;
      };
      answer: { ID: string; ReadOnly: string[] };
      status: 201;
    };
    /** Shows the state of a run, and keeps the run for another 30 s. An attached caller need not ask. */
    "POST /runs/{id}/renew": { answer: RunStatus };
    /** Makes an exec whose streams are those of the run's command. */
    "POST /runs/{id}/attach": { query: { stdin?: boolean; h?: number; w?: number }; answer: CreatedExec; status: 201 };
    /** Stops and removes a run. */
    "DELETE /runs/{id}": { status: 200 };
    /** Allows the caller to connect to a TCP port of the tasks, for an hour or until the next election. */
    "POST /services/{id}/port-forward": { query: { port: number }; status: 200 };
    /** Makes an exec whose streams are one connection. A frame on stderr ends the output, and exit code 1 is a reset. */
    "POST /services/{id}/connect": { query: { port: number }; answer: CreatedExec; status: 201 };
    /** Begins a rolling restart. */
    "POST /services/{id}/restart": { status: 200 };
  }
}
