// The help text that the three backup commands share.

export const backupComparison = `Which backup command to use:
  skep backup          Scheduled, incremental, encrypted backups of volumes and
                       the swarm state. Use this for disaster recovery.
                       Restore volumes with 'skep backup restore', and the
                       swarm with 'skep system restore'.
  skep volume backup   A tar archive of one volume. Use this for a one-off copy.
                       Restore it with 'skep volume restore'.
  skep system backup   A file with the swarm state (services, secrets, configs
                       and keys), without volume data. Use this before an
                       upgrade. Restore it with 'skep system restore'.`;
