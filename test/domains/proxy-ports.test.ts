import { expect, test } from 'vitest';

import { hasProxyPorts, withHeldPorts, withoutProxyPorts } from '../../src/planning/stacks/proxy-ports.ts';

const port = (PublishedPort, more = {}) => ({ PublishedPort, TargetPort: 8080, ...more });
const service = (...Ports) => ({ Name: 'shop_web', EndpointSpec: { Ports } });

test('a service keeps ports 80 and 443 until the handover, and then has only its new ports', () => {
  const held = withHeldPorts(service(port(22)), service(port(80), port(443), port(9000)));

  expect(held).toEqual(service(port(22), port(80), port(443)));
  expect(withoutProxyPorts(held)).toEqual(service(port(22)));
});

test('keeps no port that would block the new task, or that Docker would reject', () => {
  expect(withHeldPorts(service(), service(port(80, { PublishMode: 'host' })))).toEqual(service());

  const roundRobin = { EndpointSpec: { Mode: 'dnsrr' } };
  expect(withHeldPorts(roundRobin, service(port(80)))).toEqual(roundRobin);
});

test('the proxy requires only TCP ports', () => {
  expect([service(port(443)), service(port(443, { Protocol: 'udp' })), {}].map(hasProxyPorts)).toEqual([
    true,
    false,
    false,
  ]);
});
