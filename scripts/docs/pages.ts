// The generated pages of docs/reference, each with the function that writes it.

import { openApiDocument } from "./api.js";
import { apiPage } from "./api-page.js";
import { commandsPage, daemonPage } from "./commands.js";
import { composePage } from "./compose.js";
import { defaultsPage } from "./defaults.js";
import { labelsPage } from "./labels.js";
import { limitsPage } from "./limits.js";
import { logLinesPage } from "./log-lines.js";
import { metricsPage } from "./metrics.js";
import { problemsPage } from "./problems.js";
import { readOperations } from "./read-operations.js";
import { releasesPage } from "./releases.js";
import { readSources } from "./source.js";

const sources = once(readSources);
const operations = once(readOperations);

export const generatedPages: Readonly<Record<string, () => string>> = {
  "docs/reference/api.md": () => apiPage(operations()),
  "docs/reference/commands.md": commandsPage,
  "docs/reference/compose.md": composePage,
  "docs/reference/daemon.md": daemonPage,
  "docs/reference/defaults.md": defaultsPage,
  "docs/reference/labels.md": labelsPage,
  "docs/reference/limits.md": () => limitsPage(sources()),
  "docs/reference/log-lines.md": () => logLinesPage(sources()),
  "docs/reference/metrics.md": () => metricsPage(sources()),
  "docs/reference/openapi.json": () => openApiDocument(operations()),
  "docs/reference/problems.md": problemsPage,
  "docs/reference/releases.md": releasesPage,
};

function once<T>(read: () => T): () => T {
  let value: T | undefined;
  return () => (value ??= read());
}
