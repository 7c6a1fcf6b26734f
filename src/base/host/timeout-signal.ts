/**
 * A signal that aborts after `ms`, and does not keep the process alive. It replaces `AbortSignal.timeout`, whose signal
 * Node 20 garbage-collects before it fires if only an `AbortSignal.any` refers to it.
 */
export function timeoutSignal(ms: number): AbortSignal {
  const controller = new AbortController();
  const abort = () => controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  setTimeout(abort, ms).unref();
  return controller.signal;
}
