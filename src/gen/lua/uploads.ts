// Generated from src/worker/sites/lua/uploads.lua. DO NOT EDIT.
export const program: string = "-- Removes HAProxy's analysers from a message. ../uploads.ts says why.\n--\n-- luacheck: read globals core act\n\ncore.register_action(\"relay\", { \"http-req\", \"http-res\" }, function() return act.ABORT end)\n";
