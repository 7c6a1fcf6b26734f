// The advice that makes ufw open or close a port.

/** What follows "run" for a port such as `80/tcp`. The `ufw` command knows no SCTP. */
export function ufwAdvice(action: "allow" | "deny" | "reject", port: string): string {
  const [number, protocol] = port.split("/");
  if (protocol !== "sctp") return `'ufw ${action} ${port}'`;
  const target = { allow: "ACCEPT", deny: "DROP", reject: "REJECT" }[action];
  return `'ufw reload' with the rule '-A ufw-before-input -p sctp --dport ${number} -j ${target}' in /etc/ufw/before.rules`;
}
