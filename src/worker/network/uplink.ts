// A small link between the host and the namespace of its balancer. It connects the host and its containers
// independently of the networks' own bridges. Every host uses the same constants, because no host sees another's link.

/** The link's end at the host. */
export const uplinkName = "skep0";
export const uplinkAddress = "169.254.202.1";
/** The link's end at the balancer, and the balancer's namespace. */
export const balancerUplink = "host0";
export const balancerAddress = "169.254.202.2";
export const balancerNamespace = "skep-lb";
export const balancerNamespacePath = `/run/netns/${balancerNamespace}`;
export const uplinkPrefix = 30;
export const uplinkSubnet = `169.254.202.0/${uplinkPrefix}`;
/**
 * The user and the group of the proxy, which alone may use the internal ports. Distributions give this id to no
 * account.
 */
export const proxyUser = 65_529;
/** The port of the name server. Containers ask port 53 of their gateway, and the firewall redirects that. */
export const namePort = 5300;
/** The UDP port at which the guards of the leases reach each other. */
export const leasePort = 5301;

/**
 * The MAC address of the uplink and of the VXLAN devices. udev replaces an address that the kernel chose, a moment after
 * the device appears, and the kernel then deletes the device's neighbours. udev keeps an address that was given.
 */
export const hostMac = "fe:53:4b:45:50:01";
