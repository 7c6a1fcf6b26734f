/**
 * The subset of Go's text/template that Docker users need for `--format` and for templates in service specs. Nested
 * definitions (`define`, `block`, `template`) and complex numbers are not supported.
 *
 * Invariants: parsing and execution are pure (no clock, no I/O), and error messages match Go's because Docker prints
 * them. Start at template.ts.
 */
export { TemplateError } from "./ast.js";
export { Budget } from "./budget.js";
export { dockerFunctions, dockerHeaderFunctions } from "./docker-functions.js";
export { type FunctionTable, fn, type Parameter, type TemplateFunction } from "./functions.js";
export { goJson } from "./json.js";
export { formatGo } from "./printf.js";
export { parseTemplate, type Template, type TemplateOptions } from "./template.js";
export { noField, TemplateObject } from "./value.js";
