/** Ports 80 and 443 in the specification of a service that passes them to the proxy. Pure. */
import type { LiveSpec } from './live.ts';
import { PROXY_PORTS } from '../domains/label.ts';

interface Port {
  readonly Protocol?: string;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}

const endpointOf = (spec: LiveSpec): { readonly Mode?: string; readonly Ports?: readonly Port[] } =>
  spec['EndpointSpec'] ?? {};

const portsOf = (spec: LiveSpec): readonly Port[] => endpointOf(spec).Ports ?? [];

const withPorts = (spec: LiveSpec, Ports: readonly Port[]): LiveSpec => ({
  ...spec,
  EndpointSpec: { ...endpointOf(spec), Ports },
});

const isProxyPort = ({ Protocol, PublishedPort = 0 }: Port): boolean =>
  (Protocol || 'tcp') === 'tcp' && PROXY_PORTS.includes(PublishedPort);

export const hasProxyPorts = (spec: LiveSpec): boolean => portsOf(spec).some(isProxyPort);

export function withoutProxyPorts(spec: LiveSpec): LiveSpec {
  const others = portsOf(spec).filter((port) => !isProxyPort(port));
  return withPorts(spec, others);
}

/**
 * Keeps the deployed ports of the routing mesh, so that the site answers while the release is verified. A host port is
 * not kept, because the new task could not start beside the old one.
 */
export function withHeldPorts(wanted: LiveSpec, deployed: LiveSpec): LiveSpec {
  const held = portsOf(deployed).filter((port) => isProxyPort(port) && port.PublishMode !== 'host');
  if (held.length === 0 || endpointOf(wanted).Mode === 'dnsrr') return wanted;
  return withPorts(wanted, [...portsOf(wanted), ...held]);
}
