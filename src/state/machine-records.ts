/** Adds machines to a folder's state and removes them, together with everything that belongs to their identity. */
import { isSameMachine } from '../machines/identity.ts';
import type { Machine } from '../machines/machine.ts';
import type { ClusterState } from './state.ts';

/** Records a machine. It inherits nothing from an earlier machine with the same name. */
export function record(state: ClusterState, machine: Machine): void {
  const { hostKey, ...rest } = machine;
  const { name } = machine;
  if (state.machines[name] !== undefined && !isSameMachine(state.machines[name], machine)) forget(state, name);

  // Some clouds list a machine's type without its memory, which was known when it was created.
  const known = state.machines[name];
  const memoryMb = machine.memoryMb ?? (known !== undefined && known.size === machine.size ? known.memoryMb : null);
  state.machines[name] = { ...rest, memoryMb, tags: { ...machine.tags } };
  if (hostKey !== undefined)
    state.hostKeys[name] ??= { keys: [hostKey], source: 'told', pinnedAt: machine.createdAt ?? '' };
}

export function forget(state: ClusterState, name: string): void {
  delete state.machines[name];
  delete state.hostKeys[name];
  delete state.removals[name];
  state.resizing = state.resizing.filter((one) => one !== name);
}
