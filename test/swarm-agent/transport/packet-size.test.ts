import { expect, test } from 'vitest';

import { mtuFrom, parseRouteCache } from '../../../src/swarm-agent/transport/packet-size.ts';

test('reads learned path MTUs from the kernel’s route cache', () => {
  // As iproute2 6.1 prints it.
  const text =
    '198.51.100.7 via 172.31.0.1 dev eth0 \n    cache expires 585sec mtu 1400 \n' +
    '10.0.0.9 dev eth0 \n    cache <redirected> expires 20sec \n' +
    '10.0.0.8 dev eth0 src 10.0.0.2 \n    cache expires 20sec mtu lock 576 \n';
  expect([...parseRouteCache(text)]).toEqual([
    ['198.51.100.7', 1400],
    ['10.0.0.8', 576],
  ]);
  expect(parseRouteCache('').size).toBe(0);
});

test('finds an interface’s MTU by its address', () => {
  expect(mtuFrom('127.0.0.1')).toBeGreaterThan(1500);
  expect(mtuFrom('192.0.2.1')).toBeNull();
});
