/** Builds shell commands that open ports in a host's firewall. Pure. */

/** The host's firewall manager, or `null` for plain iptables or nftables rules. */
export type HostFirewall = 'ufw' | 'firewalld' | null;

/** The files below /etc from which Debian and Enterprise Linux restore the rules at boot. */
const SAVED_RULES = 'iptables/rules.v4\\|sysconfig/iptables';

/**
 * Commands that put rules first in the INPUT chain, now and in the saved rules if there are any. Saving all current
 * rules instead would include Docker's, which are wrong after a reboot.
 */
function insertRules(rules: readonly string[]): string[] {
  const lines = rules.map((rule) => `-I INPUT ${rule}`);
  if (lines.length === 0) return [];
  const edit = `/^.filter/,/^COMMIT/s|^COMMIT|${lines.join('\\n')}\\nCOMMIT|`;
  return [
    ...lines.map((line) => `iptables ${line}`),
    `find /etc -maxdepth 2 -regex '/etc/\\(${SAVED_RULES}\\)' -exec sed -i '${edit}' {} +`,
  ];
}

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
    const rules = ports
      .map((one) => one.split('/'))
      .map(([port, protocol]) => `-p ${protocol === undefined ? port : `${protocol} --dport ${port}`} -j ACCEPT`);
    if (trustedInterface !== undefined) rules.push(`-i ${trustedInterface} -j ACCEPT`);
    parts.push(...insertRules(rules));
  }
  return parts.join(' && ');
}

/** Joins commands for root into one for `user`. */
export const asUser = (user: string, commands: readonly string[]): string =>
  commands.map((one) => (user === 'root' ? one : `sudo ${one}`)).join(' && ');
