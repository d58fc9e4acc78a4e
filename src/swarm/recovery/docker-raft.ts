/** Reads Docker's Raft group for a rebuild. It can lose its quorum while belt's agents keep theirs. */
import { within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import type { Report } from '../../machines/progress.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import type { EngineLog, EngineSourceInput } from '../../planning/recovery/engine-source.ts';
import type { SwarmAccess } from '../client/access.ts';
import { ENGINE_STOPPED, type EngineRequest } from '../client/engine-call.ts';
import { runScript } from '../client/machine-script.ts';
import { rewriteNode } from '../nodes/docker-write.ts';
import { readList } from '../stacks/read-stack.ts';

/** Docker elects a leader within 20 s. */
const ELECTION = { forMs: 25_000, everyMs: 1_000 } as const;
/** Engines that have just started must first reconnect, and can miss or split an election. */
const ELECTION_AFTER_START = { ...ELECTION, forMs: 90_000 } as const;
const TIMEOUT_MS = { probe: 10_000, log: 60_000, start: 180_000 } as const;
export const MANAGER_NODES = `/nodes?filters=${encodeURIComponent('{"role":["manager"]}')}`;

/**
 * Whether Docker has a leader, after the time for an election. A leader answers reads for up to 20 s after it has lost
 * its followers, so the answer is only certain with `writes`.
 */
export function hasDockerQuorum(
  { swarm, signal }: Pick<SwarmAccess, 'swarm' | 'signal'>,
  managers: readonly string[],
  { writes, afterStart = false }: { readonly writes: boolean; readonly afterStart?: boolean },
): Promise<boolean> {
  const probe = async (name: string): Promise<void> => {
    const deadline = within(TIMEOUT_MS.probe, signal);
    const api = {
      engine: (request: EngineRequest) => swarm.engineOn(swarm.endpoint(name), { ...request, isProbe: true }, deadline),
    };
    const leader = (await readList(api, MANAGER_NODES, ApiNode)).find(({ ManagerStatus }) => ManagerStatus?.Leader);
    if (leader === undefined) throw new BeltError('engine', 'Docker lists no leader');
    if (writes) await rewriteNode(api, leader.ID, deadline);
  };
  const probeAll = async (): Promise<boolean> =>
    (await runAll(managers, probe, { limit: managers.length, signal, nameOf: String })).some(({ ok }) => ok);
  return pollUntil(probeAll, Boolean, afterStart ? ELECTION_AFTER_START : ELECTION, signal);
}

async function readEngineLog(access: SwarmAccess, name: string): Promise<EngineLog> {
  const machine = access.swarm.machine(name);
  if (machine === undefined) throw new BeltError('unknown_machine', `Machine ${name} not found`, { machine: name });

  const output = await runScript(access, machine, {
    script: renderShell('engine/log-position.sh', { program: readTemplate('engine/log-position.mjs') }),
    ms: TIMEOUT_MS.log,
    action: "read Docker's Raft log",
    hint: cmd`belt logs --unit engine ${name}`,
  });
  const [, state, term, index] = /^belt: log (running|stopped|locked) (\d{1,15}) (\d{1,15})$/m.exec(output) ?? [];
  if (state === undefined) throw new BeltError('engine', `Docker's Raft log on ${name} is invalid`, { machine: name });
  return { machine: name, state: state as EngineLog['state'], term: Number(term), index: Number(index) };
}

/** Reads over SSH, because an engine without quorum answers no question about its state. */
export async function readEngineLogs(
  access: SwarmAccess,
  managers: readonly string[],
): Promise<Pick<EngineSourceInput, 'logs' | 'failures'>> {
  const { limit, signal } = access;
  const outcomes = await runAll(managers, (name) => readEngineLog(access, name), { limit, signal, nameOf: String });
  signal.throwIfAborted();
  return {
    logs: outcomes.flatMap((one) => (one.ok ? one.value : [])),
    failures: outcomes.flatMap((one) => (one.ok ? [] : one.error)),
  };
}

/** Ignores a failure, because the caller then checks whether Docker has recovered. */
export async function controlEngine(access: SwarmAccess, name: string, verb: 'start' | 'restart'): Promise<void> {
  const machine = access.swarm.machine(name);
  if (machine === undefined) return;

  // After repeated crashes, systemd refuses to start the unit for a minute.
  const script = `systemctl reset-failed docker.service docker.socket 2>/dev/null; systemctl ${verb} docker`;
  const request = { script, ms: TIMEOUT_MS.start, action: `${verb} Docker`, hint: '' };
  await runScript(access, machine, request).catch(failureIn);
}

/** Starts Docker on those of `managers` whose agents report that it is stopped. */
export async function startStoppedEngines(
  access: SwarmAccess,
  managers: readonly string[],
  report: Report,
): Promise<void> {
  const { swarm, signal } = access;
  await eachOf(managers, async (name) => {
    try {
      await swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/version' }, within(TIMEOUT_MS.probe, signal));
    } catch (error) {
      signal.throwIfAborted();
      if (!isBeltError(error) || error.reason !== ENGINE_STOPPED) return;

      report({ note: `starting Docker on ${name}` });
      await controlEngine(access, name, 'start');
    }
  });
}
