// Lets an HTTP/2 client notice that a task has died during a response of unknown length. Before version 3, HAProxy ends
// such a stream as if it were complete, and no rule or script can reset it. So the filter sends a second response on the
// same stream, which a client must treat as an error (RFC 9113, section 8.1).
//
// A stream has none of these callbacks until a rule has seen such a response. A missing callback leaves a value on Lua's
// stack, so a later callback that returned nothing would wait forever.

/** Part of the script in filter.ts. `unsized` counts the responses that the rule has seen and the filter has not. */
export const truncationScript = `local unsized = 0
function Filter:http_headers(txn, message)
  if not txn:get_var("txn.unsized") then return filter.CONTINUE end
  unsized = unsized - 1
  self.http_payload, self.http_end, self.end_analyze = Filter.http_payload, Filter.http_end, Filter.end_analyze
  filter.register_data_filter(self, message.channel)
  return filter.CONTINUE
end
-- Without this, HAProxy 2.6 miscounts the bytes, and never frees the stream.
function Filter:http_payload(_, message) return message:input() end
function Filter:http_end()
  self.end_analyze = nil
  return filter.CONTINUE
end
function Filter:end_analyze(txn, channel)
  if not channel:is_resp() then return filter.CONTINUE end
  -- HAProxy calls this again after each response.
  self.end_analyze = nil
  txn:done({ status = 502, body = "\\n" })
end
core.register_converters("watch", function()
  unsized = unsized + 1
  return true
end)`;

/** A gRPC client notices the missing trailers by itself. */
export const truncationRule =
  "http-response set-var(txn.unsized) str(),lua.watch if { fc_http_major eq 2 } { res.hdr(transfer-encoding) -m found } !{ res.hdr(content-type) -m beg application/grpc }";
