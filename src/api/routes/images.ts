// /skep/v1/images: the images that the managers store. Docker has no such calls.

import { isDigest, isStoredImage, mapAtMost, parseImage, storedRepository } from "../../base/index.ts";
import { MountType, NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { findImage, requireRoomForImage, specOf, type View } from "../../manager/control/index.ts";
import {
  type BlobUpload,
  buildPlatformOf,
  type ImageIntake,
  imagePlatformsMax,
  layerBytesMax,
  managesStack,
  parseConstraints,
  satisfiesAll,
  stackOf,
  type Uploader,
  type UsedImage,
} from "../../model/index.ts";
import { type DeployerRule, filteredByHandler } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { printable, readBody } from "../decode/body.ts";
import { decodeOffset, decodePiece } from "../decode/exec.ts";
import { decodeLoan } from "../decode/login.ts";
import { encodeImages } from "../encode/image.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";

/** The layers and configs of all platforms of an image. */
const digestsMax = 2_000;
/** The images of all services and mounts of a stack. */
const usedImagesMax = 2_000;
const usedImagesAtOnce = 16;

const pushes: DeployerRule = {
  check: (deployer, { query }) => deployer.requireStack("the image", query.get("stack") || undefined),
};

export const imageRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/images", ["read", "image", "view"], list),
  atLeader("POST", "/skep/v1/images/platforms", ["plan", "image", "deploy", pushes], platforms),
  atLeader("POST", "/skep/v1/images/missing", ["plan", "image", "deploy", pushes], missing),
  atLeader("POST", "/skep/v1/images/presence", ["plan", "image", "deploy", pushes], presence),
  atLeader("POST", "/skep/v1/images/tags", ["plan", "image", "deploy", pushes], tags),
  atLeader("POST", "/skep/v1/images/logins", ["plan", "image", "deploy", pushes], lendLogins),
  atLeader("POST", "/skep/v1/images/create", ["create", "image", "deploy", pushes], create),
  atLeader("POST", "/skep/v1/images/prune", ["prune", "image", "deploy", filteredByHandler], prune),
  atLeader("POST", "/skep/v1/uploads/{id}/input", ["stream", "image", "deploy", pushes], input),
  atLeader("POST", "/skep/v1/uploads/{id}/close", ["stream", "image", "deploy", pushes], close),
];

function list({ control, query }: LeaderCall): ApiResponse {
  const name = query.get("name");
  const images = name === "" ? [...control.view.table("image").all()] : [findImage(control.view, name) ?? []].flat();
  return json(encodeImages(images, control));
}

/** Lists the platforms to build for. It also refuses now what the end of a long build would refuse. */
function platforms({ control: { view }, request }: LeaderCall): ApiResponse {
  requireRoomForImage(view);
  const constraints = parseConstraints(readBody(request, "PlatformsRequest").texts("Constraints"));
  const all = [...view.table("node").all()];
  const eligible = all.filter((node) => satisfiesAll(node, constraints));
  const active = eligible.filter(({ spec }) => spec?.availability !== NodeAvailability.DRAIN);
  const nodes = [active, eligible].find(({ length }) => length > 0) ?? all;
  const names = nodes.flatMap(({ description }) => buildPlatformOf(description?.platform) ?? []);
  return json({ Platforms: [...new Set(names)].sort() });
}

async function missing(call: LeaderCall): Promise<ApiResponse> {
  const digests = checkedDigests("Digests", readBody(call.request, "MissingRequest").texts("Digests"), digestsMax);
  return json({ Digests: await intakeOf(call).missing(uploaderOf(call), digests) });
}

async function presence(call: LeaderCall): Promise<ApiResponse> {
  const body = readBody(call.request, "PresenceRequest");
  const image = body.text("Image");
  const serviceId = body.text("TaggedFor");
  if (parseImage(image) === undefined)
    throw invalid(`Image: invalid reference format: ${JSON.stringify(printable(image))}`);
  const nodes = leaderPart(call, "nodeImages");
  return json({ Presence: await (serviceId === "" ? nodes.find(image) : nodes.findTagged(image, serviceId)) });
}

async function tags(call: LeaderCall): Promise<ApiResponse> {
  const listed = readBody(call.request, "TagsRequest").objects("Images");
  if (listed.length > usedImagesMax) throw invalid(`Images: a request has at most ${usedImagesMax} images`);
  const used = listed.map((each) => ({ Service: each.text("Service"), Image: each.text("Image") }));
  const odd = used.find(({ Image }) => parseImage(Image) === undefined);
  if (odd) throw invalid(`Images: invalid reference format: ${JSON.stringify(printable(odd.Image))}`);
  const stack = call.query.get("stack");
  const nodes = leaderPart(call, "nodeImages");
  const find = async (each: UsedImage) => ({ ...each, Nodes: await nodes.findTag(stack, each) });
  const asked = used.length > 0 ? used : imagesOfStack(call.control.view, stack);
  return json({ Images: await mapAtMost(asked, usedImagesAtOnce, find) });
}

/** The images that the services run or mount, apart from the managers' own. */
function imagesOfStack(view: View, stack: string): readonly UsedImage[] {
  return [...view.table("service").all()].flatMap((service) => {
    const spec = specOf(view, service);
    if (stackOf(spec) !== stack) return [];
    const { image = "", mounts = [] } = spec.task?.container ?? {};
    const mounted = mounts.flatMap(({ type, source }) => (type === MountType.IMAGE ? source : []));
    return [image, ...mounted].flatMap((Image) => (isStoredImage(Image) ? [] : { Service: service.name, Image }));
  });
}

/** Lends the caller's registry logins to the leader, under an ID that keeps concurrent commands apart. */
function lendLogins(call: LeaderCall): ApiResponse {
  const { id, logins } = decodeLoan(readBody(call.request, "LoginsRequest"));
  leaderPart(call, "lentLogins").lend(uploaderOf(call).stack, id, logins);
  return json({});
}

async function input(call: LeaderCall): Promise<ApiResponse> {
  const { query, request } = call;
  const upload = uploadOf(call);
  const piece = decodePiece(query, request.body);
  const isLast = query.flag("last");
  const end = piece.offset + piece.bytes.length;
  const Offset = await intakeOf(call).write(uploaderOf(call), upload, piece, request.closed());
  if (!isLast || Offset !== end) return json({ Offset });
  return json({ Offset, Stored: await intakeOf(call).finish(uploaderOf(call), upload, Offset) });
}

async function close(call: LeaderCall): Promise<ApiResponse> {
  const upload = uploadOf(call);
  return json({ Stored: await intakeOf(call).finish(uploaderOf(call), upload, decodeOffset(call.query)) });
}

async function create(call: LeaderCall): Promise<ApiResponse> {
  const { control, request } = call;
  const body = readBody(request, "ImageCreateRequest");
  const uploader = uploaderOf(call);
  const name = body.text("Name");
  const tag = body.text("Tag") || "latest";
  const repository = storedRepository(uploader.stack, name);
  if (name === "" || parseImage(repository) === undefined)
    throw invalid(
      `invalid Name ${JSON.stringify(printable(name))}: use 1 to 200 letters, digits and the characters ._-/`,
    );
  if (parseImage(`${repository}:${tag}`)?.tag !== tag)
    throw invalid(
      `invalid Tag ${JSON.stringify(printable(tag))}: use at most 128 letters, digits and the characters ._-`,
    );
  const configs = checkedDigests("Configs", body.texts("Configs"), imagePlatformsMax);
  const image = await intakeOf(call).describe(uploader, repository, [...new Set(configs)]);
  await control.images.put(request.id, image, tag);
  return { ...jsonText(JSON.stringify({ ID: image.id }), 201), logFields: [{ name: image.id }] };
}

async function prune(call: LeaderCall): Promise<ApiResponse> {
  const { stack, manages } = uploaderOf(call);
  const ids = await call.control.images.prune(
    call.request.id,
    (image) => manages(image.stack) && [image.stack, ""].includes(stack),
  );
  return { ...json({ ImagesDeleted: ids }), logFields: ids.map((name) => ({ name })) };
}

function uploaderOf({ query, rights }: LeaderCall): Uploader {
  const stack = query.get("stack");
  if (!/^(?:[a-zA-Z0-9][\w-]{0,62})?$/.test(stack))
    throw invalid(`invalid stack ${JSON.stringify(printable(stack))}: use at most 63 letters, digits, _ and -`);
  return { stack, manages: (each) => managesStack(rights, each || undefined) };
}

function uploadOf({ id, query }: LeaderCall): BlobUpload {
  if (!/^[\w-]{1,64}$/.test(id)) throw invalid("invalid upload ID: use at most 64 letters, digits, _ and -");
  const [digest = ""] = checkedDigests("digest", [query.get("digest")], 1);
  const size = query.get("size") || String(layerBytesMax);
  if (!/^\d{1,15}$/.test(size) || Number(size) > layerBytesMax)
    throw invalid(`invalid size ${printable(size)}: a layer can have at most ${layerBytesMax} bytes`);
  return { id, digest, bytesMax: Number(size) };
}

function checkedDigests(field: string, digests: readonly string[], max: number): readonly string[] {
  if (digests.length === 0 || digests.length > max) throw invalid(`invalid ${field}: specify 1 to ${max} digests`);
  if (!digests.every(isDigest)) throw invalid(`invalid ${field}: a digest is sha256: and 64 hexadecimal digits`);
  return digests;
}

function intakeOf({ shared, control }: LeaderCall): ImageIntake {
  requireRoomForImage(control.view);
  return leaderPart({ shared }, "imageIntake");
}

function json(value: unknown): ApiResponse {
  return jsonText(JSON.stringify(value));
}
