// The long files that a release repeats only if their subject has changed. They spend their time on repeated faults, on
// an emulated machine, or in other people's programs. The soak run always has them.

/** By file in test/e2e: the areas whose sources it tests. */
const subjects: Readonly<Record<string, readonly string[]>> = {
  "apps/gitea": ["compose", "volumes"],
  "apps/prometheus": ["compose", "volumes"],
  "apps/rabbitmq": ["compose", "volumes"],
  "apps/wordpress": ["compose", "volumes"],
  "backups/databases": ["backups"],
  "backups/faults": ["backups"],
  "backups/random-trees": ["backups"],
  "cli/bad-night": ["daily-work", "insight", "sites"],
  "images/build-faults": ["images"],
  "images/large-project": ["project-files"],
  "install/machine": ["install", "internet", "managers", "migration", "networks"],
  "install/old-kernel": ["pools"],
  "manual/demo": [],
  "manual/postgres": [],
  "networks/providers": ["internet", "networks"],
  "networks/tunnel-faults": ["internet", "networks"],
  "volumes/data-faults": ["volumes"],
  "volumes/directory-kills": ["volumes"],
  "volumes/pool-faults": ["pools"],
  "volumes/pool-kills": ["pools"],
};

export const soakCases: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(subjects).map(([name, areas]) => [`test/e2e/${name}.long.test.ts`, areas]),
);
