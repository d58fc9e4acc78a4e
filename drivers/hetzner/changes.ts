/** Power, resize and destroy, on the shared change engine. */
import type { BeltError, Outcome } from '../../src/errors.ts';
import { done } from '../../src/machines/outcome.ts';
import { cannotPause, changeMachines, changeWhileOff, type CloudView, powerGoal } from '../../src/provision/change.ts';
import type { PowerAction } from '../../src/provision/driver.ts';
import { clearedUp } from '../../src/provision/parts.ts';
import { ACTION_MS, type Api, isRunning, PAGE_SIZE } from './api.ts';
import { actionError } from './errors.ts';
import { statusOf } from './machine.ts';
import { removeResources } from './cluster-resources.ts';
import { LABELS, owned, withLabel } from './resources.ts';
import { type Action, Server } from './schemas.ts';
import { fewRecords } from '../../src/provision/few-machines.ts';

/** How long a server may take to shut down before its power is cut, ms. */
const SHUTDOWN_MS = 60_000;
const COMMANDS = { start: 'poweron', stop: 'shutdown', kill: 'poweroff', reboot: 'reboot' } as const;

/** Observes servers, and the actions that one operation has started on them. */
class ServerView implements CloudView<Server> {
  readonly noun = 'server';
  readonly pollMs = 10_000;
  readonly settleMs = ACTION_MS;
  readonly pace: Api['pace'];
  readonly concurrency: number;
  readonly #api: Api;
  /** The last action, by server ID. */
  readonly #actions = new Map<number, Action>();
  /** The requests that the last list took. */
  #pages = 2;

  constructor(api: Api) {
    this.#api = api;
    this.pace = api.pace;
    this.concurrency = api.options.concurrency;
  }

  /** Reads the actions first, so that a finished action is never paired with the server's earlier state. */
  async fetch(ids: readonly string[]): Promise<{ found: Map<string, Server> }> {
    const started = [...this.#actions];
    const actions = await this.#api.refresh(started.map(([, action]) => action));
    for (const [at, [id]] of started.entries()) this.#actions.set(id, actions[at] as Action);
    const isFew = ids.length <= this.#pages || fewRecords(this.#api.options, ids) !== null;
    const servers = isFew ? await this.#readEach(ids) : await this.#readAll();
    return { found: new Map(servers.map((server) => [String(server.id), server])) };
  }

  async #readEach(ids: readonly string[]): Promise<Server[]> {
    const servers: Server[] = [];
    for (const id of ids) {
      const server = /^\d+$/.test(id) ? await this.#api.get('server', id, Server) : null;
      if (server?.labels[LABELS.clusterId] !== undefined) servers.push(server);
    }
    return servers;
  }

  async #readAll(): Promise<Server[]> {
    const servers = await withLabel(this.#api, 'server', Server, LABELS.clusterId);
    this.#pages = Math.ceil(servers.length / PAGE_SIZE);
    return servers;
  }

  /** The `send` of a change. */
  starts(command: string, body?: object): (ids: readonly string[]) => Promise<void> {
    return async ([id = '']) => {
      const [action] = await this.#api.start('server', id, command, body);
      if (action !== undefined) this.#actions.set(Number(id), action);
    };
  }

  readonly isBusy = ({ id, locked }: Server): boolean => {
    const action = this.#actions.get(id);
    return locked || (action !== undefined && isRunning(action));
  };

  /** A failed shutdown is no failure yet, because the power is cut next. */
  readonly failure = ({ id }: Server): BeltError | null => {
    const action = this.#actions.get(id);
    return action === undefined || action.command === 'shutdown_server' ? null : actionError(action);
  };
}

export async function power(api: Api, ids: readonly string[], action: PowerAction): Promise<Outcome[]> {
  if (action === 'pause' || action === 'unpause') return cannotPause(ids, 'Hetzner does not support pausing a server');
  const view = new ServerView(api);
  const change = {
    ...powerGoal(action, statusOf),
    send: view.starts(COMMANDS[action]),
    isBusy: view.isBusy,
    failure: view.failure,
    // `shutdown` succeeds once the signal is sent, even if the server ignores it.
    escalation: action === 'stop' ? { afterMs: SHUTDOWN_MS, send: view.starts(COMMANDS.kill) } : undefined,
  };
  return (await changeMachines(view, ids, change, api.signal)).outcomes;
}

export async function resize(api: Api, ids: readonly string[], type: string): Promise<Outcome[]> {
  const view = new ServerView(api);
  const stopped: string[] = [];
  const isResized = (server: Server | undefined): boolean => server?.server_type.name === type;
  const change = {
    targetState: type,
    skipNote: (server: Server) => (isResized(server) ? `already ${type}` : null),
    // A server whose disk has grown could never be made smaller again.
    send: view.starts('change_type', { server_type: type, upgrade_disk: false }),
    isBusy: view.isBusy,
    failure: view.failure,
    isReached: isResized,
    isRunning: (server: Server) => {
      if (server.status === 'off') stopped.push(String(server.id));
      return server.status !== 'off';
    },
  };
  const outcomes = await changeWhileOff(view, ids, change, (some, action) => power(api, some, action), api.signal);
  // `change_type` also starts the servers that were off.
  const stops = await power(api, stopped, 'stop');
  return outcomes.map((one) => stops.find(({ name, ok }) => one.ok && !ok && name === one.name) ?? one);
}

/** The cluster's networks, firewalls, placement groups and key are deleted with its last server. */
export async function destroy(api: Api, ids: readonly string[]): Promise<Outcome[]> {
  const change = {
    targetState: 'deleted',
    skipNote: () => null,
    send: ([id = '']: readonly string[]) => api.delete('server', id),
    isReached: (server: Server | undefined) => server === undefined,
    whenMissing: (id: string) => done(id, 'already gone'),
  };
  const { outcomes, before } = await changeMachines(new ServerView(api), ids, change, api.signal);
  if (fewRecords(api.options, ids) !== null) return outcomes;

  const requested = new Set(ids);
  const clusterOf = ({ labels }: Server): string => labels[LABELS.clusterId] ?? '';
  const emptied = [...Map.groupBy(before.values(), clusterOf)].filter(([, servers]) =>
    servers.every(({ id }) => requested.has(String(id))),
  );
  return clearedUp(outcomes, async () => {
    for (const [clusterId] of emptied)
      if ((await owned(api, 'server', Server, { clusterId })).length === 0)
        await removeResources(api, clusterId, requested);
  });
}
