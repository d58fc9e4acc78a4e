/** belt's side of the backup benchmark: three manager agents that continuously update a node's label. */
import { exportKey } from '../../src/certs/authority.ts';
import { packBackup, unpackBackup } from '../../src/swarm-agent/protocol/backup.ts';
import type { Backup } from '../../src/schemas/backup-state.ts';
import { writeText } from '../../src/swarm-agent/identity/files.ts';
import { Harness, leaderOf, type TestMachine } from '../../test/swarm-agent/node/harness.ts';

/** The delay between writes, in ms. */
const WRITE_MS = 5;
/** Higher than any epoch that the managers have had. */
const EPOCH = 1000;

export class AgentCluster {
  readonly #harness = new Harness();
  readonly #managers: TestMachine[] = [];
  /** The last requested and the last acknowledged value of the label. */
  readonly written = { requested: 0, acknowledged: 0 };
  #writing: Promise<void> = Promise.resolve();
  #stopped = false;

  /** Operator credentials for signing a backup. */
  get signer(): { key: string; cert: string } {
    return this.#harness.credentials('operator', 'bench');
  }

  /** The cluster's root certificate, as PEM. */
  get root(): string {
    return this.#harness.ca.certificate;
  }

  async start(): Promise<void> {
    const { managers } = await this.#harness.cluster(3, 1);
    this.#managers.push(...managers);
    this.#writing = this.#write();
  }

  async #write(): Promise<void> {
    const endpoints = this.#managers.map(({ endpoint }) => endpoint);
    while (!this.#stopped) {
      const n = (this.written.requested += 1);
      await this.#harness.client.cluster(endpoints, 'nodes.label', { node: 'node0', set: { n: String(n) } });
      this.written.acknowledged = n;
      await new Promise((resolve) => setTimeout(resolve, WRITE_MS));
    }
  }

  /** Takes a backup from the leader, like `belt backup create`. */
  async takeBackup(): Promise<Backup> {
    const from = leaderOf(this.#managers) ?? this.#managers[0];
    if (from === undefined) throw new Error('the agents’ managers have not started');
    return unpackBackup((await this.#harness.client.call(from.endpoint, 'node.backup', {})).backup);
  }

  /** Restores the backup on a new machine, like `belt backup restore`, and returns the label's value. */
  async restoreAndRead(backup: Backup, name: string): Promise<number> {
    const machine = await this.#harness.machine(name);
    try {
      writeText(machine.files.paths.caKey, exportKey(this.#harness.ca));
      const packed = { backup: await packBackup(backup), epoch: EPOCH };
      await this.#harness.client.call(machine.endpoint, 'node.restore', packed, { timeoutMs: 60_000 });
      const nodes = await this.#harness.nodes(machine);
      return Number(nodes.find((node) => node.name === 'node0')?.labels['n'] ?? 0);
    } finally {
      await this.#harness.stop(machine);
      this.#harness.machines.delete(name);
    }
  }

  async close(): Promise<void> {
    this.#stopped = true;
    await this.#writing;
    await this.#harness.close();
  }
}
