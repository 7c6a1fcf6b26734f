// The Lua action that asks the sign-in service. It builds the question from scratch, so a visitor controls only the few
// headers that identify it.
//
// A mistyped address may respond with 200 to everyone, as a health check does. So if a response admits a request without
// naming a user, the action asks again about a stranger on a site that does not exist, whom a sign-in service refuses.
// sign-in-verdict.ts has the same rule for the node's own check.
//
// A path with several readings gets one question for each, as paths.ts explains. The first question is about the path as
// it was sent, and only its response reaches the client or the task.

import { holdSeconds, type SignInAddress } from "../../../model/index.ts";
import { readingsScript } from "./readings.ts";
import { identity } from "./sign-in-verdict.ts";

export const signInFile = "sign-in.lua";
/** The script stores its outcome here, unless it has relayed a refusal or has failed. */
export const outcomeVariable = "sign_in_outcome";
export const outcomes = { admitted: "admitted", misspelled: "misspelled", preflight: "preflight", page: "page" };
/** @limit Sites: cookies that a sign-in service can set when it admits a request */
const cookiesMax = 8;
export const cookieVariables = Array.from({ length: cookiesMax }, (_, at) => `sign_in_cookie_${at + 1}`);
/** The size of a sign-in service's refusal page; a larger one is left out. */
const refusalBytesMax = 32 * 1024;
/** How long one refusal of the stranger counts. */
const strictSeconds = 60;
/** Both are reserved, so no policy names them. */
export const stranger = { host: "skep-check.invalid", client: "192.0.2.1" };

/** No client can send this name, and a process that does not know the address has no site for it. */
export const questionHost = ({ name, path }: SignInAddress): string => `@${name}${path}`;

const identityTests = [
  ...identity.names.map((name) => `name == "${name}"`),
  ...identity.prefixes.map((prefix) => `name:sub(1, ${prefix.length}) == "${prefix}"`),
];

export const signInScript = (hopSocket: string): string => String.raw`local passed = { "cookie", "authorization",
  "proxy-authorization", "accept", "accept-language", "user-agent", "x-requested-with", "origin", "sec-fetch-mode",
  "access-control-request-method", "access-control-request-headers" }
local framing = { connection = true, ["keep-alive"] = true, ["content-length"] = true, ["transfer-encoding"] = true }

local function isIdentity(name)
  return ${identityTests.join(" or ")}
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
  if length then return length > 0 and length <= ${refusalBytesMax} and socket:receive(length) or "" end
  if not headers["transfer-encoding"] then
    local body = socket:receive(${refusalBytesMax + 1}) or ""
    return #body <= ${refusalBytesMax} and body or ""
  end
  local body = ""
  while true do
    local size = tonumber((socket:receive("*l") or ""):match("^%x+") or "", 16)
    if size == 0 then return body end
    if not size or #body + size > ${refusalBytesMax} then return "" end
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
  socket:settimeout(${holdSeconds})
  local isSent = socket:connect("${hopSocket}") and socket:send(table.concat(head, "\r\n") .. "\r\n\r\n")
  local answer = isSent and readHead(socket)
  if answer and answer.status >= 300 and answer.status < 500 then answer.body = readBody(socket, answer.headers) end
  socket:close()
  return answer
end

local strictUntil = {}
local function refusesStranger(address)
  if (strictUntil[address] or 0) > core.now().sec then return true end
  local visit = { method = "GET", proto = "https", host = "${stranger.host}", uri = "/.well-known/skep-check",
    client = "${stranger.client}" }
  local answer = ask(address, visit, { "user-agent: skep" })
  if not answer or answer.status < 300 or answer.status >= 500 then return false end
  strictUntil[address] = core.now().sec + ${strictSeconds}
  return true
end

-- Returns "admitted", "refused", "page", or nothing if the sign-in service has failed.
local function judge(address, answer)
  if not answer or answer.status == 404 or answer.status >= 500 then return end
  if answer.status >= 300 then return "refused" end
  local kind = answer.headers["content-type"]
  if kind and kind[1]:lower():find("html", 1, true) then return "${outcomes.page}" end
  for name, values in pairs(answer.headers) do
    if isIdentity(name) and table.concat(values) ~= "" then return "${outcomes.admitted}" end
  end
  if refusesStranger(address) then return "${outcomes.admitted}" end
end

${readingsScript}

-- Returns the first verdict about another reading of the path that is no admission.
local function judgeReadings(txn, address, visit, lines)
  local path, query = visit.uri:match("^([^?]*)(.*)")
  local asked, readings = { [path] = true }, readingsOf(path)
  if not readings then return "${outcomes.misspelled}" end
  for _, reading in ipairs(readings) do
    if not asked[reading] then
      asked[reading] = true
      visit.uri = reading .. query
      local verdict = judge(address, ask(address, visit, lines))
      if verdict == "refused" then return "${outcomes.misspelled}" end
      if verdict ~= "${outcomes.admitted}" then return verdict end
    end
  end
  return "${outcomes.admitted}"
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
    if count < ${cookiesMax} and not cookie:find("^skep_canary=") then
      count = count + 1
      txn:set_var("txn.sign_in_cookie_" .. count, cookie)
    end
  end
  return true
end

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
  local outcome = judge(address, answer)
  if outcome == "refused" and txn:get_var("txn.is_preflight") then outcome = "${outcomes.preflight}" end
  if outcome == "refused" then
    for name in pairs(framing) do answer.headers[name] = nil end
    return txn:done({ status = answer.status, headers = answer.headers, body = answer.body })
  end
  if outcome == "${outcomes.admitted}" and txn:get_var("txn.is_ambiguous") then
    outcome = judgeReadings(txn, address, visit, lines)
  end
  if outcome == "${outcomes.admitted}" and not copyIdentity(txn, answer.headers) then return end
  if outcome then txn:set_var("txn.${outcomeVariable}", outcome) end
end)`;
