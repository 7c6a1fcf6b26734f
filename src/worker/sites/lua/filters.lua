-- The filter `failures`. ../filter.ts says why it responds to a lost request, and ../downloads.ts why it resets a
-- truncated stream.
--
-- A callback costs about a seventh of a whole request, but HAProxy's lookup of one is cheap. So a stream counts the
-- lookups of `http_headers`. The second is for the response, and from then on the stream has no `end_analyze`.
--
-- A stream has none of the other callbacks until a rule has called `watch`. A missing callback leaves a value on Lua's
-- stack, so a later callback that returned nothing would wait forever.
--
-- luacheck: read globals core filter, no self

local settings = dofile("settings.lua")
-- Enough buffer space for the invalid response that resets a stream.
local resetBytes = 512

local Filter = { id = "failures", flags = filter.FLT_CFG_FL_HTX }

-- The messages that a rule has seen and the filter has not.
local watched = 0
function Filter:http_headers(txn, message)
  if not txn:get_var("txn.watched") then return filter.CONTINUE end
  watched = watched - 1
  txn:unset_var("txn.watched")
  self.http_payload = Filter.http_payload
  if message:is_resp() then self.http_end, self.end_analyze = Filter.http_end, Filter.end_analyze end
  filter.register_data_filter(self, message.channel)
  return filter.CONTINUE
end

local function fail(self, txn)
  -- HAProxy calls end_analyze again after each response.
  self.end_analyze = nil
  if txn:get_var("txn.status") < 500 then
    local resets = "proc.resets_" .. txn.f:be_name():gsub("%W", "_")
    txn:set_var(resets, (txn:get_var(resets) or 0) + 1)
  end
  txn:done({ status = 99 })
end

-- Unless this returns a count, HAProxy 2.6 never frees the stream.
function Filter:http_payload(txn, message)
  if not message:is_resp() then return message:input() end
  -- From version 2.8 on, end_analyze may come too late. may_recv is false after a close, but also for a full buffer.
  local free = txn.f:internal_htx_free_data()
  local isStuck = not message:eom() and not message:may_recv()
  if isStuck and (self.closed or free > settings.reservedBytes) then fail(self, txn) end
  -- fail discards the data that is held back, which makes room for its response in a full buffer.
  local held = (free < resetBytes and not message:eom()) and resetBytes or 0
  return math.max(0, message:input() - held)
end

function Filter:http_end(_, message)
  if message:is_resp() then self.end_analyze = nil end
  return filter.CONTINUE
end

function Filter:end_analyze(txn, channel)
  if channel:is_resp() then fail(self, txn) end
  -- A request ends before its response only if the connection has closed.
  self.closed = true
  return filter.CONTINUE
end

core.register_converters("watch", function()
  watched = watched + 1
  return true
end)

-- Writes the line of ../access-log.ts, because HAProxy does not log a request that it expects again.
local function log(txn, status, bytes)
  if not txn:get_var("txn.logged") then return end
  local function var(name) return (tostring(txn:get_var("txn." .. name) or ""):gsub("^$", "-")) end
  local took = txn.f:date(0, "ms") - txn:get_var("txn.received")
  -- A request that waits for a task ends early if its client leaves. It then has no status.
  if status == 503 and took < settings.holdSeconds * 1000 then status, bytes = -1, 0 end
  core.log(core.info, table.concat({ var("logged"), var("site"), var("received"), took, var("host"), var("client"),
    status, bytes, var("method"), var("target"), var("agent") }, " "))
  txn:unset_var("txn.logged")
end

local pages = {
  [502] = { "Bad Gateway", "The server returned an invalid or incomplete response." },
  [503] = { "Service Unavailable", "No server is available to handle this request." },
}

local function respond(self, txn, channel)
  if not channel:is_resp() or txn:get_var("txn.status") then return filter.CONTINUE end
  self.messages = 2
  -- The timeout is set when a connection to a task is established.
  local status = txn.f:cur_tunnel_timeout() == 0 and 503 or 502
  local reason, text = table.unpack(pages[status])
  local body = ("<html><body><h1>%d %s</h1>\n%s\n</body></html>\n"):format(status, reason, text)
  log(txn, status, #body)
  local headers = { ["content-type"] = { "text/html" }, ["cache-control"] = { "no-cache" } }
  txn:done({ status = status, reason = reason, headers = headers, body = body })
end

local callbacks = {}
function callbacks:__index(name)
  if name == "http_headers" then
    self.messages = self.messages + 1
    if watched > 0 then return Filter.http_headers end
  elseif name == "end_analyze" and self.messages < 2 then
    return respond
  end
end

-- HAProxy sets __filter. Reserving the field avoids a rehash.
function Filter:new() return setmetatable({ messages = 0, __filter = false }, callbacks) end
core.register_filter("failures", Filter, function(class) return class end)
