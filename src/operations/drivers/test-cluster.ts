/**
 * The temporary cluster of `belt driver test`. It is stored in the user's state folder, so the project's clusters and
 * hooks are not involved, and a later run can clean up after one that was killed.
 */
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';

import { Consents } from '../../config/consent.ts';
import type { ConfigFile } from '../../config/config-file.ts';
import type { Settings, Sourced } from '../../config/settings.ts';
import { variableName } from '../../config/variables.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { takeLock } from '../../state/lock.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { userFolder } from '../../files/user-folders.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import type { Listener } from '../../workspace/listener.ts';
import { newCluster } from '../../workspace/new-cluster.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { removeCluster } from '../cluster/remove-cluster.ts';
import { CLEANUP_MS, destroyTemporaryMachines } from '../cluster/remove-temporary.ts';
import { removeTestDisks } from './test-disks.ts';

/** Keys about the user's own cluster that would block the test or its cleanup. */
const LEFT_OUT = ['cluster', 'driver', 'protected', 'cloud_init', 'ask_above_machines', 'ask_above_price'];

function testsFolder({ ports }: Workspace, driver: string): string {
  const state = userFolder('state', ports.env);
  if (state === null)
    throw new BeltError('config', 'belt driver test requires a home directory', {
      hint: 'Set $HOME or $XDG_STATE_HOME.',
    });
  return path.join(state, 'driver-tests', driver);
}

/** The values from the user's files that apply to the driver. They stay in memory, because they may be secret. */
function configFor(ws: Workspace, { driver, top, blocks }: Settings): ConfigFile {
  const fromFiles = (values: Readonly<Record<string, Sourced | undefined>>, except: readonly string[]) =>
    Object.fromEntries(
      Object.entries(values).flatMap(([key, one]) =>
        one?.fromFile && !except.includes(key) ? [[key, one.value]] : [],
      ),
    );
  // The test cluster cannot connect through a machine of the user's cluster.
  const { machines } = clusterExists(ws.home, ws.clusterName) ? ws.cluster().state : { machines: {} };
  const except = Object.hasOwn(machines, String(top.ssh_proxy?.value)) ? [...LEFT_OUT, 'ssh_proxy'] : LEFT_OUT;
  const config = { ...fromFiles(top, except), driver, [driver]: fromFiles(blocks[driver] ?? {}, []) };
  return { name: 'your configuration', content: JSON.stringify(config, null, 2) };
}

export class TestCluster {
  readonly name: string;
  readonly folder: string;
  readonly #user: Workspace;
  readonly #driver: string;
  #config: ConfigFile;
  #isBilled = true;

  /** `user` must have consented to the driver's settings, because the test cluster accepts every prompt. */
  constructor(user: Workspace, settings: Settings, name = `belt-test-${randomBytes(3).toString('hex')}`) {
    this.name = name;
    this.folder = path.join(testsFolder(user, settings.driver), name);
    this.#user = user;
    this.#driver = settings.driver;
    this.#config = configFor(user, settings);
  }

  /** Sets `allow_from` for this cluster only. */
  admit(address: string): void {
    const config: object = JSON.parse(this.#config.content);
    this.#config = { ...this.#config, content: JSON.stringify({ ...config, allow_from: [address] }, null, 2) };
  }

  /** The clusters of earlier tests of this driver, including those of tests that are still running. */
  static earlier(user: Workspace, settings: Settings): TestCluster[] {
    const folder = testsFolder(user, settings.driver);
    return (existsSync(folder) ? readdirSync(folder) : []).map((name) => new TestCluster(user, settings, name));
  }

  /** Creates and locks the folder. Returns null if a running test holds the lock. */
  lock(): Disposable | null {
    mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    requireOwnFolder(this.folder);
    try {
      const lock = takeLock(path.join(this.folder, 'lock'), this.#user.command, this.#user.ports.now());
      return { [Symbol.dispose]: () => void (existsSync(this.folder) && lock.release()) };
    } catch (error) {
      if (isBeltError(error, 'locked')) return null;
      throw error;
    }
  }

  /** Creates the cluster. Existing hosts only admit the SSH key of the user's cluster, so `onHosts` reuses that key. */
  async create(onHosts: boolean): Promise<void> {
    const user = this.#user;
    const { home } = this.workspace(user.signal);
    await newCluster(home, this.name, user.command, user.ports);
    if (!onHosts) return;
    const [from, to] = [user.cluster().files, clusterFiles(home, this.name)];
    copyFileSync(from.sshKey, to.sshKey);
    copyFileSync(from.sshPublicKey, to.sshPublicKey);
  }

  workspace(signal: AbortSignal): Workspace {
    const { ports, listener, command } = this.#user;
    const unset = Object.fromEntries(LEFT_OUT.map((key) => [variableName(key), undefined]));
    const quiet: Listener = {
      // Other events suggest commands, which would act on the user's own cluster.
      tell: (event) => void (event.code === 'left_behind' && listener.tell(event)),
      ask: () => Promise.resolve(true),
      during: (task, act) => listener.during(task, act),
    };
    const home = { folder: path.join(this.folder, '.belt'), projectFile: null };
    const choice = { cluster: this.name, home, declared: this.#config };
    return new Workspace(
      { ...ports, env: { ...ports.env, ...unset }, signal },
      quiet,
      choice,
      command,
      new Consents({}),
    );
  }

  /** Destroys the machines and other resources, then deletes the folder. Keeps the folder if anything may remain. */
  async remove(): Promise<void> {
    const ws = this.workspace(AbortSignal.timeout(CLEANUP_MS));
    if (clusterExists(ws.home, this.name)) {
      await destroyTemporaryMachines(ws, this.#driver, 'removing the test machines');
      await removeTestDisks(ws, this.#driver);
      this.#isBilled = driversInPlay(ws.cluster().state).length > 0;
      await removeCluster(ws, { force: false, snapshots: 'remove', backups: 'remove' });
    }
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** The error for a cleanup that failed with `reason`. */
  leftOver(reason: string): BeltError {
    const left = this.#isBilled
      ? 'may still have machines or a disk'
      : 'has no machines, but may have a network or key';
    const message = `Test cluster ${this.name} ${left} on ${this.#driver}: ${reason}\nIts records are stored in ${this.folder}`;
    return new BeltError('partly', message, {
      hint: { commands: [cmd`belt driver test ${this.#driver} --cleanup`], verbatim: true },
    });
  }
}
