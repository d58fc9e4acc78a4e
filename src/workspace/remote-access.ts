/**
 * SSH to the cluster's machines from the command line: addresses and pinned keys of the inventory in, keys met for the
 * first time out.
 */
import { usesOwnServers } from '../machines/driver-traits.ts';
import { DRIVERS } from '../../drivers/registry.ts';
import { BeltError, isBeltError, cmd } from '../errors.ts';
import type { MachineRecord } from '../state/state.ts';
import type { SshConnection, SshPrivateKey } from '../ssh/client.ts';
import { compressNames } from '../range/compress.ts';
import { firstSight, type HostKey } from '../ssh/host-key.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import { MachineConnections } from '../swarm/client/machine-connections.ts';
import { routesOf } from './access/routes.ts';
import { readSshKey } from './access/ssh-key.ts';
import type { ClusterView, Workspace } from './workspace.ts';
import { isSameMachine } from '../machines/identity.ts';
import { refreshInventory } from './inventory/refresh.ts';

/** How long a machine that refuses may go on booting, milliseconds. */
const BOOT_MS = 15_000;
/** The same for a machine that belt has not been on yet, as bootstrap would wait for it. */
export const FIRST_BOOT_MS = 120_000;

interface AccessOptions {
  /** Each connection tests whether the machine accepts the key now. A rejection is final. */
  readonly forceLogin?: boolean;
  /** Default: the cluster's current key. */
  readonly key?: SshPrivateKey;
}

/**
 * Opens connections and remembers which keys were met for the first time; {@link pinNewKeys} writes them down once at
 * the end.
 */
export class RemoteAccess {
  readonly #ctx: Workspace;
  readonly #keyFile: string;
  readonly #key: SshPrivateKey;
  readonly #forceLogin: boolean;
  readonly #met = new Map<string, HostKey>();
  #state: ClusterView['state'];
  #saidWaiting = false;
  #connections: Promise<MachineConnections> | undefined;
  #refreshed: Promise<void> | undefined;

  constructor(ctx: Workspace, { files, state }: ClusterView, { forceLogin = false, key }: AccessOptions = {}) {
    this.#ctx = ctx;
    this.#state = state;
    this.#keyFile = files.sshKey;
    this.#key = key ?? readSshKey(files);
    this.#forceLogin = forceLogin;
  }

  /** Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
  async connect(selected: MachineRecord, signal: AbortSignal, bootMs: number = BOOT_MS): Promise<SshConnection> {
    // Without a pinned key, only the cloud can show that the address now belongs to another machine.
    if (this.#state.hostKeys[selected.name] === undefined && !usesOwnServers(selected.driver)) await this.#refresh();
    const machine = this.#successorOf(selected) ?? selected;

    try {
      return await this.#connect(machine, signal, bootMs);
    } catch (error) {
      if (!isBeltError(error, 'unreachable') && !isBeltError(error, 'host_key_changed')) throw error;
      const pinned = this.#state.hostKeys[machine.name]?.pinnedAt;
      await this.#refresh();
      const successor = this.#successorOf(machine);
      const pinnedNow = this.#state.hostKeys[machine.name]?.pinnedAt ?? pinned;
      if (successor === null && pinnedNow === pinned) throw error;
      return await this.#connect(successor ?? machine, signal, bootMs);
    }
  }

  /** Asks the clouds and the managers, once for all machines. */
  #refresh(): Promise<void> {
    this.#refreshed ??= refreshInventory(this.#ctx, 'listed').then(() => {
      this.#state = this.#ctx.cluster().state;
      this.#connections = undefined;
    });
    return this.#refreshed;
  }

  /** The replacement or the new address that a refresh has found, or null. */
  #successorOf(machine: MachineRecord): MachineRecord | null {
    const current = this.#refreshed === undefined ? undefined : this.#state.machines[machine.name];
    if (current === undefined) return null;
    return isSameMachine(current, machine) && operatorAddress(current) === operatorAddress(machine) ? null : current;
  }

  async #connect(machine: MachineRecord, signal: AbortSignal, bootMs: number): Promise<SshConnection> {
    this.#connections ??= this.#openConnections();
    return (await this.#connections).connect(machine, signal, bootMs).catch((error: unknown) => {
      throw isBeltError(error, 'unreachable') && machine.status !== 'off' ? this.#withAddress(error, machine) : error;
    });
  }

  async #openConnections(): Promise<MachineConnections> {
    const routes = await routesOf(this.#ctx);
    return new MachineConnections({
      keyFile: this.#keyFile,
      readKey: () => this.#key,
      inventory: () => this.#state,
      now: this.#ctx.ports.now,
      logIn: (machine, options) => routes.logIn(machine, { ...options, forceLogin: this.#forceLogin }),
      onRetry: (error, bootMs) => this.#sayWaiting(error, bootMs),
      onFirstSight: ({ name }, key) => this.#met.set(name, key),
      pin: () => Promise.resolve(),
      keepsInjectedKey: true,
      isRejectionFinal: this.#forceLogin,
    });
  }

  /** Where a cloud's rules let in some addresses only, silence may be about this computer's. */
  #withAddress(error: BeltError, { driver, name }: MachineRecord): BeltError {
    if (error.reason !== 'ETIMEDOUT' || DRIVERS[driver]?.firewalls === undefined) return error;
    const commands = [cmd`belt ls`, cmd`belt cluster update allow_from=me`];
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
    if (this.#met.size === 0 || this.#ctx.choice.dryRun === true) return;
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
