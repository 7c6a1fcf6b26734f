-- Makes wrk send requests at a fixed rate during its turns, and print their latencies in milliseconds as JSON.
--   wrk -t1 -s sliced.lua URL -- RATE WARM_UP_MS SLICE_MS START_MS...
-- A turn has a warm-up, a slice of GETs and a slice of POSTs. wrk's own histogram cannot tell them apart, so the server
-- returns each request's ID in a header.

local ffi = require("ffi")
ffi.cdef("typedef struct { long s, ns; } moment; int clock_gettime(int, moment *);")
local realtime, moment = 0, ffi.new("moment")
local methods, bodies = { "GET", "POST" }, { POST = "order" }
local plan, scheduled, sent, answered = {}, 0, 0, 0
local worker
local latencies = { GET = {}, POST = {} }

local function nowMs()
  ffi.C.clock_gettime(realtime, moment)
  return tonumber(moment.s) * 1e3 + tonumber(moment.ns) / 1e6
end

function setup(thread) worker = thread end

function init(args)
  local gapMs, warmUpMs, sliceMs = 1e3 / args[1], tonumber(args[2]), tonumber(args[3])
  for turn = 4, #args do
    for ms = 0, warmUpMs + 2 * sliceMs - gapMs, gapMs do
      local id, slice = #plan + 1, math.floor((ms - warmUpMs) / sliceMs)
      local method = methods[1 + (slice < 0 and id or slice + turn) % 2]
      local text = wrk.format(method, "/?id=" .. id, nil, bodies[method])
      plan[id] = { dueMs = args[turn] + ms, text = text, results = slice >= 0 and latencies[method], sentMs = 0 }
    end
  end
  collectgarbage("stop")
end

function delay()
  scheduled = scheduled + 1
  return plan[scheduled] and math.max(0, math.floor(plan[scheduled].dueMs - nowMs())) or 1e9
end

function request()
  -- wrk first asks for a request that it only validates.
  if scheduled == 0 then return plan[1].text end
  sent = sent + 1
  plan[sent].sentMs = nowMs()
  return plan[sent].text
end

function response(_, headers)
  local planned = plan[tonumber(headers.Id or headers.id)]
  if planned and planned.results then table.insert(planned.results, nowMs() - planned.sentMs) end
  answered = answered + 1
  if answered < #plan then return end
  -- `done` runs in another Lua state, and wrk crashes when it copies a nested table there.
  fields = string.format(',"GET":[%s],"POST":[%s]', table.concat(latencies.GET, ","), table.concat(latencies.POST, ","))
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(string.format('{"answered":%d,"failed":%d%s}', summary.requests, failed, worker:get("fields") or ""))
end
