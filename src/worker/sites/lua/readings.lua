-- Lists the paths that a server may take a request for. ../rules/readings.ts has examples, and the same steps as
-- HAProxy's converters.

local settings = dofile("settings.lua")

local steps = {
  -- decode
  function(path) return (path:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end)) end,
  -- removeParameters
  function(path) return (path:gsub(";[^/]*", "")) end,
  -- removeHost
  function(path) return (path:gsub("^//+[^/]*/?", "/")) end,
  -- removeQuery
  function(path) return (path:gsub("[?#\0].*", "")) end,
  -- turnBackslashes
  function(path) return (path:gsub("\\", "/")) end,
  -- removeWhitespace
  function(path) return (path:match("^.*[^%c ]"):gsub("[\t\n\r]", "")) end,
  -- mergeSlashes
  function(path) return (path:gsub("/[./]*/", "/"):gsub("/%.$", "/")) end,
}

-- What a server has not resolved is an ordinary character to it, and so becomes `!`: a router that does not decode
-- sees one segment in `/hooks%2Fx`, and that reading is `/hooks!x`.
local function unambiguous(path)
  return (path:gsub("/%.?/", "/!/"):gsub("[%c;?#\\]", "!")
    :gsub("%%(%x?%x?)", function(hex)
      if #hex < 2 then return "!" .. hex end
      return string.char(tonumber(hex, 16)):find("[%w%c._~/\\;?#%%-]") and "!" or nil
    end)
    :gsub("[^%w/._~!$&'()*+,=:@%%-]", function(byte) return ("%%%02X"):format(byte:byte()) end))
end

-- Returns what any steps in any order make of the path, or nothing if that is too much.
return function(path)
  local found, isFound, bytes, readings = { path }, { [path] = true }, 0, {}
  for at, each in ipairs(found) do
    bytes = bytes + #each
    if at > settings.readingsMax or bytes > settings.readingBytesMax then return end
    readings[at] = unambiguous(each)
    for _, step in ipairs(steps) do
      local other = step(each)
      if not isFound[other] then table.insert(found, other) end
      isFound[other] = true
    end
  end
  return readings
end
