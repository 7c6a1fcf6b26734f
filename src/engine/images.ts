// The images that an engine stores.

export interface StoredImage {
  readonly id: string;
  /** Its tags and digests, as `app:1` and `app@sha256:…`. */
  readonly names: readonly string[];
}

/** In bytes. */
export interface ImageSizes {
  /** The engine's total. With the containerd image store, it may include the containers and the build cache. */
  readonly images: number;
  /** What the sizes of the single images prove. */
  readonly imagesMin: number;
  /** Without the layers that images have too. */
  readonly buildCache: number;
}

export interface ImageStore {
  list(signal: AbortSignal): Promise<readonly StoredImage[]>;
  /** Undefined: the engine has no such image. */
  idOf(image: string, signal: AbortSignal): Promise<string | undefined>;
  /** An image with its labels. Undefined: the engine has no such image. */
  describe?(
    image: string,
    signal: AbortSignal,
  ): Promise<(StoredImage & { readonly labels: Readonly<Record<string, string>> }) | undefined>;
  /** The ids of the images of all containers, also of stopped ones. */
  usedIds(signal: AbortSignal): Promise<readonly string[]>;
  /** Gives the image a name, which another image then loses. */
  tag(id: string, name: string, signal: AbortSignal): Promise<void>;
  /** The reference of each pull from now on, also of one that found the image up to date. Ends only with an error. */
  pulls?(signal: AbortSignal): AsyncIterable<string>;
  /** Removes a name or an id, never by force. A missing image is no error. FailedPrecondition: something needs it. */
  remove(nameOrId: string, signal: AbortSignal): Promise<void>;
}
