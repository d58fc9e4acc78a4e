/** Removes an entry of Docker's list that no engine has. Docker only removes a manager after it has demoted it. */
import * as v from 'valibot';

import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { readList } from '../stacks/read-stack.ts';
import type { EngineReading } from './read-engines.ts';

/** SwarmKit's role manager acts at once, and retries every 5 s. */
const DEMOTION = { forMs: 12_000, everyMs: 500 } as const;

const Entry = v.object({
  ID: v.string(),
  Version: v.object({ Index: v.number() }),
  Spec: v.looseObject({ Role: v.string() }),
  ManagerStatus: v.nullish(v.looseObject({})),
});
type Entry = v.InferOutput<typeof Entry>;

const isMember = (entry: Entry | undefined): entry is Entry => entry?.ManagerStatus != null;

/** Throws `timeout` if Docker keeps the member. */
export async function removeEntry({ swarm, signal }: EngineReading, id: string): Promise<void> {
  const path = `/nodes/${encodeURIComponent(id)}`;
  const read = async (): Promise<Entry | undefined> =>
    (await readList(swarm, filtered('/nodes', { id: [id] }), Entry)).find(({ ID }) => ID === id);
  const awaitDemotion = (): Promise<Entry | undefined> => pollUntil(read, (one) => !isMember(one), DEMOTION, signal);
  const setRole = async (Role: 'manager' | 'worker'): Promise<void> => {
    const entry = await read();
    if (!isMember(entry) || entry.Spec.Role === Role) return;
    const body = { ...entry.Spec, Role };
    await swarm.engine({ method: 'POST', path: `${path}/update?version=${entry.Version.Index}`, body });
  };

  await setRole('worker');
  let entry = await awaitDemotion();
  if (isMember(entry)) {
    // Docker can consider a demotion complete although the member has stayed. Only another one removes it.
    await setRole('manager');
    await setRole('worker');
    entry = await awaitDemotion();
  }

  if (isMember(entry))
    throw new BeltError('timeout', `Timed out waiting for Docker to demote node ${id}`, {
      hint: cmd`belt docker node ls`,
    });
  if (entry !== undefined) await swarm.engine({ method: 'DELETE', path });
}
