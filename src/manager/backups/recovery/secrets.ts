// Names the rotated secrets that need attention after a restore.

import { millis } from "../../../base/index.ts";
import { payloadName, writtenDataOf } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";
import { isRevoked, rotatedSecretsOf, servicesUsing } from "../../control/index.ts";

export function secretWarnings(view: View): readonly string[] {
  return rotatedSecretsOf(view).flatMap(({ current }) => {
    if (current === undefined) return [];
    const name = payloadName(current);
    if (isRevoked(view, name, current.spec?.data))
      return `The secret ${name} has a revoked value, and the backups have no newer one. Run 'skep secret rotate ${name} FILE'.`;
    const older = servicesUsing(view, "secret", [current])
      .flatMap((service) => writtenDataOf(specOf(view, service)))
      .find(({ id }) => {
        const last = view.table("backup").get(id)?.last;
        return last !== undefined && millis(last.at) < millis(current.meta?.updatedAt);
      });
    return older
      ? `The secret ${name} keeps its rotated value, which is newer than the backup of ${older.id}. If it is a database's password, change it in the restored database too.`
      : [];
  });
}
