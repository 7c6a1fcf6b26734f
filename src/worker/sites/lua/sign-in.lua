-- Asks the sign-in service about a request. The question is built from scratch, so a visitor controls only the few
-- headers that identify it. ../rules/sign-in.ts has the rules that call these actions, and that read their variables.
--
-- A mistyped address may respond with 200 to everyone, as a health check does. So if a response admits a request
-- without naming a user, the script asks again about a stranger on a site that does not exist, whom a sign-in service
-- refuses.
--
-- A path with several readings gets one question for each, as ../rules/paths.ts explains. The first question is about
-- the path as it was sent, and only its response reaches the client or the task.
--
-- luacheck: read globals core

local settings = dofile("settings.lua")
local readingsOf = dofile("readings.lua")

-- Both are reserved, so no policy names them.
local strangerHost, strangerClient = "skep-check.invalid", "192.0.2.1"
-- How long one refusal of the stranger counts.
local strictSeconds = 60

local passed = { "cookie", "authorization",
  "proxy-authorization", "accept", "accept-language", "user-agent", "x-requested-with", "origin", "sec-fetch-mode",
  "access-control-request-method", "access-control-request-headers" }
local framing = { connection = true, ["keep-alive"] = true, ["content-length"] = true, ["transfer-encoding"] = true }

local function isIdentity(name)
  return name == "x-forwarded-user" or name:find("^remote%-") or name:find("^x%-authentik%-")
    or name:find("^x%-auth%-request%-")
end

local function readHead(socket)
  local status = tonumber((socket:receive("*l") or ""):match("^HTTP/1%.%d (%d%d%d)") or "")
  local headers = {}
  while status do
    local line = socket:receive("*l")
    if line == "" and status < 200 then return readHead(socket) end
    if line == "" then return { status = status, headers = headers } end
    local name, value = (line or ""):match("^([^:]+): ?(.*)")
    if not name then return nil end
    name = name:lower()
    headers[name] = headers[name] or {}
    table.insert(headers[name], value)
  end
end

local function readBody(socket, headers)
  local length = headers["content-length"] and tonumber(headers["content-length"][1])
  if length then return length > 0 and length <= settings.refusalBytesMax and socket:receive(length) or "" end
  if not headers["transfer-encoding"] then
    local body = socket:receive(settings.refusalBytesMax + 1) or ""
    return #body <= settings.refusalBytesMax and body or ""
  end
  local body = ""
  while true do
    local size = tonumber((socket:receive("*l") or ""):match("^%x+") or "", 16)
    if size == 0 then return body end
    if not size or #body + size > settings.refusalBytesMax then return "" end
    body = body .. (socket:receive(size) or "")
    socket:receive("*l")
  end
end

local function ask(address, visit, lines)
  local name, target = address:match("^([^/]+)(.*)")
  local head = { "GET " .. target .. " HTTP/1.1", "host: " .. name, "connection: close",
    "skep-hop: tls:@" .. address:match("^[^?]+") .. ":" .. visit.client,
    "x-forwarded-method: " .. visit.method, "x-forwarded-proto: " .. visit.proto, "x-forwarded-host: " .. visit.host,
    "x-forwarded-port: " .. (visit.proto == "https" and "443" or "80"), "x-forwarded-uri: " .. visit.uri,
    "x-forwarded-for: " .. visit.client, "x-real-ip: " .. visit.client, table.unpack(lines) }
  local socket = core.tcp()
  socket:settimeout(visit.seconds or settings.holdSeconds)
  local isSent = socket:connect(settings.hopSocket) and socket:send(table.concat(head, "\r\n") .. "\r\n\r\n")
  local answer = isSent and readHead(socket)
  if answer and answer.status >= 300 and answer.status < 500 then answer.body = readBody(socket, answer.headers) end
  socket:close()
  return answer
end

local function askAsStranger(address, host, seconds)
  local visit = { method = "GET", proto = "https", host = host, uri = "/.well-known/skep-check",
    client = strangerClient, seconds = seconds }
  return ask(address, visit, { "user-agent: skep" })
end

local function hasFailed(answer) return not answer or answer.status >= 500 end
local function refuses(answer) return not hasFailed(answer) and answer.status >= 300 end

local strictUntil = {}
local function refusesStranger(address)
  if (strictUntil[address] or 0) > core.now().sec then return true end
  if not refuses(askAsStranger(address, strangerHost)) then return false end
  strictUntil[address] = core.now().sec + strictSeconds
  return true
end

-- Returns "admitted", "refused", "page", or nothing if the sign-in service has failed.
local function judge(address, answer, isStrict)
  if hasFailed(answer) or answer.status == 404 then return end
  if refuses(answer) then return "refused" end
  local kind = answer.headers["content-type"]
  if kind and kind[1]:lower():find("html", 1, true) then return "page" end
  for name, values in pairs(answer.headers) do
    if isIdentity(name) and table.concat(values) ~= "" then return "admitted" end
  end
  if isStrict(address) then return "admitted" end
end

-- Returns the first verdict about another reading of the path that is no admission.
local function judgeReadings(address, visit, lines)
  local path, query = visit.uri:match("^([^?]*)(.*)")
  local asked, readings = { [path] = true }, readingsOf(path)
  if not readings then return "misspelled" end
  for _, reading in ipairs(readings) do
    if not asked[reading] then
      asked[reading] = true
      visit.uri = reading .. query
      local verdict = judge(address, ask(address, visit, lines), refusesStranger)
      if verdict == "refused" then return "misspelled" end
      if verdict ~= "admitted" then return verdict end
    end
  end
  return "admitted"
end

-- Copies the identity headers and the cookies. Returns whether they fit.
local function copyIdentity(txn, headers)
  for name, values in pairs(headers) do
    if isIdentity(name) then
      for _, value in ipairs(values) do txn.http:req_add_header(name, value) end
      -- A full buffer takes no header.
      if txn.f:req_fhdr_cnt(name) ~= #values then return false end
    end
  end
  local count = 0
  for _, cookie in ipairs(headers["set-cookie"] or {}) do
    -- The protected site draws its own canary.
    if count < settings.cookiesMax and not cookie:find("^skep_canary=") then
      count = count + 1
      txn:set_var("txn.sign_in_cookie_" .. count, cookie)
    end
  end
  return true
end

-- Relays a refusal itself. It stores any other outcome in a variable, unless it has failed.
core.register_action("sign-in", { "http-req" }, function(txn)
  local address, sent, lines = txn:get_var("txn.sign_in"), txn.http:req_get_headers(), {}
  for _, name in ipairs(passed) do
    local at = 0
    while sent[name] and sent[name][at] do
      table.insert(lines, name .. ": " .. sent[name][at])
      at = at + 1
    end
  end
  local isTls = txn.sf:req_fhdr("skep-hop"):find("^tls:") or txn.sf:req_hdr("x-forwarded-proto", 1):lower() == "https"
  local visit = { method = txn.sf:method(), proto = isTls and "https" or "http", host = txn:get_var("txn.host"),
    uri = txn.sf:pathq(), client = tostring(txn:get_var("txn.client")) }
  local answer = visit.uri:find("^/") and ask(address, visit, lines)
  local outcome = judge(address, answer, refusesStranger)
  if outcome == "refused" and txn:get_var("txn.is_preflight") then outcome = "preflight" end
  if outcome == "refused" then
    for name in pairs(framing) do answer.headers[name] = nil end
    return txn:done({ status = answer.status, headers = answer.headers, body = answer.body })
  end
  if outcome == "admitted" and txn:get_var("txn.is_ambiguous") then
    outcome = judgeReadings(address, visit, lines)
  end
  if outcome == "admitted" and not copyIdentity(txn, answer.headers) then return end
  if outcome then txn:set_var("txn.sign_in_outcome", outcome) end
end)

-- Says what a stranger finds on a site, in the words of ../host/sign-in-checks.ts. A wildcard has no host of its own.
local function check(address, host)
  local answer = askAsStranger(address, host or strangerHost, settings.checkSeconds)
  if hasFailed(answer) then return "unknown" end
  -- A sign-in service may respond with 404 for a site that it does not know.
  if host and answer.status == 404 then return "missing" end
  if refuses(answer) then return "sound" end
  local foreign = answer
  if host then foreign = askAsStranger(address, strangerHost, settings.checkSeconds) end
  local verdict = judge(address, answer, function() return refuses(foreign) end)
  if not hasFailed(foreign) and not refuses(foreign) then return verdict == "admitted" and "open" or "lax" end
  if verdict == "page" then return "page" end
  -- If the address refuses anyone, its policy leaves this path open on purpose.
  return refuses(foreign) and "sound" or "unknown"
end

core.register_action("check-sign-in", { "http-req" }, function(txn)
  local finding = check(txn.f:req_fhdr("skep-address"), txn.f:req_fhdr("skep-site"))
  txn:done({ status = 200, headers = { ["skep-finding"] = { finding } } })
end)
