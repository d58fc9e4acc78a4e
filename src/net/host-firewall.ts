/** Builds shell commands that open ports in a host's firewall. Pure. */

/** The host's firewall manager, or `null` for plain iptables or nftables rules. */
export type HostFirewall = 'ufw' | 'firewalld' | null;

/** Each of `ports` has the form `51820/udp` or `esp`. `trustedInterface` is an interface on which all traffic is allowed. */
export function openPortsCommand(firewall: HostFirewall, ports: readonly string[], trustedInterface?: string): string {
  const parts: string[] = [];
  const isPort = (text: string): boolean => text.includes('/');
  if (firewall === 'ufw') {
    parts.push(...ports.map((port) => `ufw allow ${isPort(port) ? port : `proto ${port} from any to any`}`));
    if (trustedInterface !== undefined) parts.push(`ufw allow in on ${trustedInterface}`);
  } else if (firewall === 'firewalld') {
    parts.push(
      `firewall-cmd --permanent ${ports.map((port) => `--add-${isPort(port) ? 'port' : 'protocol'}=${port}`).join(' ')}`,
    );
    if (trustedInterface !== undefined)
      parts.push(`firewall-cmd --permanent --zone=trusted --add-interface=${trustedInterface}`);
    parts.push('firewall-cmd --reload');
  } else {
    const portSpecs = ports.map((port) => port.split('/'));
    parts.push(
      ...portSpecs.map(
        ([port, protocol]) =>
          `iptables -I INPUT -p ${protocol === undefined ? port : `${protocol} --dport ${port}`} -j ACCEPT`,
      ),
    );
    if (trustedInterface !== undefined) parts.push(`iptables -I INPUT -i ${trustedInterface} -j ACCEPT`);
  }
  return parts.join(' && ');
}
