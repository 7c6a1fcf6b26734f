// Chooses Skep's address pool. Docker keeps its subnets until the end of the migration, and the hosts keep their routes.
import { parseSubnet, type Subnet, subnetSize, subnetsOverlap, subnetText } from "../../../model/index.ts";

const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"].flatMap((text) => parseSubnet(text) ?? []);
/** A VPN replaces the default route with 0.0.0.0/1 and 128.0.0.0/1. Such routes claim no addresses. */
const routePrefixMin = 8;
const spareNetworks = 16;

export interface PoolNeeds {
  /** Docker's own pools. They come first, because their owner has set them aside for overlay networks. */
  readonly preferred: readonly Subnet[];
  /** Docker's subnets, and the hosts' routes and addresses. */
  readonly taken: readonly string[];
  readonly networkCount: number;
  readonly subnetPrefix: number;
}

/** The largest free block of the first range that has room. Docker fills a pool upwards, so the highest block wins. */
export function choosePool({ preferred, taken, networkCount, subnetPrefix }: PoolNeeds): string | undefined {
  const used = taken.flatMap((text) => parseSubnet(text) ?? []).filter(({ prefix }) => prefix >= routePrefixMin);
  // The longest prefix that still has a subnet for each network: 64 subnets of /24 need a /18.
  const prefixMax = subnetPrefix - Math.ceil(Math.log2(networkCount + spareNetworks));
  for (const range of [...preferred, ...privateRanges]) {
    const block = largestFree(range, used, prefixMax);
    if (block) return subnetText(block);
  }
  return undefined;
}

function largestFree(block: Subnet, used: readonly Subnet[], prefixMax: number): Subnet | undefined {
  if (block.prefix > prefixMax) return undefined;
  const inside = used.filter((subnet) => subnetsOverlap(subnet, block));
  if (inside.length === 0) return block;
  if (inside.some(({ prefix }) => prefix <= block.prefix)) return undefined;
  // The block is partly used, so both halves are searched. The lower half wins only with a larger free block.
  const lower = { first: block.first, prefix: block.prefix + 1 };
  const high = largestFree({ ...lower, first: lower.first + subnetSize(lower) }, inside, prefixMax);
  return largestFree(lower, inside, high ? high.prefix - 1 : prefixMax) ?? high;
}
