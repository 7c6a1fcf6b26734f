-- Makes wrk send requests at a fixed rate, and print its figures as JSON.
--   wrk -t1 -s paced.lua URL -- RATE METHOD WAIT_MS
-- The first request waits, so that no request competes with the handshakes.

local ffi = require("ffi")
ffi.cdef("typedef struct { long s, ns; } moment; int clock_gettime(int, moment *);")
local monotonic, moment = 1, ffi.new("moment")
local gapMs, dueMs

local function nowMs()
  ffi.C.clock_gettime(monotonic, moment)
  return tonumber(moment.s) * 1e3 + tonumber(moment.ns) / 1e6
end

function init(args)
  gapMs, dueMs = 1e3 / args[1], nowMs() + args[3]
  if args[2] == "POST" then wrk.method, wrk.body = "POST", "order" end
end

function delay()
  dueMs = dueMs + gapMs
  return math.max(0, math.floor(dueMs - nowMs()))
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(string.format('{"answered":%d,"ms":%f,"failed":%d,"p50Ms":%f,"p99Ms":%f}',
    summary.requests, summary.duration / 1e3, failed, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3))
end
