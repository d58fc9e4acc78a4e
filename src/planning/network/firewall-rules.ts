/** Decides from a host's own firewall rules whether a stranger's packet may reach a port. Pure. */

/** The lines of `iptables -S`, `ip6tables -S` and `firewall-cmd --list-all`. */
export type FirewallRules = Readonly<Record<'iptables' | 'ip6tables' | 'zone', readonly string[]>>;

/** The first packet of a connection from any address. */
interface Packet {
  readonly protocol: string;
  readonly port: number;
}

/** `perhaps` is for a condition that belt does not evaluate, such as an interface or a rate limit. */
type Match = 'yes' | 'no' | 'perhaps';
/** `return` leaves the decision to the calling chain. */
type Verdict = 'accept' | 'drop' | 'return';

/** iptables refuses loops, but the rules come from a machine. */
const DEPTH_MAX = 16;
/** firewalld's service `docker-swarm`. */
const SWARM_SERVICE = ['2377/tcp', '7946/tcp', '7946/udp', '4789/udp'];

/** Whether `port`, such as `7946/udp`, may be open to any address. False only if a rule certainly closes it. */
export function mayAdmit(rules: FirewallRules, port: string, family: 'ipv4' | 'ipv6'): boolean {
  const [number, protocol = 'tcp'] = port.split('/');
  const packet = { protocol, port: Number(number) };
  if (rules.zone.length > 0 && !zoneAdmits(rules.zone, packet)) return false;

  const lines = family === 'ipv4' ? rules.iptables : rules.ip6tables;
  const verdict = new FilterTable(lines, packet).run('INPUT', 0);
  return verdict === 'return' ? !lines.includes('-P INPUT DROP') : verdict === 'accept';
}

function zoneAdmits(zone: readonly string[], { protocol, port }: Packet): boolean {
  const values = (key: string): string[] =>
    zone.flatMap((line) => (line.trim().startsWith(`${key}:`) ? line.trim().split(/\s+/).slice(1) : []));
  const isListed = (one: string): boolean => one.endsWith(`/${protocol}`) && isAmong(port, one.split('/', 1));
  const isRichlyAccepted = zone.some(
    (line) => /^\s*rule (?!.*source (address|ipset|mac)=).*accept/.test(line) && line.includes(`port="${port}"`),
  );
  return (
    values('target').includes('ACCEPT') ||
    values('ports').some(isListed) ||
    (values('services').includes('docker-swarm') && SWARM_SERVICE.some(isListed)) ||
    isRichlyAccepted
  );
}

/** Each of `ranges` is `80`, `5000:5010` or `5000-5010`. */
function isAmong(port: number, ranges: readonly string[]): boolean {
  return ranges.some((range) => {
    const [first = Number.NaN, last = first] = range.split(/[:-]/).map(Number);
    return port >= first && port <= last;
  });
}

class FilterTable {
  readonly #chains: Map<string, string[][]>;
  readonly #packet: Packet;
  readonly #verdicts = new Map<string, Verdict>();

  constructor(lines: readonly string[], packet: Packet) {
    const rules = lines.filter((line) => line.startsWith('-A ')).map((line) => line.match(/"[^"]*"|\S+/g) ?? []);
    this.#chains = Map.groupBy(rules, (words) => words[1] ?? '');
    this.#packet = packet;
  }

  /** A rule that perhaps matches can accept the packet, but not drop it. */
  run(chain: string, depth: number): Verdict {
    const verdict = this.#verdicts.get(chain) ?? this.#walk(chain, depth);
    this.#verdicts.set(chain, verdict);
    return verdict;
  }

  #walk(chain: string, depth: number): Verdict {
    if (depth > DEPTH_MAX) return 'accept';

    let mayHaveReturned = false;
    for (const words of this.#chains.get(chain) ?? []) {
      const at = words.findIndex((word) => word === '-j' || word === '-g');
      const match = at < 0 ? 'no' : matchOf(words.slice(2, at), this.#packet);
      if (match === 'no') continue;

      const target = words[at + 1] ?? '';
      const verdict = this.#verdictOf(target, depth);
      if (verdict === 'accept') return verdict;
      if (verdict === 'drop' && match === 'yes') return mayHaveReturned ? 'return' : verdict;
      if (target === 'RETURN' && match === 'yes') return 'return';
      if (target === 'RETURN') mayHaveReturned = true;
    }
    return 'return';
  }

  /** Targets such as LOG have no rules, and so decide nothing. */
  #verdictOf(target: string, depth: number): Verdict {
    if (target === 'ACCEPT') return 'accept';
    if (target === 'DROP' || target === 'REJECT') return 'drop';
    return this.run(target, depth + 1);
  }
}

function matchOf(words: readonly string[], packet: Packet): Match {
  let match: Match = 'yes';
  for (const [at, option] of words.entries()) {
    if (!option.startsWith('-')) continue;
    const holds = conditionHolds(option, words[at + 1] ?? '', packet);
    if (holds === null) match = 'perhaps';
    else if (holds === (words[at - 1] === '!')) return 'no';
  }
  return match;
}

/** Null if belt cannot tell. */
function conditionHolds(option: string, value: string, { protocol, port }: Packet): boolean | null {
  switch (option) {
    case '-m':
    case '--comment':
      return true;
    case '-p':
      return value === protocol || value === 'all';
    case '--dport':
    case '--dports':
      return isAmong(port, value.split(','));
    case '--ctstate':
    case '--state':
      return value.split(',').includes('NEW');
    case '--dst-type':
      return value.split(',').includes('LOCAL');
    case '-s':
      return value.endsWith('/0');
    case '-i':
      return /^(lo$|belt0$|docker|br-|wg|tailscale)/.test(value) ? false : null;
    default:
      return null;
  }
}
