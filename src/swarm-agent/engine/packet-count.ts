/** Counts new connections before (PREROUTING) and after (INPUT) the host's firewall, with targetless NAT rules. */
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import { type RunProgram, runProgram } from './run-program.ts';

export type Watched = CheckedParams<'node.watch'>;
type PacketCounts = CallResult<'node.watched'>['seen'];

const CHAINS = { arrived: 'BELT-ARRIVED', admitted: 'BELT-ADMITTED' } as const;
/** The conntrack match enables connection tracking if nothing else has. Without that, NAT chains see no packets. */
const HOOKS = {
  arrived: 'PREROUTING -m conntrack --ctstate NEW -j BELT-ARRIVED',
  admitted: 'INPUT -m conntrack --ctstate NEW -j BELT-ADMITTED',
} as const;
const KINDS = ['arrived', 'admitted'] as const;

/** Returns the `iptables-restore --noflush` input that starts counting. It flushes chains left by an earlier run. */
function countingRules({ from, ports }: Watched): string {
  const rules = KINDS.flatMap((kind) =>
    from.flatMap((address) =>
      ports.map(({ protocol, port }) => `-A ${CHAINS[kind]} -s ${address}/32 -p ${protocol} --dport ${port}`),
    ),
  );
  const hooks = KINDS.map((kind) => `-I ${HOOKS[kind]}`);
  return ['*nat', ...KINDS.map((kind) => `:${CHAINS[kind]} - [0:0]`), ...rules, ...hooks, 'COMMIT', ''].join('\n');
}

/** The counters in the output of `iptables-save -c -t nat`. */
export function readCounts(saved: string): PacketCounts {
  const counts = new Map<string, PacketCounts[number]>();
  for (const line of saved.split('\n')) {
    const [, packets, chain, from = '', protocol = '', port] =
      /^\[(\d+):\d+\] -A (BELT-\w+) -s ([\d.]+)\/32 -p (tcp|udp)\b.* --dport (\d+)/.exec(line) ?? [];
    if (chain === undefined) continue;
    const key = `${from} ${protocol} ${port}`;
    const known = counts.get(key) ?? {
      from,
      protocol: protocol === 'udp' ? ('udp' as const) : ('tcp' as const),
      port: Number(port),
      arrived: 0,
      admitted: 0,
    };
    const kind = chain === CHAINS.arrived ? 'arrived' : 'admitted';
    counts.set(key, { ...known, [kind]: known[kind] + Number(packets) });
  }
  return [...counts.values()];
}

/** Runs one count at a time. Starting a new count ends the previous one. */
export class PacketCount {
  readonly #run: RunProgram;

  constructor(run: RunProgram = runProgram) {
    this.#run = run;
  }

  /** Starts counting. Returns null on success, or the reason for the failure. */
  async begin(watched: Watched): Promise<string | null> {
    try {
      await this.end();
      await this.#run('iptables-restore', ['--wait', '5', '--noflush'], countingRules(watched));
      return null;
    } catch (error) {
      return (error as Error).message.split('\n')[0]?.slice(0, 200) ?? 'iptables failed';
    }
  }

  /** Removes the rules and returns the counts. */
  async end(): Promise<PacketCounts> {
    const saved = await this.#run('iptables-save', ['-c', '-t', 'nat'], '');
    const hooks = KINDS.flatMap((kind) =>
      saved
        .split('\n')
        .filter((line) => line.endsWith(`-A ${HOOKS[kind]}`))
        .map(() => `-D ${HOOKS[kind]}`),
    );
    const chains = KINDS.filter((kind) => saved.includes(`:${CHAINS[kind]} `));
    if (chains.length > 0)
      await this.#run(
        'iptables-restore',
        ['--wait', '5', '--noflush'],
        ['*nat', ...chains.map((kind) => `:${CHAINS[kind]} - [0:0]`), ...hooks, 'COMMIT', ''].join('\n'),
      );
    for (const kind of chains) await this.#run('iptables', ['--wait', '5', '-t', 'nat', '-X', CHAINS[kind]], '');
    return readCounts(saved);
  }
}
