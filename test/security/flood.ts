/**
 * A process that attacks one manager. It holds idle connections, reopens them when they close, and renews a worker's
 * certificate in a loop. It reads its options as JSON from the first argument and runs until it is killed. Every second
 * it prints the number of open connections and answered renewals.
 */
import { connect } from 'node:net';

import { requireHostPort } from '../../src/net/addresses.ts';
import { makeCsr } from '../../src/swarm-agent/identity/certificates.ts';
import { dial } from '../../src/swarm-agent/rpc/client.ts';

export interface Flood {
  readonly address: string;
  /** The number of idle connections. */
  readonly connections: number;
  /** A worker's credentials, as PEM. */
  readonly key: string;
  readonly cert: string;
  readonly roots: readonly string[];
}

/** Connections per step and the interval in ms, for 2,000 per second. */
const STEP = { connections: 100, ms: 50 } as const;

const { address, connections, key, cert, roots } = JSON.parse(process.argv[2]!) as Flood;
let opened = 0;
let open = 0;
let answered = 0;

setInterval(() => {
  for (let i = 0; i < STEP.connections && open < connections; i += 1) {
    open += 1;
    opened += 1;
    connect(requireHostPort(address))
      .on('error', () => undefined)
      .on('close', () => (open -= 1));
  }
}, STEP.ms);
setInterval(() => process.stdout.write(`${JSON.stringify({ open, opened, answered })}\n`), 1_000);

const csr = makeCsr(key, 'flood');
for (;;) {
  try {
    const client = await dial({
      address,
      machine: address,
      protocol: 'belt/1',
      identity: { key, cert },
      roots,
      verify: () => undefined,
      timeoutMs: 5_000,
    });
    const renewLoop = async (): Promise<void> => {
      while (client.open) {
        await client.call('member.renew', { csr }, { timeoutMs: 10_000 }).catch(() => undefined);
        answered += 1;
      }
    };
    await Promise.all(Array.from({ length: 64 }, renewLoop));
  } catch {
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}
