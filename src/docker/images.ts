// /skep/v1/images: the images that the managers store. Docker has no such calls.

export interface StoredImage {
  /** The name for a service, as `skep.internal/shop/web@sha256:…`. */
  readonly ID: string;
  readonly Tags: readonly string[];
  /** Empty: the image belongs to no stack. */
  readonly Stack: string;
  readonly CreatedAt: string;
  /** The unpacked bytes of all platforms. */
  readonly Size: number;
  readonly Platforms: readonly { readonly Architecture: string; readonly OS: string }[];
  /** False until a majority of the managers has had the image. Only then can a service use it. */
  readonly Ready: boolean;
  /** One entry for each manager. */
  readonly Copies: readonly ImageCopy[];
  /** The services whose present or earlier specs name the image. */
  readonly Services: readonly string[];
}

export interface ImageCopy {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly Complete: boolean;
  /** Why the manager lacks the image. Empty: it has the image, still fetches it, or does not respond. */
  readonly Error: string;
}

export interface ImageCreateRequest {
  /** As `web` or `acme/web`. */
  readonly Name: string;
  /** Absent: `latest`. */
  readonly Tag?: string;
  /** The digest of each platform's config. The configs and their layers must have been uploaded. */
  readonly Configs: readonly string[];
}
