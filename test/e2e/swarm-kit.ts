/** Machines of the docker driver without a cluster folder, with SSH access. */
import { createDriver } from '../../drivers/docker/driver.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { waitForSsh } from '../../src/ssh/wait.ts';
import { clear, clusterTag, make, OPTIONS, order, type Said } from './stage.ts';

export class TestCluster {
  readonly tag = clusterTag('e2e');
  readonly driver = createDriver(OPTIONS);
  readonly ssh = generateSshKeyPair('e2e');
  machines: Machine[] = [];

  async create(machines: readonly [name: string, region: string][], type = '1gb'): Promise<void> {
    this.machines = await make(this.driver, order(this.tag, machines, this.ssh.publicKey, type));
  }

  machine(name: string): Machine {
    const found = this.machines.find((machine) => machine.name === name);
    if (found === undefined) throw new Error(`no machine ${name}`);
    return found;
  }

  connect(machine: Machine, signal: AbortSignal = AbortSignal.timeout(60_000)) {
    return waitForSsh({
      host: machine.publicIpv4!,
      port: machine.sshPort,
      user: machine.sshUser,
      privateKey: this.ssh.privateKey,
      hostKey: 'first-sight',
      machine: machine.name,
      signal,
      budgetMs: 60_000,
      mayLackKey: true,
    });
  }

  /** Runs a command on a machine over belt's own SSH. */
  async on(name: string, command: string, stdin?: string): Promise<Said> {
    await using connection = await this.connect(this.machine(name));
    const result = await connection.exec(command, { stdin, timeoutMs: 120_000 });
    return { code: result.code ?? -1, stdout: result.stdout, stderr: result.stderr };
  }

  async close(): Promise<void> {
    await clear(this.driver, this.tag);
  }
}
