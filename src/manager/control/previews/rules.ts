// Keeps a preview, the temporary stack of a pull request, self-contained. It must not use another stack's data, and
// must create nothing that its removal would leave behind. These rules apply to admins too.

import { rpcError } from "../../../base/index.ts";
import { type Mount, MountType, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  isDataSource,
  isPlainVolume,
  isReplacedBySocket,
  isWithin,
  patternOf,
  routeKey,
  routesOf,
  stackIn,
  stackOf,
  writtenDataOf,
} from "../../../model/index.ts";
import { previewOf, specOf, type View } from "../../../store/index.ts";
import { withAskedSites } from "../sites/sites.ts";
import { hostNetworkErrors, takenPortErrors } from "./host-network.ts";
import { takenRouteErrors } from "./routes.ts";

/** For each service, network, secret and config that is written. */
export function checkPreviewObject(view: View, kind: string, name: string, stack: string | undefined): void {
  refuseErased(view, stack);
  const preview = previewOf(view, stack);
  if (preview?.removal) throw rpcError("FailedPrecondition", `the preview ${stack} is being removed`);
  if (preview && !name.startsWith(`${stack}_`))
    throw rpcError(
      "InvalidArgument",
      `the name of ${kind} ${name} must start with ${stack}_, because that stack is a preview`,
    );
}

/** Refuses a write to a stack that is being erased with all its data, because the erasure would delete it too. */
export function refuseErased(view: View, stack = ""): void {
  if (view.table("erasure").get(stack))
    throw rpcError(
      "FailedPrecondition",
      `stack ${stack} is being erased: 'skep stack erase ${stack}' shows what is left`,
    );
}

/** `before`: a spec that the service has had already. */
export function checkPreviewSpec(view: View, spec: ServiceSpec, before?: ServiceSpec): void {
  const stack = stackOf(spec);
  refuseErased(view, stack);
  if (stack === undefined || !previewOf(view, stack)) return;
  checkPreviewObject(view, "service", spec.annotations?.name ?? "", stack);
  const routed = withAskedSites(view, spec, undefined);
  const [fault] = [
    ...(spec.task?.container?.mounts ?? []).flatMap(
      (mount) => mountFault(mount, spec, stack) ?? foreignDataFault(view, mount) ?? [],
    ),
    // The access rule would be deleted with the preview.
    ...routesOf(routed).flatMap((route) => {
      const row = view.table("protection").get(routeKey(route));
      return row && row.stack !== stack
        ? `serve ${row.id}, which has an access rule from outside the preview: use a separate domain name`
        : [];
    }),
    ...takenRouteErrors(view, routed, stack),
    ...takenPortErrors(view, spec),
    ...hostNetworkErrors(view, spec, before),
  ];
  if (fault) throw rpcError("InvalidArgument", `the preview ${stack} cannot ${fault}`);
}

/** Even read-only, a branch must not see what production has written. */
function foreignDataFault(view: View, { type, source }: Mount): string | undefined {
  if (type !== MountType.BIND || !isDataSource(source)) return undefined;
  // A service that mounts the whole host does not make every path its data.
  const isNested = (path: string) => isWithin(source, path) || isWithin(path, source);
  const overlaps = (path: string) => path !== "/" && isNested(path);
  const writer = [...view.table("service").all()].find((service) =>
    writtenDataOf(specOf(view, service), service.id).some(({ id }) => overlaps(id)),
  );
  return writer && `mount ${source}, which ${writer.name} writes: use a path relative to the project, or a volume`;
}

function mountFault(mount: Mount, spec: ServiceSpec, stack: string): string | undefined {
  const { type, source, readOnly, volume } = mount;
  if (type === MountType.BIND && !readOnly && !isReplacedBySocket(spec, mount))
    return `write to the bind mount ${source}: mount it read-only, or use a volume`;
  if (type !== MountType.VOLUME) return undefined;
  if (!isPlainVolume(volume?.driver?.name ?? "", volume?.driver?.options ?? {}))
    return `mount a volume with a driver or driver options at ${mount.target}, because other stacks may use the same data`;
  const isAnonymous = source === "";
  if (isAnonymous) return undefined;
  // The name may be a template. `head` is the fixed text at its start.
  const hasPrefix = patternOf(source, spec).head.startsWith(`${stack}_`);
  if (hasPrefix && stackIn(volume?.labels) === stack) return undefined;
  return `mount the volume ${source}: its volumes must have the stack's label and prefix, so omit "name" and "external"`;
}
