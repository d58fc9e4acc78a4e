/** Services and tasks of stack `shop`, as the Engine API reports them. */
import * as v from 'valibot';

import { DEFINITION_LABEL, LiveTask } from '../../../src/planning/stacks/live.ts';
import { ApiService, STACK_LABEL } from '../../../src/planning/docker/objects.ts';

export function liveService(
  name: string,
  { definition = 'new', Mode = { Replicated: {} }, ...rest }: Record<string, unknown> = {},
) {
  return v.parse(ApiService, {
    ID: name,
    Version: { Index: 1 },
    Spec: {
      Name: `shop_${name}`,
      Labels: { [STACK_LABEL]: 'shop', [DEFINITION_LABEL]: definition },
      Mode,
      TaskTemplate: { ContainerSpec: { Image: 'new' } },
    },
    ...rest,
  });
}

export function liveTask(
  id: string,
  state: string,
  { image = 'new', error = '', ...rest }: Record<string, unknown> = {},
) {
  return v.parse(LiveTask, {
    ID: id,
    ServiceID: 'web',
    NodeID: 'node1',
    Slot: 1,
    DesiredState: ['failed', 'rejected', 'complete'].includes(state) ? 'shutdown' : 'running',
    Spec: { ContainerSpec: { Image: image } },
    Status: { State: state, Timestamp: new Date(1).toISOString(), Err: error },
    ...rest,
  });
}
