/** The calls for metrics besides `node.metrics`: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { type CallSpec, emptyObject } from './call-spec.ts';
import { Address, Id, MachineName } from '../../schemas/shapes.ts';

/** Characters of a worker's relayed metrics. A worker's requests are limited to 64 KiB. */
export const PACKED_METRICS_MAX = 60_000;
/** Prometheus text, deflated and in base64. Managers pass it on without reading it. */
const Packed = v.pipe(v.string(), v.maxLength(PACKED_METRICS_MAX));

export const METRICS_CALLS = {
  /** Any manager answers, so that Docker's long lists need not be parsed by the leader. */
  'node.cluster-metrics': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: v.object({ of: v.picklist(['belt', 'docker']) }),
    result: v.object({ text: v.string() }),
    does: "get a manager's metrics of belt's state or Docker's Swarm state",
  },
  /** The leader asks over the worker's session. Other managers have only what a worker without a session sent them. */
  'node.worker-metrics': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: v.object({ name: MachineName }),
    result: v.object({ packed: Packed }),
    does: "get a worker's metrics through a manager",
  },
  'node.managers': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: emptyObject,
    result: v.object({
      managers: v.pipe(v.array(v.object({ id: Id, name: MachineName, address: Address })), v.maxLength(64)),
    }),
    does: 'list the managers with the addresses that this node dials',
  },
  /** `wanted`: a reader has recently asked this manager for the caller's metrics. */
  'member.metrics': {
    plane: 'node',
    roles: ['worker'],
    write: false,
    params: v.object({ packed: Packed, requested: v.boolean() }),
    result: v.object({ wanted: v.boolean() }),
    does: "report the caller's own metrics",
  },
} as const satisfies Record<string, CallSpec>;
