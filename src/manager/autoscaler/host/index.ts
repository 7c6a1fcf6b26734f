// Sends a GET request from this host, without following redirects.

import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getTls } from "node:https";
import { childController, readAll } from "../../../base/index.ts";
import type { HttpGet } from "../prometheus.ts";

/** The timeout for an autoscaling query. */
const queryTimeoutMs = 5_000;
/** @limit Services: size of the response to an autoscaling query */
const queryAnswerBytesMax = 256 * 1024;

export const httpGet: HttpGet = async (url, parent) => {
  const request = childController(parent);
  const { signal } = request;
  const timer = setTimeout(
    () => request.abort(new Error(`timed out after ${queryTimeoutMs / 1000} s`)),
    queryTimeoutMs,
  );
  const get = url.startsWith("https:") ? getTls : getPlain;
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { agent: false, signal }, resolve).on("error", reject);
    });
    const tooLong = () => new Error(`the response is longer than ${queryAnswerBytesMax} bytes`);
    return {
      status: response.statusCode ?? 0,
      body: (await readAll(response, queryAnswerBytesMax, tooLong)).toString(),
    };
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearTimeout(timer);
    request.abort();
  }
};
