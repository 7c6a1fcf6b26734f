-- Removes HAProxy's analysers from a message. ../uploads.ts says why.
--
-- luacheck: read globals core act

core.register_action("relay", { "http-req", "http-res" }, function() return act.ABORT end)
