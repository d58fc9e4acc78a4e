/** Finds the nodes that cannot exchange gossip and overlay traffic with a node that was in the swarm before them. */
import { chunk } from 'es-toolkit/array';
import { Mutex } from 'es-toolkit/promise';

import { monotonicMs } from '../../concurrency/clock.ts';
import { pausePoll } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, type Outcome } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isIpv4 } from '../../net/addresses.ts';
import { DOCKER_BRIDGE } from '../../net/routes.ts';
import {
  describeBlocked,
  isBlocked,
  type OverlayEnd,
  overlayProbes,
  SOURCES_MAX,
} from '../../planning/network/overlay-probes.ts';
import { BLOCKED_OVERLAY, defectOf } from '../../planning/recovery/defects.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { checkNetwork, type ProbeResult } from '../../swarm/network/network-check.ts';
import { WATCHED_MAX } from '../../swarm-agent/protocol/network-calls.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { readRemedies } from '../hosts/open-firewalls.ts';
import { allOf } from '../hosts/opening-commands.ts';
import { closedPortsIn } from './blocked-flows.ts';

export interface OverlayCheck {
  /** All nodes of the swarm. */
  readonly rows: readonly NodeRow[];
  readonly names: readonly string[];
  /** How long packets may fail to arrive, ms. A cloud takes some seconds to apply a rule to a new machine. */
  readonly timeoutMs: number;
  /** Opens belt's ports on machines that belt has created. */
  readonly repair?: ((names: readonly string[]) => Promise<unknown>) | undefined;
}

/** Why a node has not passed with one peer. */
interface Finding {
  readonly blocked: readonly ProbeResult[];
  /** Set if a probe could not be sent or counted. */
  readonly untested: string | null;
}

/** One broken node must not fail every join, so a node is tried with this many others. */
const PEERS_MAX = 3;
const AGENTS_AT_ONCE = 100;
const RETRY_MS = 1_000;

/** An agent runs one packet count at a time, so the checks of one command take turns. */
const turns = new WeakMap<Workspace['recent'], Mutex>();

/** Managers come first, because the operator reaches them. Nodes that are checked themselves come last. */
function choosePeers(rows: readonly NodeRow[], checked: ReadonlySet<string>): string[] {
  const rank = (row: NodeRow): number => Number(defectOf(row) === 'overlay') * 2 + Number(row.role !== 'manager');
  const ready = rows.filter(isAgentReady).toSorted((a, b) => rank(a) - rank(b));
  const established = ready.filter(({ name }) => !checked.has(name));
  return (established.length > 0 ? established : ready).slice(0, PEERS_MAX).map(({ name }) => name);
}

async function readEnd(swarm: Swarm, name: string): Promise<OverlayEnd> {
  const { engine, wanted, interfaces } = await swarm.node(name, 'node.network', {});
  // Docker can report 0.0.0.0 or a loopback address as a manager's own.
  const advertised = [engine, wanted?.advertise].find((one) => one != null && isIpv4(one) && !/^(0|127)\./.test(one));
  if (advertised == null) throw new BeltError('failed', `Docker on ${name} has no IPv4 address`);

  const own = interfaces.filter((one) => one.name !== 'lo' && !DOCKER_BRIDGE.test(one.name));
  const others = [swarm.machine(name)?.publicIpv4 ?? [], own.map(({ address }) => address)].flat().filter(isIpv4);
  return { name, advertised, dataPath: wanted?.dataPath ?? advertised, others };
}

class OverlayProber {
  readonly #ws: WorkspaceView;
  readonly #swarm: Swarm;

  constructor(ws: WorkspaceView, swarm: Swarm) {
    this.#ws = ws;
    this.#swarm = swarm;
  }

  /** Returns the nodes that do not pass with `peer`. */
  async tryWith(peer: string, names: readonly string[]): Promise<Map<string, Finding>> {
    const findings = new Map<string, Finding>();
    const others = names.filter((name) => name !== peer);
    for (const batch of chunk(others, Math.floor(WATCHED_MAX / SOURCES_MAX)))
      for (const [name, finding] of await this.#probe(peer, batch))
        if (finding.blocked.length > 0 || finding.untested !== null) findings.set(name, finding);

    this.#ws.signal.throwIfAborted();
    return findings;
  }

  async #probe(peer: string, names: readonly string[]): Promise<[string, Finding][]> {
    const swarm = this.#swarm;
    const { signal } = this.#ws;
    const options = { limit: AGENTS_AT_ONCE, signal, nameOf: (name: string) => name };
    const ends = await runAll([peer, ...names], (name) => readEnd(swarm, name), options);
    const [hub, ...nodes] = ends as [Outcome<OverlayEnd>, ...Outcome<OverlayEnd>[]];
    if (!hub.ok) return names.map((name) => [name, { blocked: [], untested: hub.error.message }]);

    const { dataPathPort } = networkSettings(await this.#ws.settings()).rules;
    const ports = { dataPathPort, usesMesh: swarm.cache.network === 'mesh' };
    const probes = nodes.map((node) => (node.ok ? overlayProbes(node.value, hub.value, ports) : []));
    const { results, silent, uncounted } = await checkNetwork(swarm, probes.flat(), signal, () => undefined);

    return nodes.map((node, at) => {
      if (!node.ok) return [node.name, { blocked: [], untested: node.error.message }];

      const own = results.filter(({ probe }) => probes[at]?.includes(probe));
      const isComplete = own.length === probes[at]?.length && own.every(({ isVerified }) => isVerified);
      const cause = [...silent, ...uncounted].find(({ name }) => name === node.name || name === peer)?.why;
      const untested = isComplete ? null : (cause ?? 'the packets were not counted');
      return [node.name, { blocked: own.filter(({ verdict }) => isBlocked(verdict)), untested }];
    });
  }
}

/** Waiting opens no port on a machine. */
const isFinal = ({ blocked }: Finding): boolean => blocked.some(({ verdict }) => verdict.closedBy === 'host firewall');

/** Returns the machines that belt has created, and whose own firewall has dropped a probe. */
function repairable(swarm: Swarm, findings: Iterable<Finding>): string[] {
  const closed = closedPortsIn(
    swarm,
    [...findings].flatMap(({ blocked }) => blocked),
  );
  return closed.flatMap(({ machine }) => (usesOwnServers(machine.driver) ? [] : machine.name));
}

/** Tries the peers in turn. Returns the latest finding with the first peer of each node that passes with none. */
async function probeUntilPassed(
  ws: WorkspaceView,
  swarm: Swarm,
  peers: readonly string[],
  { names, timeoutMs, repair }: OverlayCheck,
): Promise<Map<string, Finding>> {
  const prober = new OverlayProber(ws, swarm);
  const deadline = monotonicMs() + timeoutMs;
  const repaired = new Set<string>();

  for (let pending = names; ; await pausePoll(RETRY_MS, ws.signal)) {
    const failing = new Map<string, Finding>();
    for (const peer of peers) {
      const found = await prober.tryWith(peer, pending);
      const passed = pending.filter((name) => name !== peer && !found.has(name));
      warnOfPeer(
        ws,
        passed.flatMap((name) => failing.get(name)?.blocked ?? []),
      );
      for (const name of passed) failing.delete(name);
      for (const [name, finding] of found) if (!failing.get(name)?.blocked.length) failing.set(name, finding);
      pending = pending.filter((name) => name === peer || found.has(name));
      if (pending.length === 0) break;
    }

    pending = [...failing.keys()];
    const due = repair === undefined ? [] : repairable(swarm, failing.values()).filter((one) => !repaired.has(one));
    if (due.length === 0 && (monotonicMs() >= deadline || [...failing.values()].every(isFinal))) return failing;

    for (const name of due) repaired.add(name);
    if (due.length > 0) await repair?.(due);
  }
}

/** The nodes have passed with another peer, so the fault is that of the earlier one. */
function warnOfPeer(ws: WorkspaceView, blocked: readonly ProbeResult[]): void {
  if (blocked.length > 0)
    ws.tell('join_problem', `${describeBlocked(blocked.slice(0, 6))}. Run belt network --check for the remedy.`);
}

async function errorsFor(
  ws: WorkspaceView,
  swarm: Swarm,
  findings: ReadonlyMap<string, Finding>,
): Promise<Map<string, BeltError>> {
  const all = [...findings.values()].flatMap(({ blocked }) => blocked);
  const remedies = await readRemedies(ws, closedPortsIn(swarm, all));

  const errorOf = (machine: string, { blocked, untested }: Finding): BeltError => {
    const details = { machine, reason: BLOCKED_OVERLAY };
    if (blocked.length === 0)
      return new BeltError('failed', `Failed to test the overlay traffic of ${machine}: ${untested}`, {
        ...details,
        hint: cmd`belt network --check`,
      });

    const commands = remedies(closedPortsIn(swarm, blocked));
    const isManaged = !usesOwnServers(swarm.machine(machine)?.driver);
    if (commands.length === 0) commands.push(isManaged ? cmd`belt network apply` : cmd`belt network --check`);
    const text = "Open these ports in the nodes' firewalls and in your provider's, and rerun the command.";
    return new BeltError('failed', `The overlay traffic of ${machine} is blocked: ${describeBlocked(blocked)}`, {
      ...details,
      hint: { commands: allOf(commands), text, verbatim: true },
    });
  };
  return new Map([...findings].map(([name, finding]) => [name, errorOf(name, finding)]));
}

/** Returns the error of each node that has not passed. Nodes without an engine have no overlay traffic. */
export async function probeOverlay(
  ws: WorkspaceView,
  swarm: Swarm,
  check: OverlayCheck,
): Promise<Map<string, BeltError>> {
  const rows = check.rows.filter(({ engine }) => engine === 'docker');
  const asked = new Set(check.names);
  const names = rows.flatMap(({ name }) => (asked.has(name) ? name : []));
  if (names.length === 0 || rows.length < 2) return new Map();

  const peers = choosePeers(rows, asked);
  if (peers.every((peer) => names.every((name) => name === peer))) {
    const range = compressNames(names);
    ws.tell('join_problem', `The overlay traffic of ${range} was not tested, because no other node is reachable`);
    return new Map();
  }

  const turn = turns.get(ws.recent) ?? new Mutex();
  turns.set(ws.recent, turn);
  await turn.acquire();
  const findings = await probeUntilPassed(ws, swarm, peers, { ...check, names }).finally(() => turn.release());
  return errorsFor(ws, swarm, findings);
}
