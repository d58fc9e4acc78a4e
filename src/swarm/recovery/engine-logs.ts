/** Reads the end of Docker's Raft log on each manager, so that a rebuild keeps the newest. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import type { EngineLog, EngineSourceInput } from '../../planning/recovery/engine-source.ts';
import type { SwarmAccess } from '../client/access.ts';
import { runScript } from '../client/machine-script.ts';

const LOG_MS = 60_000;

async function readEngineLog(access: SwarmAccess, name: string): Promise<EngineLog> {
  const machine = access.swarm.machine(name);
  if (machine === undefined) throw new BeltError('unknown_machine', `Machine ${name} not found`, { machine: name });

  const output = await runScript(access, machine, {
    script: renderShell('engine/log-position.sh', { program: readTemplate('engine/log-position.mjs') }),
    ms: LOG_MS,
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
