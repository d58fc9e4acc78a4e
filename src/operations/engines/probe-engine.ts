/** Tells a stopped Docker Engine from one that hangs, because their repairs differ. */
import { within } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import { cmd, type Command } from '../../hint.ts';
import { ENGINE_STOPPED } from '../../swarm/client/engine-call.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { runAll } from '../../concurrency/run-all.ts';

const TIMEOUT_MS = 4_000;
const PROBES_MAX = 7;
const RESTART = 'sudo -n systemctl restart docker || systemctl restart docker';

export interface EngineFault {
  readonly message: string;
  readonly commands: readonly Command[];
}

/** Null if the engine answers, or cannot be asked. */
async function probeEngine({ ws, swarm }: CheckContext, name: string): Promise<EngineFault | null> {
  const limit = within(TIMEOUT_MS, ws.signal);
  const logs = cmd`belt logs --unit engine ${name}`;
  try {
    await swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/version' }, limit);
    return null;
  } catch (error) {
    if (ws.signal.aborted || !isBeltError(error)) throw error;
    if (error.reason === ENGINE_STOPPED)
      return { message: `Docker is not running on ${name}`, commands: [cmd`belt bootstrap ${name}`, logs] };
    if (!limit.aborted) return null;
    return { message: `Docker does not respond on ${name}`, commands: [cmd`belt exec ${name} -- ${RESTART}`, logs] };
  }
}

/** The faults of the first few of `nodes`, by name. */
export async function probeEngines(
  context: CheckContext,
  nodes: readonly { readonly name: string }[],
): Promise<Map<string, EngineFault>> {
  const names = nodes.slice(0, PROBES_MAX).map(({ name }) => name);
  const options = { limit: PROBES_MAX, signal: context.ws.signal, nameOf: String };
  const outcomes = await runAll(names, (name) => probeEngine(context, name), options);
  return new Map(outcomes.flatMap((one) => (one.ok && one.value !== null ? [[one.name, one.value] as const] : [])));
}
