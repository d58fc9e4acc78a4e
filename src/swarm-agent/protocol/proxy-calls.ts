/** The calls about the proxy: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import type { CallSpec } from './call-spec.ts';
import { ProxyRoute } from '../../planning/domains/routes.ts';
import { ROUTES_MAX } from '../../planning/domains/label.ts';
import { TaskListeners } from '../../planning/domains/listeners.ts';
import { RouteProbe } from '../../planning/domains/probe-verdict.ts';
import { emptyObject } from './call-spec.ts';

const Digest = v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/));

export const ProxyConfig = v.object({
  version: v.literal(1),
  /** The leader's time when the sender began to read the routes. */
  readAt: v.number(),
  digest: Digest,
  routesDigest: Digest,
  routes: v.pipe(v.array(ProxyRoute), v.maxLength(ROUTES_MAX)),
  /** Traefik's dynamic configuration with the private keys, as base64 of gzip. */
  file: v.string(),
});
export type ProxyConfig = v.InferOutput<typeof ProxyConfig>;

export const PROXY_CALLS = {
  'node.proxy-configure': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({ config: v.nullable(ProxyConfig) }),
    result: emptyObject,
    does: "set or delete the routes and certificates of this node's proxy",
  },
  /** `loaded` is the digest that the running proxy reports. */
  'node.proxy-status': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({ digest: v.nullable(Digest), routesDigest: v.nullable(Digest), loaded: v.nullable(Digest) }),
    does: "get the state of this node's proxy",
  },
  /** Leaves out the routes that the running proxy does not have. */
  'node.proxy-probe': {
    plane: 'node',
    roles: ['operator', 'deployer'],
    write: false,
    params: v.object({ routes: v.pipe(v.array(ProxyRoute), v.maxLength(ROUTES_MAX)) }),
    result: v.object({ probes: v.pipe(v.array(RouteProbe), v.maxLength(ROUTES_MAX)) }),
    does: "request routes from this node's proxy",
  },
  'node.task-listeners': {
    plane: 'node',
    roles: ['operator', 'deployer'],
    write: false,
    params: v.pick(ProxyRoute, ['stack', 'service']),
    result: v.object({ listeners: v.nullable(TaskListeners) }),
    does: "list the listening sockets of a service's task",
  },
  /** A token cannot list other stacks, but must learn of a clash before it changes anything. */
  'node.route-denials': {
    plane: 'node',
    roles: ['deployer'],
    write: false,
    params: v.object({ Name: v.string(), Labels: v.record(v.string(), v.string()) }),
    result: v.object({ denials: v.array(v.string()) }),
    does: "judge the routes in a service's labels",
  },
} as const satisfies Record<string, CallSpec>;
