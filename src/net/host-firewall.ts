/** Builds shell commands that open ports in a host's firewall. Pure. */

/** The host's firewall manager, or `null` for plain iptables or nftables rules. */
export type HostFirewall = 'ufw' | 'firewalld' | null;

/** Each of `ports` has the form `51820/udp` or `esp`. `within` is an interface on which all traffic is allowed. */
export function openingLine(firewall: HostFirewall, ports: readonly string[], within?: string): string {
  const parts: string[] = [];
  const isPort = (text: string): boolean => text.includes('/');
  if (firewall === 'ufw') {
    parts.push(...ports.map((port) => `ufw allow ${isPort(port) ? port : `proto ${port} from any to any`}`));
    if (within !== undefined) parts.push(`ufw allow in on ${within}`);
  } else if (firewall === 'firewalld') {
    parts.push(
      `firewall-cmd --permanent ${ports.map((port) => `--add-${isPort(port) ? 'port' : 'protocol'}=${port}`).join(' ')}`,
    );
    if (within !== undefined) parts.push(`firewall-cmd --permanent --zone=trusted --add-interface=${within}`);
    parts.push('firewall-cmd --reload');
  } else {
    const words = ports.map((port) => port.split('/'));
    parts.push(
      ...words.map(
        ([port, protocol]) =>
          `iptables -I INPUT -p ${protocol === undefined ? port : `${protocol} --dport ${port}`} -j ACCEPT`,
      ),
    );
    if (within !== undefined) parts.push(`iptables -I INPUT -i ${within} -j ACCEPT`);
  }
  return parts.join(' && ');
}
