/**
 * SSH connections to the cluster's machines: the cluster's key, host keys pinned as they are seen, a budget for
 * machines that are still booting.
 */
import { runsUserData, traitsOf, usesOwnServers } from '../../machines/driver-traits.ts';
import { hasInjectedKey, takeOwnKey } from '../../bootstrap/first-contact.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { newerAtAddress } from '../../planning/machines/reused-address.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import type { ClusterState, HostKeyRecord } from '../../state/state.ts';
import type { Machine } from '../../machines/machine.ts';
import { startHint } from '../../machines/start-hint.ts';
import type { SshConnection, SshConnectOptions, SshPrivateKey } from '../../ssh/client.ts';
import { forgetConnections } from '../../ssh/dial.ts';
import type { HostKey } from '../../ssh/host-key.ts';
import { waitForSsh } from '../../ssh/wait.ts';
import { isCreatedAfter, isSameMachine } from '../../machines/identity.ts';

export interface ConnectionsOptions {
  /** Makes one attempt, along the route to the machine. */
  readonly logIn: (machine: Machine, options: SshConnectOptions) => Promise<SshConnection>;
  /** The cluster's private key file. */
  readonly keyFile: string;
  /** Reads it, when the first connection is made. Throws `state_damaged`. */
  readonly readKey: () => SshPrivateKey;
  /** The inventory, which has the pinned keys. */
  readonly inventory: () => Pick<Readonly<ClusterState>, 'machines' | 'hostKeys'>;
  /** Updates the inventory from the clouds. The managers have no record of a machine that was replaced without them. */
  readonly findSuccessors?: () => Promise<void>;
  /** Authorizes the cluster's key on a host that has rejected it. Returns false if that is not allowed there. */
  readonly authorize?: ((machine: Machine) => Promise<boolean>) | undefined;
  /** Keeps the key of a machine that was met for the first time; resolves when it is on disk. */
  readonly pin: (machine: string, key: HostKeyRecord) => Promise<void>;
  readonly now: () => number;
  /** Leaves a temporary host key in place, for a caller that may be unable to store its successor. */
  readonly keepsInjectedKey?: boolean;
  /** Fails at the first rejection of the key, even on a new machine that could still be waiting for its keys. */
  readonly isRejectionFinal?: boolean;
  /** Whether the cluster has a `cloud_init` file, which may enable a firewall on new machines. */
  readonly hasCloudInit?: boolean;
  /** Called where a key is believed because it is the first. */
  readonly onFirstSight?: ((machine: Machine, key: HostKey) => void) | undefined;
  /** Called each time a machine is waited for, with the longest time that takes, milliseconds. */
  readonly onRetry?: ((error: BeltError, budgetMs: number) => void) | undefined;
}

/**
 * How long a machine may take to let us in, ms: a cloud's is up before its sshd has our key. On `local` it is there or
 * it is not.
 */
const BUDGET_MS = { local: 2000, other: 120_000 } as const;

/** How long after its making a machine that refuses our key may still be without it, ms. */
const YOUNG_MS = 900_000;

/**
 * Whether a machine may still be without the cluster's key: one that a driver made lately and that never let us in. A
 * host that existed before has the key or has it not.
 */
function mayLackKey(
  machine: Pick<Machine, 'driver' | 'createdAt'>,
  known: Pick<HostKeyRecord, 'source'> | null,
  nowMs: number,
): boolean {
  if (usesOwnServers(machine.driver) || (known !== null && known.source !== 'injected')) return false;
  return machine.createdAt === null || nowMs - Date.parse(machine.createdAt) < YOUNG_MS;
}

/** What a login on a machine takes, for all operations. */
export interface MachineLogin {
  readonly logIn: ConnectionsOptions['logIn'];
  readonly key: SshPrivateKey;
  readonly keyFile: string;
  /** The pinned keys; null for a machine that was never met, whose first key is believed. */
  readonly known: Pick<HostKeyRecord, 'keys' | 'source'> | null;
  /** Finds a newer machine of the cluster that has this machine's address. */
  readonly newerAt: (machine: Machine) => Machine | undefined;
  readonly signal: AbortSignal;
  /** How long a machine may take to let us in, ms; one that is off is tried once. */
  readonly budgetMs: number;
  readonly isRejectionFinal: boolean;
  readonly mayBeLimited: boolean;
  readonly forceLogin: boolean;
  /** Unix time, ms. */
  readonly nowMs: number;
  readonly onRetry: (error: BeltError) => void;
}

/**
 * The one way to a machine by SSH: what is believed of its host key, and how long it is waited for. Throws
 * `unreachable`, `ssh_auth`, `host_key_changed`, `refused`, `interrupted`.
 */
async function openMachine(machine: Machine, login: MachineLogin): Promise<SshConnection> {
  const { key, keyFile, known, signal, budgetMs, nowMs, onRetry } = login;
  const { name } = machine;
  const host = operatorAddress(machine);
  if (host === null)
    throw new BeltError('unreachable', `${name} has no IP address yet`, {
      machine: name,
      hint: cmd`belt status --wait active=<count>`,
    });
  // All machines accept the cluster's key, so only a pinned host key would reveal that another one answers.
  const newer = known === null ? login.newerAt(machine) : undefined;
  if (newer !== undefined)
    throw new BeltError(
      'refused',
      `${name} may no longer exist: the newer machine ${newer.name} has its address ${host}`,
      {
        machine: name,
        hint: cmd`belt doctor`,
      },
    );

  const isYoung = mayLackKey(machine, known, nowMs);
  if (isYoung && machine.createdAt !== null)
    forgetConnections(host, machine.sshPort, { until: Date.parse(machine.createdAt) });

  // A machine that was switched off is tried once, as another operator may have started it, and not waited for.
  const isOff = machine.status === 'off';
  try {
    return await waitForSsh({
      connect: (options) => login.logIn(machine, options),
      host,
      port: machine.sshPort,
      user: machine.sshUser,
      privateKey: key,
      keyFile,
      machine: name,
      signal,
      budgetMs: isOff ? 0 : budgetMs,
      mayLackKey: isYoung && !login.isRejectionFinal,
      mayBeLimited: login.mayBeLimited,
      forceLogin: login.forceLogin,
      hostKey: known === null ? 'first-sight' : { pinned: known.keys },
      onRetry,
    });
  } catch (error) {
    if (!isBeltError(error, 'unreachable')) throw error;
    if (!isOff) throw traitsOf(machine.driver).hasFirewalls ? behindFirewall(error) : error;
    throw new BeltError('unreachable', `${name} is powered off`, {
      machine: name,
      cause: error,
      hint: startHint([name], () => machine.driver),
    });
  }
}

/** belt's firewall drops the packets of an operator whose address is not in `allow_from`. */
function behindFirewall(error: BeltError): BeltError {
  const { code, message, machine, reason, hint } = error;
  const commands = [...(hint?.commands ?? []), cmd`belt cluster update allow_from=me`];
  const text = `${hint?.text ?? ''} If the machine is running, allow_from may lack your IP address.`.trim();
  return new BeltError(code, message, { machine, reason, cause: error, hint: { ...hint, commands, text } });
}

/** The name's pinned key, or the lack of one, belongs to the recorded machine and proves nothing about an earlier one. */
function requireNotReplaced(machine: Machine, recorded: Machine | undefined): void {
  if (recorded === undefined || isSameMachine(machine, recorded) || !isCreatedAfter(recorded, machine)) return;
  throw new BeltError('refused', `${machine.name} was replaced by a new machine with the same name`, {
    machine: machine.name,
    hint: { rerun: true, text: 'Rerun the command to use the new machine.' },
  });
}

export class MachineConnections {
  readonly #options: ConnectionsOptions;
  /** The replacements of temporary host keys, by machine. */
  readonly #replacing = new Map<string, Promise<void>>();
  #key: SshPrivateKey | undefined;
  #successors: Promise<void> | undefined;
  #newerAt: MachineLogin['newerAt'] | undefined;

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /**
   * Opens a connection and pins a key seen for the first time. Throws `unreachable`, `ssh_auth`, `host_key_changed`,
   * `interrupted`, `state_damaged`.
   */
  async connect(machine: Machine, signal: AbortSignal, budgetMs?: number): Promise<SshConnection> {
    const { connection, pinned } = await this.connectAtOnce(machine, signal, budgetMs);
    try {
      await pinned;
      return connection;
    } catch (error) {
      await connection.close();
      throw error;
    }
  }

  /**
   * Like {@link connect}, but returns while a temporary host key is still being replaced, which takes four round trips.
   * The caller must await `pinned` before it closes the connection.
   */
  async connectAtOnce(
    machine: Machine,
    signal: AbortSignal,
    budgetMs: number = machine.driver === 'local' ? BUDGET_MS.local : BUDGET_MS.other,
    { forceLogin = false } = {},
  ): Promise<{ readonly connection: SshConnection; readonly pinned?: Promise<void> }> {
    const { keyFile, readKey, inventory, now, logIn, onRetry } = this.#options;
    this.#key ??= readKey();
    // The pinned keys are about to change.
    await this.#replacing.get(machine.name)?.catch(() => undefined);
    const { machines, hostKeys } = inventory();
    requireNotReplaced(machine, machines[machine.name]);
    this.#newerAt ??= newerAtAddress(Object.values(machines));

    const known = hostKeys[machine.name] ?? null;
    const login: MachineLogin = {
      logIn,
      key: this.#key,
      keyFile,
      known,
      newerAt: this.#newerAt,
      signal,
      budgetMs,
      isRejectionFinal: this.#options.isRejectionFinal === true,
      mayBeLimited: this.#options.hasCloudInit === true,
      forceLogin,
      nowMs: now(),
      onRetry: (error) => onRetry?.(error, budgetMs),
    };
    const connection = await openMachine(machine, login).catch(async (error: unknown) => {
      if (isBeltError(error, 'ssh_auth') && (await this.#options.authorize?.(machine)))
        return openMachine(machine, login);

      const mayBeReplaced = isBeltError(error, 'host_key_changed') || isBeltError(error, 'unreachable');
      if (!mayBeReplaced || usesOwnServers(machine.driver)) throw error;

      this.#successors ??= this.#options.findSuccessors?.();
      await this.#successors;
      requireNotReplaced(machine, inventory().machines[machine.name]);
      throw error;
    });
    const record = known ?? (await this.#pinFirstKey(machine, connection, signal));
    const replacesKey = record.source === 'injected' && this.#options.keepsInjectedKey !== true;
    if (!replacesKey) return { connection };

    const pinned = this.#replaceKey(machine, connection, record.keys, signal);
    this.#replacing.set(machine.name, pinned);
    pinned.catch(() => undefined);
    return { connection, pinned };
  }

  /** A cloud can repeat the first boot, as in a rebuild. The machine then has its order's temporary host key again. */
  async #pinFirstKey(machine: Machine, connection: SshConnection, signal: AbortSignal): Promise<HostKeyRecord> {
    const { pin, now, onFirstSight } = this.#options;
    try {
      const isInjected = runsUserData(machine.driver) && (await hasInjectedKey(connection, signal));
      const record: HostKeyRecord = {
        keys: [connection.hostKey.openssh],
        source: isInjected ? 'injected' : 'first-sight',
        pinnedAt: new Date(now()).toISOString(),
      };
      onFirstSight?.(machine, connection.hostKey);
      await pin(machine.name, record);
      return record;
    } catch (error) {
      await connection.close();
      throw error;
    }
  }

  #replaceKey(
    machine: Machine,
    connection: SshConnection,
    injected: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const pin = (record: HostKeyRecord): Promise<void> => {
      if (record.keys[0] !== undefined) connection.noteNewHostKey?.(record.keys[0]);
      return this.#options.pin(machine.name, record);
    };
    return takeOwnKey({ machine, connection, signal, injected, pin, now: this.#options.now });
  }
}
