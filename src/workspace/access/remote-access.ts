/**
 * SSH to the cluster's machines from the command line: addresses and pinned keys of the inventory in, keys met for the
 * first time out.
 */
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { SshConnection, SshPrivateKey } from '../../ssh/client.ts';
import { compressNames } from '../../range/compress.ts';
import { firstSight, type HostKey } from '../../ssh/host-key.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { newerAtAddress } from '../../planning/swarm/reused-address.ts';
import { type MachineLogin, openMachine } from '../../swarm/client/machine-connections.ts';
import { bastionRoute } from './bastion-route.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { recordOthersIfPossible } from '../record-others.ts';
import { learnShared } from '../shared-state.ts';
import { readSshKey } from './ssh-key.ts';
import type { ClusterView, Workspace } from '../workspace.ts';

/** How long a machine that refuses may go on booting, milliseconds. */
const BOOT_MS = 15_000;
/** The same for a machine that belt has not been on yet, as bootstrap would wait for it. */
export const FIRST_BOOT_MS = 120_000;

/**
 * Opens connections and remembers which keys were met for the first time; {@link pinNewKeys} writes them down once at
 * the end.
 */
export class RemoteAccess {
  readonly #ctx: Workspace;
  #cluster: ClusterView;
  readonly #key: SshPrivateKey;
  readonly #met = new Map<string, HostKey>();
  #saidWaiting = false;
  #newerAt: MachineLogin['newerAt'] | undefined;
  #caughtUp: Promise<unknown> | undefined;
  #learned: Promise<void> | undefined;

  constructor(ctx: Workspace, cluster: ClusterView) {
    this.#ctx = ctx;
    this.#cluster = cluster;
    this.#key = readSshKey(cluster.files);
  }

  /** Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
  async connect(machine: MachineRecord, signal: AbortSignal, bootMs: number = BOOT_MS): Promise<SshConnection> {
    if (this.#cluster.state.hasController === true) machine = await this.#healed(machine);
    // Another operator may have pinned its key.
    const source = this.#cluster.state.hostKeys[machine.name]?.source ?? 'injected';
    const mayBeShared = source === 'injected' && agentCacheIn(this.#cluster.files.folder).managers.length > 0;
    if (mayBeShared && machine.driver !== 'generic') machine = (await this.#successorOf(machine)) ?? machine;
    try {
      return await this.#connect(machine, signal, bootMs);
    } catch (error) {
      if (!isBeltError(error, 'unreachable') && !isBeltError(error, 'host_key_changed')) throw error;
      const successor = await this.#successorOf(machine);
      if (successor === null) throw error;
      return await this.#connect(successor, signal, bootMs);
    }
  }

  /**
   * The machine that another folder, such as a keeper's, has put in this one's place since, or this one at a new
   * address; null where there is neither.
   */
  async #successorOf(machine: MachineRecord): Promise<MachineRecord | null> {
    await (this.#caughtUp ??= this.#catchUp());
    this.#cluster = this.#ctx.cluster();
    const now = this.#cluster.state.machines[machine.name];
    const isNews = now?.id !== machine.id || operatorAddress(now) !== operatorAddress(machine);
    return now !== undefined && isNews ? now : null;
  }

  /** The controller's replacement for the machine, or the machine itself. This avoids a wait for a dead address. */
  async #healed(machine: MachineRecord): Promise<MachineRecord> {
    this.#learned ??= learnShared(this.#ctx);
    await this.#learned;
    this.#cluster = this.#ctx.cluster();
    const now = this.#cluster.state.machines[machine.name];
    return now !== undefined && Date.parse(now.createdAt ?? '') > Date.parse(machine.createdAt ?? '') ? now : machine;
  }

  async #catchUp(): Promise<void> {
    await recordOthersIfPossible(this.#ctx);
    await learnShared(this.#ctx);
    this.#cluster = this.#ctx.cluster();
    this.#newerAt = undefined;
  }

  async #connect(machine: MachineRecord, signal: AbortSignal, bootMs: number): Promise<SshConnection> {
    const known = this.#cluster.state.hostKeys[machine.name] ?? null;
    const way = await bastionRoute(this.#ctx);
    this.#newerAt ??= newerAtAddress(Object.values(this.#cluster.state.machines));
    const connection = await openMachine(machine, {
      key: this.#key,
      keyFile: this.#cluster.files.sshKey,
      known,
      newerAt: this.#newerAt,
      via: way?.appliesTo(machine) === true ? way.bastion.forward : undefined,
      signal,
      budgetMs: bootMs,
      nowMs: this.#ctx.ports.now(),
      onRetry: (error) => this.#sayWaiting(error, bootMs),
    }).catch((error: unknown) => {
      throw isBeltError(error, 'unreachable') && machine.status !== 'off' ? this.#withAddress(error, machine) : error;
    });
    if (known === null) this.#met.set(machine.name, connection.hostKey);
    return connection;
  }

  /** Where a cloud's rules let in some addresses only, silence may be about this computer's. */
  #withAddress(error: BeltError, { driver, name }: MachineRecord): BeltError {
    if (error.reason !== 'ETIMEDOUT' || DRIVERS[driver]?.firewalls === undefined) return error;
    const commands = [cmd`belt ls`, cmd`belt cluster update allow_from=me && belt network apply`];
    const text = 'Check that the machine is running. If your IP address has changed, update allow_from.';
    return new BeltError(error.code, error.message, { machine: name, cause: error, hint: { commands, text } });
  }

  /** Once a command, whatever the number of machines that are waited for. */
  #sayWaiting(error: BeltError, bootMs: number): void {
    if (this.#saidWaiting) return;
    this.#saidWaiting = true;
    this.#ctx.tell(
      'machine_booting',
      `${error.message}. The machine may still be booting; waiting up to ${bootMs / 1_000}s.`,
    );
  }

  /** Pins what was met for the first time, and says so. Where another belt holds the lock, the next line pins it. */
  async pinNewKeys(): Promise<void> {
    if (this.#met.size === 0) return;
    const pinnedAt = new Date(this.#ctx.ports.now()).toISOString();
    let alike: string[][] = [];
    try {
      await this.#ctx.change(({ store }) =>
        store.change((state) => {
          for (const [name, key] of this.#met)
            if (state.machines[name] !== undefined)
              state.hostKeys[name] ??= { keys: [key.openssh], source: 'first-sight', pinnedAt };
          const names = Object.keys(state.hostKeys);
          alike = [...Map.groupBy(names, (name) => state.hostKeys[name]?.keys[0]).values()];
        }),
      );
    } catch (error) {
      if (!isBeltError(error, 'locked')) throw error;
      this.#ctx.tell(
        'host_keys_not_pinned',
        'Host keys were not pinned because another command is changing the cluster',
      );
      return;
    }
    for (const [name, key] of this.#met) this.#ctx.tell('first_host_key', firstSight(name, key));
    for (const names of alike)
      if (names.length > 1 && names.some((name) => this.#met.has(name)))
        this.#ctx.tell(
          'one_host_key',
          `${compressNames(names)} have the same SSH host key. They may be one host listed twice, or clones of one image.`,
        );
  }
}
